//! Nobody starves: whoever asks later enters later, counted in rounds and not in time.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use leasehold_testkit::Server;
use leasehold_tests::client;
use leasehold_tests::kinds::{Handle, Kind};
use tokio::task::JoinSet;

use crate::kinds::SOON;

/// When each was asked for and with which token it was had, in the order of both.
#[derive(Clone, Default)]
struct Book {
    calls: Arc<AtomicU64>,
    entries: Arc<Mutex<Vec<(u64, u64)>>>,
}

impl Book {
    /// One round. On a runtime of one thread nothing comes between the number and the request, and requests of one
    /// client keep their order.
    async fn enter(&self, handle: &Handle) -> (u64, u64) {
        let called = self.calls.fetch_add(1, Ordering::Relaxed);
        let hold = handle.acquire().await.unwrap();
        let token = hold.holds()[0].token().sequence();
        self.entries.lock().unwrap().push((called, token));
        tokio::time::sleep(Duration::from_millis(2)).await;
        let _ = hold.release().await.unwrap();
        (called, token)
    }
}

/// 20 loop as one kind, and one comes now and then as the other.
async fn one_among(many: Kind, one: Kind) {
    let server = Server::start().await;
    let client = client(&server).await;
    let (book, mut looping) = (Book::default(), JoinSet::new());
    for _ in 0..20 {
        let (book, handle) = (book.clone(), many.of(&client, "a"));
        looping.spawn(async move {
            loop {
                book.enter(&handle).await;
            }
        });
    }
    let handle = one.of(&client, "a");
    let mut mine = Vec::new();
    for round in 0..20 {
        let entered = tokio::time::timeout(SOON * 2, book.enter(&handle)).await.expect("it enters");
        if round > 2 {
            // By then the push channel is open, and a wait is one request.
            mine.push(entered);
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    looping.shutdown().await;
    let entries = book.entries.lock().unwrap();
    assert!(entries.len() > 40, "they loop: {}", entries.len());
    for (called, token) in mine {
        // So each of the others enters once at the most while it waits.
        let barged = entries.iter().filter(|(later, earlier)| *later > called && *earlier < token);
        assert_eq!(barged.count(), 0, "{many:?} who asked later than {one:?} entered before");
    }
}

#[tokio::test]
async fn case_c8_must_3_a_writer_enters_within_one_round_of_20_readers() {
    one_among(Kind::Reader, Kind::Writer).await;
}

#[tokio::test]
async fn must_3_a_reader_enters_within_one_round_of_20_writers() {
    one_among(Kind::Writer, Kind::Reader).await;
}

#[tokio::test]
async fn case_s4_three_permits_are_had_within_one_round_of_20_that_want_one() {
    one_among(Kind::Permit, Kind::Permits).await;
}
