//! Acquiring an exclusive lock and joining its queue.

use super::*;
use crate::types::{Busy, ClientHolder, Holder, Remaining, Seen};

#[tokio::test]
async fn writes_metadata_and_expiry() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "free");
    let mut client = Client::new(&server).await;
    let owner = client.new_owner();
    let reply = client.acquire(&keys, owner, Mode::Try).await.unwrap();
    let (token, remaining, unclaimed) = expect_held(&reply);
    assert_eq!((remaining, unclaimed), (LEASE, false));
    assert_eq!(token, reply.at.0, "the first token is the server time");

    let hash = admin_call(&mut admin, &["HGETALL", keys.name()]).await.pairs();
    let value_of = |name: &str| hash.iter().find(|(field, _)| field == name).map(|(_, value)| value.clone());
    assert_eq!(hash.len(), 5);
    assert_eq!(value_of("mode").as_deref(), Some("leasehold"));
    assert_eq!(value_of(&owner.to_string()).as_deref(), Some("1"), "the field that Redisson uses");
    assert_eq!(value_of("owner"), Some(format!("o{owner}")));
    assert_eq!(value_of("f"), Some(format!("t{token} s{token} l30000")));
    assert_eq!(value_of("who").as_deref(), Some("wtest"));
    for (field, value) in hash.iter().filter(|(field, _)| !field.contains(':')) {
        assert!(
            value.starts_with(|c: char| c.is_ascii_alphabetic()) && value.len() <= 64,
            "{field}: {value}"
        );
    }
    let compact = if server.version_number() >= (7, 0) { "listpack" } else { "ziplist" };
    assert_eq!(admin_call(&mut admin, &["OBJECT", "ENCODING", keys.name()]).await.text(), compact);
    assert_eq!(admin_call(&mut admin, &["GET", &keys.fence().concat()]).await.text(), token.to_string());
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn repeated_acquire_does_not_extend_the_lease() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "again");
    let mut client = Client::new(&server).await;
    let (owner, token) = client.hold(&keys).await;
    admin_call(&mut admin, &["PEXPIRE", keys.name(), "5000"]).await;
    for mode in [Mode::Try, Mode::Wait(None), Mode::Wait(Some(Ticket(7)))] {
        let (same, remaining, unclaimed) = expect_held(&client.acquire(&keys, owner, mode).await.unwrap());
        assert_eq!((same, unclaimed), (token, false));
        assert!(remaining <= Duration::from_secs(5));
    }
    assert_eq!(admin_call(&mut admin, &["EXISTS", &keys.queue().concat()]).await.int(), 0);
}

#[tokio::test]
async fn busy_reply_describes_the_holder() {
    let server = TestServer::start().await;
    let keys = keys(&server, "busy");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    let (first, token) = a.hold(&keys).await;
    let other = b.new_owner();
    let reply = b.acquire(&keys, other, Mode::Try).await.unwrap();
    let AcquireReply::Busy(Busy { remaining: Remaining::For(_), holder: Some(holder), .. }) = reply.body
    else {
        panic!("{:?}", reply.body)
    };
    let Holder::Client(ClientHolder {
        owner,
        token: shown,
        since: Some(_),
        lease: Some(LEASE),
        holder_info,
        ..
    }) = holder
    else {
        panic!("{holder:?}")
    };
    assert_eq!((owner, shown, holder_info.as_str()), (first.to_string(), token, "wtest"));
    assert!(reply.grants.is_empty());
    // If the caller is another owner of the holder's client, the reply also carries the hold as a grant.
    let second = a.new_owner();
    let grant = single_grant(a.acquire(&keys, second, Mode::Try).await.unwrap()).unwrap();
    assert_eq!((grant.owner, grant.token), (first, token));
}

#[tokio::test]
async fn waiters_keep_their_queue_position() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "line");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    let _ = a.hold(&keys).await;
    b.ensure_subscribed().await;
    let (one, first) = b.enqueue(&keys).await;
    let (_, second) = b.enqueue(&keys).await;
    assert!(first < second);
    for mode in [Mode::Wait(None), Mode::Wait(Some(first))] {
        let reply = b.acquire(&keys, one, mode).await.unwrap();
        let AcquireReply::Queued { ticket, position, requeued, subscribers, contention: seen, .. } =
            reply.body
        else {
            panic!()
        };
        assert_eq!((ticket, position, requeued, subscribers), (first, 0, false, Some(1)));
        assert!(matches!(seen.remaining, Remaining::For(left) if left > Duration::from_secs(20)));
    }
    // A deleted queue is rebuilt in its original order from the waiters' tickets.
    admin_call(&mut admin, &["DEL", &keys.queue().concat(), &keys.waiters().concat()]).await;
    let (late, _) = b.enqueue(&keys).await;
    let reply = b.acquire(&keys, one, Mode::Wait(Some(first))).await.unwrap();
    assert!(
        matches!(reply.body, AcquireReply::Queued { position: 0, requeued: true, ticket, .. } if ticket == first)
    );
    let reply = b.acquire(&keys, late, Mode::Wait(None)).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Queued { position: 1, .. }));
    assert_all_expire(&server).await;
    // A waiter entry must stay under 64 bytes. Longer values make the waiters hash about 50% larger.
    for (field, value) in admin_call(&mut admin, &["HGETALL", &keys.waiters().concat()]).await.pairs() {
        assert!(!field.starts_with("w:") || value.len() < 64, "{field} = {value}");
    }
}

