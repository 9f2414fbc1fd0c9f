//! The features of `replay` that recorded traffic needs.

use leasehold_model::compare::{Step, replay, start};

use super::{eval, words};

#[tokio::test]
async fn translates_client_ids_and_ignores_closed_connections() {
    if start().await.is_none() {
        return;
    }
    let request = |client, line| Step::Request(client, words(line));
    let program = [
        Step::SetTime(1_000_000_000_000_001),
        Step::Connect(700),
        Step::Connect(800),
        request(700, "CLIENT ID"),
        request(700, "SUBSCRIBE channel"),
        request(800, "CLIENT TRACKING ON REDIRECT 700 OPTIN NOLOOP"),
        request(800, "SET a 1 PX 10"),
        request(800, "CLIENT CACHING YES"),
        Step::Request(800, eval("return redis.call('PTTL', KEYS[1])", &["a"])),
        Step::SetTime(1_000_000_000_010_999),
        Step::SetTime(1_000_000_000_011_000),
        request(800, "CLIENT KILL ID 700"),
        request(700, "PING"),
        Step::Disconnect(700),
        request(800, "CLIENT KILL ID 700"),
        request(800, "QUIT"),
        request(800, "PING"),
        request(900, "PING"),
    ];
    // Nine replies and the invalidation of the expired key.
    assert_eq!(replay(&program).await, 10);
}
