//! Checks the error for an announced address that the client cannot reach.

use leasehold::ErrorKind;

/// A port on which no test server listens.
pub(crate) const CLOSED_PORT: u16 = 1;

#[track_caller]
pub(crate) fn assert_explained(error: &leasehold::Error, announcer: &str, remedy: &str) {
    assert_eq!(error.kind(), ErrorKind::Unavailable, "{error}");
    for part in [&format!("127.0.0.1:{CLOSED_PORT}"), announcer, remedy, "map_address"] {
        assert!(error.to_string().contains(part), "{part}: {error}");
    }
    let text = error.to_string();
    assert!(text.split_once("failover").is_some_and(|(_, rest)| rest.contains(announcer)), "{error}");
}