#[tokio::test]
async fn tombstone_rejects_its_owner() {
    let server = TestServer::start().await;
    let keys = keys(&server, "void");
    let mut client = Client::new(&server).await;
    let owner = client.new_owner();
    let minute = Some(Duration::from_secs(60));
    let reply = client.release_target(&keys, Target::Own(owner), minute).await.unwrap();
    assert!(matches!(
        reply.body,
        ReleaseReply::NotHeld { queued: false, already_released: false, found: Found::Absent }
    ));
    for mode in [Mode::Try, Mode::Wait(None)] {
        assert!(matches!(client.acquire(&keys, owner, mode).await.unwrap().body, AcquireReply::OwnerEnded));
    }
    client.hold(&keys).await;
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn try_acquire_overtakes_unreachable_waiters() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "dead");
    let mut a = Client::new(&server).await;
    let mut unsubscribed = Client::new(&server).await;
    let _ = a.hold(&keys).await;
    let (waiting, _) = unsubscribed.enqueue(&keys).await;
    admin_call(&mut admin, &["DEL", keys.name()]).await;
    let _ = a.hold(&keys).await;
    assert_eq!(
        admin_call(&mut admin, &["ZCARD", &keys.queue().concat()]).await.int(),
        1,
        "the waiter stays queued"
    );
    admin_call(&mut admin, &["DEL", keys.name()]).await;
    // A waiter without a subscription still gets the lock in the reply to its own recheck.
    let reply = unsubscribed.acquire(&keys, waiting, Mode::Wait(None)).await.unwrap();
    assert_eq!(expect_held(&reply).1, CLAIM);
    assert!(expect_held(&reply).2, "the grant needs a claim");
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn foreign_value_blocks_the_lock_and_is_described() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let mut client = Client::new(&server).await;
    for (name, args, kind) in [
        ("s", &["SET", "t", "a value"][..], "string"),
        ("h", &["HSET", "t", "3f:1", "1"], "hash"),
        ("l", &["RPUSH", "t", "x"], "list"),
    ] {
        let keys = keys(&server, name);
        let args: Vec<&str> = args.iter().map(|arg| if *arg == "t" { keys.name() } else { arg }).collect();
        admin_call(&mut admin, &args).await;
        let owner = client.new_owner();
        let reply = client.acquire(&keys, owner, Mode::Wait(None)).await.unwrap();
        let AcquireReply::Queued { contention: seen, .. } = reply.body else { panic!("{:?}", reply.body) };
        assert_eq!(seen.remaining, Remaining::NoExpiry);
        assert!(matches!(seen.holder, Some(Holder::Foreign { kind: shown, .. }) if shown == kind));
        let snapshot = client.server.inspect(&keys, TIMEOUT).await.unwrap();
        let Seen::Foreign(value) = snapshot else { panic!("{snapshot:?}") };
        assert_eq!((value.remaining, value.waiters), (Remaining::NoExpiry, 1));
        assert_eq!(value.fingerprint.len(), if kind == "list" { 0 } else { 40 });
        assert_eq!(
            value.preview,
            ["a value", "3f:1=1", ""][["s", "h", "l"].iter().position(|n| *n == name).unwrap()]
        );
        // The waiter can cancel.
        let reply = client.release_target(&keys, Target::Own(owner), None).await.unwrap();
        assert!(matches!(reply.body, ReleaseReply::NotHeld { queued: true, found: Found::Foreign, .. }));
    }
}

#[tokio::test]
async fn sixteen_digit_tokens_keep_their_precision() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "digits");
    let mut client = Client::new(&server).await;
    // The counter is ahead of the clock, so tokens come from INCR. Lua's `%.14g` would drop the last digits.
    let mut last = 8_999_999_999_999_990_u64;
    admin_call(&mut admin, &["SET", &keys.fence().concat(), &last.to_string()]).await;
    for _ in 0..9 {
        let (owner, token) = client.hold(&keys).await;
        assert_eq!(token, last + 1);
        assert_eq!(expect_held(&client.acquire(&keys, owner, Mode::Try).await.unwrap()).0, token);
        assert!(
            matches!(client.renew(&keys, owner, LEASE).await, Ok(Ownership::Held { token: actual, .. }) if actual == token)
        );
        assert!(
            matches!(client.claim(&keys, owner, false).await, Ownership::Held { token: actual, .. } if actual == token)
        );
        assert_eq!(client.server.inspect(&keys, TIMEOUT).await.unwrap().held().unwrap().holder.token, token);
        // A hand-over that is reported in the release reply.
        let (waiter, ticket) = client.enqueue(&keys).await;
        assert!(ticket.0 > 1_700_000_000_000_000);
        let grant = single_grant(client.release(&keys, owner).await).unwrap();
        assert_eq!((grant.owner, grant.token), (waiter, token + 1));
        assert_all_expire(&server).await;
        client.release(&keys, waiter).await;
        last = token + 1;
    }
}

