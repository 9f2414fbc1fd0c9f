//! Promises, proved on real servers: what the suites share.
#![allow(clippy::expect_used, reason = "a test that cannot set itself up says so by panicking")]

pub mod cancel;
pub mod child;
pub mod inspector;
pub mod kinds;
pub mod log;
pub mod recording;
pub mod rng;
pub mod store;

use std::time::Duration;

use leasehold::{Attempt, Busy, Client, ClientBuilder, Guard, Lock};
use leasehold_testkit::{Conn, Relay, Server};

/// Options of a client of `server`, as its restricted user and behind that user's prefix.
pub fn options(server: &Server) -> ClientBuilder {
    Client::builder(&server.url()).prefix(server.prefix())
}

/// A client of `server`.
///
/// # Panics
///
/// When it cannot connect.
pub async fn client(server: &Server) -> Client {
    options(server).connect().await.unwrap_or_else(|error| panic!("{error}"))
}

/// A client whose holds open no push connection: whoever listens then waits.
///
/// # Panics
///
/// When it cannot connect.
pub async fn holder(server: &Server) -> Client {
    options(server).without_push().connect().await.unwrap_or_else(|error| panic!("{error}"))
}

/// The two command connections of the only client of `relay`, before any reconnect. Their order is not defined.
#[must_use]
pub fn command_connections(relay: &Relay) -> [Conn; 2] {
    [relay.conn(0), relay.conn(1)]
}

/// The first push connection of the only client of `relay`.
#[must_use]
pub fn push_connection(relay: &Relay) -> Conn {
    relay.conn(2)
}

/// Whether everything is to be played that is left out for time.
#[must_use]
pub fn full() -> bool {
    std::env::var("CI_FULL").is_ok_and(|text| text == "1")
}

/// The guard of a lock that is free.
///
/// # Panics
///
/// When it is not free, or the server cannot be asked.
pub async fn take(lock: &Lock) -> Guard {
    match lock.try_acquire().await.unwrap_or_else(|error| panic!("{error}")) {
        Attempt::Acquired(guard) => guard,
        Attempt::Busy(busy) => panic!("busy: {busy}"),
    }
}

/// Waits in vain for a lock that is held, for as long as this machine needs to stand in the queue.
///
/// # Panics
///
/// When the lock is free, or a minute is not enough.
pub async fn give_up(lock: &Lock) -> Busy {
    for millis in [300, 3_000, 60_000] {
        match lock.acquire_within(Duration::from_millis(millis)).await {
            Ok(Attempt::Busy(busy)) if busy.place().is_some() => return busy,
            Ok(Attempt::Acquired(_)) => panic!("two holders"),
            _ => {}
        }
    }
    panic!("it never stood in the queue")
}
