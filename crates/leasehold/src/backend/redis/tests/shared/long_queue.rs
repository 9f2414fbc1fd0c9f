//! A semaphore with a very long queue.

use std::collections::VecDeque;

use super::*;
use crate::base::test_size;

const SIZE: u64 = 8;
const LONG: Duration = Duration::from_secs(3600);

struct Waiter {
    client: usize,
    owner: OwnerId,
    count: u64,
}

/// Uses 1,000 waiters, or 10,000 with `CI_FULL=1`.
#[tokio::test]
async fn waiters_of_mixed_sizes_are_served_in_order() {
    let waiter_count = if test_size::is_full_run() { 10_000 } else { 1000 };
    let server = TestServer::start().await;
    let keys = keys(&server, "crowd").of_kind(Kind::Semaphore);
    // These waiters never recheck, so the push connection would close as idle if the test took over a minute.
    let config = NodeConfig { push_idle_timeout: LONG, ..NodeConfig::default() };
    let connect = async || Client::connect(server.url(), server.prefix(), config.clone()).await.unwrap();
    let mut clients = [connect().await, connect().await, connect().await];
    for client in &clients {
        client.ensure_subscribed().await;
    }
    // Nothing may expire during the test, however slow the machine is.
    let request = |owner, count| Acquire {
        share: permits(count, SIZE),
        lease: LONG,
        claim_lease: LONG,
        max_recheck_delay: LONG,
        ..acquire_request(&keys, owner, Mode::Wait(None))
    };
    let blocker = clients[0].new_owner();
    expect_held(&clients[0].server.acquire(request(blocker, SIZE), LONG).await.unwrap());
    let mut all = Vec::new();
    for n in 0..waiter_count {
        let client = n % clients.len();
        let owner = clients[client].new_owner();
        let count = 1 + (n as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15) % SIZE;
        let reply = clients[client].server.acquire(request(owner, count), LONG).await.unwrap();
        assert!(
            matches!(reply.body, AcquireReply::Queued { position, .. } if position == n as u64),
            "{:?}",
            reply.body
        );
        all.push(Waiter { client, owner, count });
    }
    // Release each hold in turn. Every client gets its new grants in one reply or one message.
    let mut used = SIZE;
    let mut waiting = all.into_iter().peekable();
    let mut holding = VecDeque::from([Waiter { client: 0, owner: blocker, count: SIZE }]);
    while let Some(Waiter { client: caller, owner, count }) = holding.pop_front() {
        let reply = clients[caller].release(&keys, owner).await;
        assert!(matches!(reply.body, ReleaseReply::Released { broken_key: None, .. }));
        used -= count;
        let mut granted = [vec![], vec![], vec![]];
        while let Some(next) = waiting.next_if(|next| used + next.count <= SIZE) {
            used += next.count;
            granted[next.client].push(next.owner);
            holding.push_back(next);
        }
        for (client, granted) in granted.into_iter().enumerate() {
            if client == caller {
                assert_eq!(owners(&reply.grants), granted);
            } else if !granted.is_empty() {
                assert_eq!(owners(&clients[client].next_grants().await), granted);
            }
        }
    }
    assert!(waiting.next().is_none());
}