#[tokio::test]
async fn sequential_counter_starts_at_one_and_never_expires() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "plain");
    let config = NodeConfig { fence_ttl: Duration::ZERO, ..NodeConfig::default() };
    let mut client = Client::connect(server.url(), server.prefix(), config).await.unwrap();
    for token in 1..4 {
        let (owner, issued) = client.hold(&keys).await;
        assert_eq!(issued, token);
        client.release(&keys, owner).await;
    }
    assert_eq!(admin_call(&mut admin, &["PTTL", &keys.fence().concat()]).await.int(), -1);
}

#[tokio::test]
async fn tickets_increase_when_the_clock_goes_back() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "ahead");
    let mut client = Client::new(&server).await;
    client.hold(&keys).await;
    let (first, _) = client.enqueue(&keys).await;
    // Simulate a clock that was set back.
    let ahead = 8_999_999_999_999_990_u64;
    admin_call(&mut admin, &["ZADD", &keys.queue().concat(), &ahead.to_string(), &first.to_string()]).await;
    assert_eq!(client.enqueue(&keys).await.1, Ticket(ahead + 1));
}

#[tokio::test]
async fn clears_an_expired_unclaimed_grant() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "stale");
    let mut client = Client::new(&server).await;
    let (owner, _) = client.hold(&keys).await;
    client.enqueue(&keys).await;
    client.release(&keys, owner).await;
    admin_call(&mut admin, &["DEL", keys.name()]).await;
    let grant = admin_call(&mut admin, &["HGET", &keys.waiters().concat(), "g"]).await.maybe_text();
    assert!(grant.is_some());
    client.hold(&keys).await;
    assert!(admin_call(&mut admin, &["HGET", &keys.waiters().concat(), "g"]).await.is_nil());
}

/// Waiters that cannot be notified must not keep others out of the queue.
#[tokio::test]
async fn unreachable_waiters_do_not_count_towards_max_waiters() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    for (kind, share) in [(Kind::Lock, Share::LOCK), (Kind::RwLock, Share::WRITER)] {
        let keys = keys(&server, kind.letter()).of_kind(kind);
        let mut a = Client::new(&server).await;
        let mut unsubscribed = Client::new(&server).await;
        let mut dead = Client::new(&server).await;
        let request = |owner, max_waiters| Acquire {
            share,
            max_waiters,
            ..acquire_request(&keys, owner, Mode::Wait(None))
        };
        let holder = a.new_owner();
        let reply = a.server.acquire(request(holder, 2), TIMEOUT).await.unwrap();
        assert!(matches!(reply.body, AcquireReply::Held { .. }));
        for client in [&mut unsubscribed, &mut dead] {
            let owner = client.new_owner();
            let reply = client.server.acquire(request(owner, 2), TIMEOUT).await.unwrap();
            assert!(matches!(reply.body, AcquireReply::Queued { .. }), "{:?}", reply.body);
        }
        // This client missed its liveness deadline by more than a minute.
        admin_call(&mut admin, &["HSET", &keys.waiters().concat(), &format!("c:{}", dead.id), "1 c nowhere"])
            .await;
        a.ensure_subscribed().await;
        let one = a.new_owner();
        let two = a.new_owner();
        let reply = a.server.acquire(request(one, 2), TIMEOUT).await.unwrap();
        assert!(matches!(reply.body, AcquireReply::Queued { position: 1, .. }), "{:?}", reply.body);
        assert_eq!(
            admin_call(&mut admin, &["ZCARD", &keys.queue().concat()]).await.int(),
            2,
            "the dead waiter is removed"
        );
        // Once its client subscribes, the waiter counts again.
        unsubscribed.ensure_subscribed().await;
        let reply = a.server.acquire(request(two, 2), TIMEOUT).await.unwrap();
        assert!(matches!(reply.body, AcquireReply::QueueFull(_)), "{:?}", reply.body);
    }
}

/// The client reopens its push connection only if the count is known to be zero.
#[tokio::test]
async fn queued_reply_distinguishes_zero_from_unknown_subscribers() {
    let server = TestServer::dedicated().await;
    let keys = keys(&server, "deaf");
    let mut client = Client::new(&server).await;
    client.hold(&keys).await;
    for (rule, expected) in [("+pubsub|numsub", Some(0)), ("-pubsub", None)] {
        admin_call(&mut server.admin().await, &["ACL", "SETUSER", server.user(), rule]).await;
        let owner = client.new_owner();
        let reply = client.acquire(&keys, owner, Mode::Wait(None)).await.unwrap().body;
        assert!(
            matches!(reply, AcquireReply::Queued { subscribers, .. } if subscribers == expected),
            "{reply:?}"
        );
    }
}
