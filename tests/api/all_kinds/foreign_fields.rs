//! Work that writes its own data to the key of its lock.

use leasehold::ErrorKind;
use leasehold_tests::redis_only;

use crate::all_kinds::support::{Fixture, for_each_kind};
use crate::support::TIMEOUT;

#[tokio::test]
async fn release_keeps_foreign_fields_and_fails() {
    redis_only!("reads or writes raw keys");
    for_each_kind(|mut fixture: Fixture| async move {
        let key = fixture.inspector.key("a");
        let hold = fixture.handle().acquire_free().await;
        fixture.inspector.admin.call(&["HSET", &key, "price", "3"]).await;
        assert_eq!(hold.release().await.unwrap_err().kind(), ErrorKind::Foreign);

        let next = tokio::time::timeout(TIMEOUT, fixture.handle().acquire()).await.expect("the call fails");
        assert_eq!(next.err().map(|error| error.kind()), Some(ErrorKind::Foreign));
        assert_eq!(fixture.inspector.admin.call(&["HGETALL", &key]).await.texts(), ["price", "3"]);
        assert_eq!(fixture.inspector.admin.call(&["PTTL", &key]).await.int(), -1);
    })
    .await;
}
