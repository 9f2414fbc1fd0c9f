//! As many as wait anywhere.

use std::collections::VecDeque;

use super::*;

const SIZE: u64 = 8;
const LONG: Duration = Duration::from_secs(3600);

struct Waiter {
    client: usize,
    owner: OwnerId,
    count: u64,
}

/// `CI_FULL=1`: ten thousand.
#[tokio::test]
async fn waiters_of_mixed_sizes_are_served_in_order() {
    let crowd = if std::env::var("CI_FULL").is_ok_and(|text| text == "1") { 10_000 } else { 1000 };
    let server = TestServer::start().await;
    let keys = keys(&server, "crowd").of_kind(Kind::Semaphore);
    let mut clients = [Client::of(&server).await, Client::of(&server).await, Client::of(&server).await];
    for client in &clients {
        client.listen().await;
    }
    // Nobody's time runs out here, however slow the machine.
    let asks = |owner, count| Acquire {
        share: permits(count, SIZE),
        lease: LONG,
        claim: LONG,
        check_max: LONG,
        ..asks(&keys, owner, Mode::Wait(None))
    };
    let blocker = clients[0].owner();
    held(&clients[0].server.acquire(asks(blocker, SIZE), LONG).await.unwrap());
    let mut all = Vec::new();
    for n in 0..crowd {
        let client = n % clients.len();
        let owner = clients[client].owner();
        let count = 1 + (n as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15) % SIZE;
        let reply = clients[client].server.acquire(asks(owner, count), LONG).await.unwrap();
        assert!(
            matches!(reply.body, AcquireReply::Queued { place, .. } if place == n as u64),
            "{:?}",
            reply.body
        );
        all.push(Waiter { client, owner, count });
    }
    // Whoever holds releases, and those whose turn it is are told by one answer or message each.
    let (mut used, mut waiting) = (SIZE, all.into_iter().peekable());
    let mut holding = VecDeque::from([Waiter { client: 0, owner: blocker, count: SIZE }]);
    while let Some(Waiter { client: caller, owner, count }) = holding.pop_front() {
        let reply = clients[caller].release(&keys, owner).await;
        assert!(matches!(reply.body, ReleaseReply::Released { broken: None, .. }));
        used -= count;
        let mut given = [vec![], vec![], vec![]];
        while let Some(next) = waiting.next_if(|next| used + next.count <= SIZE) {
            used += next.count;
            given[next.client].push(next.owner);
            holding.push_back(next);
        }
        for (client, given) in given.into_iter().enumerate() {
            if client == caller {
                assert_eq!(owners(&reply.grants), given);
            } else if !given.is_empty() {
                assert_eq!(owners(&clients[client].all_granted().await), given);
            }
        }
    }
    assert!(waiting.next().is_none());
}
