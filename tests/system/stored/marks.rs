//! Literal marks of fences. Never edit one to make a test pass.

use leasehold_fencing::{FenceError, Gate, Mark};
use leasehold_testdb::redis::fence;
use leasehold_testdb::tokens::token;
use leasehold_testkit::Server;

use super::write;

/// In June 2026, so a token with this sequence is too old without its mark.
const SEQUENCE: u64 = 1_781_000_000_000_000;

#[tokio::test]
async fn a_stored_mark_decides_however_old_it_is() {
    const MARK: &str = "orders:1@1781000000000000:02020202020202020202020202020202 0123456789abcdef";
    let server = Server::dedicated().await;
    let fence = fence(&server, "orders").await;
    // Release 0.14.0 sets no expiry by default.
    for expiry in [&[][..], &["PX", "3542400000"]] {
        write(&server, &[&["SET", "mark", MARK], expiry].concat()).await;
        let stale = fence.claim(&token("orders:1", SEQUENCE - 1, 1), "mark").await;
        assert!(matches!(stale, Err(FenceError::Stale { .. })), "{stale:?}");
        fence.claim(&token("orders:1", SEQUENCE, 2), "mark").await.unwrap();
        assert!(server.admin().await.call(&["TTL", "mark"]).await.int() > 40 * 86_400);
        fence.claim(&token("orders:1", SEQUENCE + 1, 3), "mark").await.unwrap();
    }
}

#[test]
fn a_saved_gate_has_its_floor_under_the_empty_name() {
    let floor = Mark::new(SEQUENCE, [0; 16]);
    let gate = Gate::from_marks([("", floor)]);
    assert_eq!(gate.marks(), [("".into(), floor)]);
    assert!(matches!(gate.admit(&token("orders:1", SEQUENCE - 1, 1)), Err(FenceError::TooOld { .. })));
    gate.admit(&token("orders:1", SEQUENCE, 1)).unwrap();
}
