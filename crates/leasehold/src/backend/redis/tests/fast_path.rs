//! The fast and slow paths of the lock scripts must leave equivalent state on the server.

use leasehold_testkit::stats;

use super::*;

/// The contents and the `PTTL` of each of a lock's keys.
type State = Vec<(Vec<String>, i64)>;

/// Reads a lock's keys. Tokens, tickets and times differ between runs, so their digits are masked.
async fn read_state(admin: &mut Admin, keys: &Keys) -> State {
    let mut state = Vec::new();
    for key in [keys.name().to_owned(), keys.fence().concat(), keys.queue().concat(), keys.waiters().concat()]
    {
        let mut contents = match admin_call(admin, &["TYPE", &key]).await.text().as_str() {
            "none" => Vec::new(),
            "string" => vec![admin_call(admin, &["GET", &key]).await.text()],
            "zset" => vec![admin_call(admin, &["ZRANGE", &key, "0", "-1"]).await.texts().join(" ")],
            _ => {
                let fields = admin_call(admin, &["HGETALL", &key]).await.pairs();
                fields.iter().map(|(field, value)| format!("{field} = {value}")).collect()
            }
        };
        contents.sort();
        let masked = contents.iter().map(|item| mask_timestamps(item)).collect();
        state.push((masked, admin_call(admin, &["PTTL", &key]).await.int()));
    }
    state
}

/// Replaces each 16-digit number with `TIME`.
pub(super) fn mask_timestamps(text: &str) -> String {
    let numbers = text.split(|c: char| !c.is_ascii_digit()).filter(|digits| digits.len() == 16);
    numbers.fold(text.to_owned(), |masked, digits| masked.replace(digits, "TIME"))
}

fn assert_equivalent(fast: &State, slow: &State, scenario: &str) {
    for ((fast_contents, fast_ttl), (slow_contents, slow_ttl)) in fast.iter().zip(slow) {
        assert_eq!(fast_contents, slow_contents, "{scenario}");
        assert!(
            fast_ttl.signum() == slow_ttl.signum() && fast_ttl.abs_diff(*slow_ttl) < 4000,
            "{scenario}: PTTL {fast_ttl} and {slow_ttl} for {fast_contents:?}"
        );
    }
}

/// The slow paths run more `HMGET` commands than the fast paths, which shows which path a call took.
async fn hmget_calls(admin: &mut Admin) -> u64 {
    stats(admin).await.of("hmget")
}

#[tokio::test]
async fn acquire_paths_leave_equivalent_state() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let mut client = Client::new(&server).await;
    let owner = client.new_owner();
    let mut run = async |slow: bool| {
        let keys = keys(&server, &format!("slow-{slow}"));
        if slow {
            // An expired grant forces the slow path, which deletes it.
            admin_call(&mut admin, &["HSET", &keys.waiters().concat(), "g", "other:1 1"]).await;
        }
        let before = hmget_calls(&mut admin).await;
        let (token, remaining, unclaimed) =
            expect_held(&client.acquire(&keys, owner, Mode::Try).await.unwrap());
        assert_eq!((remaining, unclaimed), (LEASE, false));
        assert_eq!(hmget_calls(&mut admin).await > before, slow, "the call took the wrong path");
        assert_eq!(admin_call(&mut admin, &["GET", &keys.fence().concat()]).await.text(), token.to_string());
        read_state(&mut admin, &keys).await
    };
    assert_equivalent(&run(false).await, &run(true).await, "free lock");
}

