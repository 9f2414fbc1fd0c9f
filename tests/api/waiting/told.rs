//! A waiter that wants to know what it waits for.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use leasehold::Outcome;
use leasehold_testkit::{Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{client, take};

use super::{LONG, line_up};

#[tokio::test]
async fn a_waiter_is_told_its_place_and_the_holder_and_each_change_once() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    // Waiters look again when the lease that they were told is over.
    let lock = client.lock("a").unwrap().renewed(Duration::from_secs(3)).unwrap();
    let holder = take(&lock).await;
    let first = line_up(&mut inspector, "a", &lock, 1).await;

    let told = Arc::new(Mutex::new(Vec::new()));
    let ear = told.clone();
    let telling = lock.clone().on_wait(move |busy| {
        let token = busy.holder().and_then(|holder| holder.client()).map(leasehold::ClientHolder::token);
        ear.lock().unwrap().push((token, busy.place()));
    });
    let second = line_up(&mut inspector, "a", &telling, 2).await;
    let mut news = vec![(Some(holder.token().sequence()), Some(2))];
    eventually("it is told", LONG, async || *told.lock().unwrap() == news).await;

    assert_eq!(holder.release().await.unwrap(), Outcome::Released);
    let holder = first.await.unwrap();
    news.push((Some(holder.token().sequence()), Some(1)));
    eventually("it is told of the change", LONG, async || told.lock().unwrap().last() == news.last()).await;
    assert_eq!(holder.release().await.unwrap(), Outcome::Released);
    assert!(second.await.unwrap().is_held());
    assert_eq!(*told.lock().unwrap(), news, "once each");
}
