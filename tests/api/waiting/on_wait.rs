//! The `on_wait` callback.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use leasehold::Outcome;
use leasehold_testkit::{Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{acquire_free, client};

use crate::waiting::support::{TIMEOUT, spawn_waiter};

#[tokio::test]
async fn on_wait_reports_each_change_of_holder_and_position_once() {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    // A short lease, because waiters recheck when the lease that they last saw ends.
    let lock = client.lock("a").unwrap().renewed(Duration::from_secs(3)).unwrap();
    let holder = acquire_free(&lock).await;
    let first = spawn_waiter(&mut inspector, "a", &lock, 1).await;

    let reports = Arc::new(Mutex::new(Vec::new()));
    let sink = reports.clone();
    let observed = lock.clone().on_wait(move |busy| {
        let token = busy.holder().and_then(|holder| holder.client()).map(leasehold::ClientHolder::token);
        sink.lock().unwrap().push((token, busy.place()));
    });
    let second = spawn_waiter(&mut inspector, "a", &observed, 2).await;
    let mut expected = vec![(Some(holder.token().sequence()), Some(2))];
    eventually("the first position is reported", TIMEOUT, async || *reports.lock().unwrap() == expected)
        .await;

    assert_eq!(holder.release().await.unwrap(), Outcome::Released);
    let holder = first.await.unwrap();
    expected.push((Some(holder.token().sequence()), Some(1)));
    eventually("the new position is reported", TIMEOUT, async || {
        reports.lock().unwrap().last() == expected.last()
    })
    .await;
    assert_eq!(holder.release().await.unwrap(), Outcome::Released);
    assert!(second.await.unwrap().is_held());
    assert_eq!(*reports.lock().unwrap(), expected, "each change is reported once");
}