#[tokio::test]
async fn queueing_paths_leave_equivalent_state() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let mut client = Client::new(&server).await;
    client.ensure_subscribed().await;
    let holder = client.new_owner();
    let earlier = client.new_owner();
    let waiter = client.new_owner();
    for scenario in ["first waiter", "second waiter", "cancelled waiter", "lost waiters hash"] {
        let mut run = async |slow: bool| {
            let keys = keys(&server, &format!("{scenario} {slow}"));
            expect_held(&client.acquire(&keys, holder, Mode::Try).await.unwrap());
            if scenario != "first waiter" {
                client.acquire(&keys, earlier, Mode::Wait(None)).await.unwrap();
            }
            if scenario == "cancelled waiter" {
                client.release(&keys, earlier).await;
            } else if scenario == "lost waiters hash" {
                admin_call(&mut admin, &["DEL", &keys.waiters().concat()]).await;
            }
            let before = stats(&mut admin).await;
            // A limit forces the slow path, and has no other effect on a short queue.
            let max_waiters = if slow { 100 } else { 0 };
            let request = Acquire { max_waiters, ..acquire_request(&keys, waiter, Mode::Wait(None)) };
            let reply = client.server.acquire(request, TIMEOUT).await.unwrap();
            assert_eq!(
                (stats(&mut admin).await - before).of("zscore") > 0,
                slow,
                "{scenario}: the wrong path"
            );
            let AcquireReply::Queued { ticket, position, requeued, subscribers, .. } = reply.body else {
                panic!("{scenario}: {reply:?}")
            };
            let score =
                admin_call(&mut admin, &["ZSCORE", &keys.queue().concat(), &waiter.to_string()]).await;
            assert_eq!(score.text(), ticket.0.to_string(), "{scenario}");
            (read_state(&mut admin, &keys).await, (position, requeued, subscribers))
        };
        let (fast, fast_reply) = run(false).await;
        let (slow, slow_reply) = run(true).await;
        assert_eq!(fast_reply, slow_reply, "{scenario}");
        assert_equivalent(&fast, &slow, scenario);
    }
}

/// The first reply was lost, so the repeated request has no ticket.
#[tokio::test]
async fn repeated_request_keeps_its_place_after_its_entry_is_lost() {
    let server = TestServer::start().await;
    let mut client = Client::new(&server).await;
    let keys = keys(&server, "a");
    client.hold(&keys).await;
    let (waiter, first_ticket) = client.enqueue(&keys).await;
    client.enqueue(&keys).await;
    admin_call(&mut server.admin().await, &["HDEL", &keys.waiters().concat(), &format!("w:{waiter}")]).await;

    let reply = client.acquire(&keys, waiter, Mode::Wait(None)).await.unwrap();
    assert!(
        matches!(reply.body, AcquireReply::Queued { ticket, position: 0, .. } if ticket == first_ticket),
        "{reply:?}"
    );
}

#[tokio::test]
async fn release_paths_leave_equivalent_state() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let mut local = Client::new(&server).await;
    let mut remote = Client::new(&server).await;
    local.ensure_subscribed().await;
    remote.ensure_subscribed().await;
    let holder = local.new_owner();
    let local_waiter = local.new_owner();
    let remote_waiter = remote.new_owner();
    for (scenario, waiter, cancels) in [
        ("no waiter", None, false),
        ("cancelled waiter", Some((&remote, remote_waiter)), true),
        ("waiter of the same client", Some((&local, local_waiter)), false),
        ("waiter of another client", Some((&remote, remote_waiter)), false),
    ] {
        let mut run = async |min_hold: Duration| {
            let keys = keys(&server, &format!("{scenario} {min_hold:?}"));
            expect_held(&local.acquire(&keys, holder, Mode::Try).await.unwrap());
            if let Some((client, waiter)) = waiter {
                client.acquire(&keys, waiter, Mode::Wait(None)).await.unwrap();
                if cancels {
                    client.release(&keys, waiter).await;
                }
            }
            tokio::time::sleep(min_hold * 5).await;
            let before = hmget_calls(&mut admin).await;
            let request = Release { keys: &keys, target: Target::Own(holder), tombstone: None, min_hold };
            let reply = local.server.release(request, TIMEOUT).await.unwrap();
            assert!(matches!(
                reply.body,
                ReleaseReply::Released {
                    broken_key: None,
                    min_hold_remaining: Duration::ZERO,
                    has_foreign_fields: false
                }
            ));
            let calls = hmget_calls(&mut admin).await - before;
            (read_state(&mut admin, &keys).await, single_grant(reply).map(|grant| grant.owner), calls)
        };
        let (fast, fast_grant, fast_calls) = run(Duration::ZERO).await;
        // A `min_hold` forces the slow path, and has no other effect once it has passed.
        let (slow, slow_grant, slow_calls) = run(Duration::from_millis(1)).await;
        assert!(fast_calls < slow_calls, "{scenario}: both calls took the same path");
        assert_eq!(fast_grant, slow_grant, "{scenario}");
        assert_equivalent(&fast, &slow, scenario);
    }
}
