//! The addresses that a Sentinel announces.

use crate::support::addresses::{CLOSED_PORT, assert_explained};
use crate::support::{builder, patient_sentinels};

#[tokio::test]
async fn an_unreachable_address_is_traced_to_the_sentinel() {
    let Some(group) = patient_sentinels().await else { return };
    let sentinel = group.sentinels()[0].address();
    let builder = || builder(&group.url_through(sentinel), group.prefix());
    let announcer = format!("the Sentinel {sentinel} announces");
    let mistranslated = builder().map_address(|_| format!("127.0.0.1:{CLOSED_PORT}")).connect().await;
    assert_explained(&mistranslated.unwrap_err(), &announcer, group.nodes()[0].address());

    group.monitor(CLOSED_PORT).await;
    assert_explained(&builder().connect().await.unwrap_err(), &announcer, "replica-announce-ip");
    let lazy = builder().connect_lazy().unwrap();
    let error = lazy.lock("job").unwrap().no_wait().acquire().await.unwrap_err();
    assert_explained(&error, &announcer, "replica-announce-ip");
}
