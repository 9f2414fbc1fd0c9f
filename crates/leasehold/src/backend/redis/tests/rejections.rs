//! Servers that are reachable but reject commands: out of memory, read-only or restricted by ACL.

use super::*;
use crate::backend::api::BackendErrorKind;

/// A clock-based token from the year 2033, which a store may have seen while the server's clock was wrong.
const IN_2033: u64 = 2_000_000_000_000_000;

/// Puts the server out of memory by setting `maxmemory` to 1 byte.
pub(super) async fn exhaust_memory(admin: &mut Admin) {
    admin_call(admin, &["CONFIG", "SET", "maxmemory", "1"]).await;
}

pub(super) async fn restore_memory(admin: &mut Admin) {
    admin_call(admin, &["CONFIG", "SET", "maxmemory", "0"]).await;
}

#[tokio::test]
async fn fault_f11_out_of_memory_rejects_only_new_holds_and_waiters() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let free = keys(&server, "free");
    let held = keys(&server, "held");
    let queued = keys(&server, "queued");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    b.ensure_subscribed().await;
    let (owner, _) = a.hold(&held).await;
    let (first, _) = a.hold(&queued).await;
    let (second, ticket) = b.enqueue(&queued).await;
    let (third, _) = b.enqueue(&queued).await;
    exhaust_memory(&mut admin).await;

    // Acquiring a free lock and joining a queue are rejected, and write nothing.
    let fresh = a.new_owner();
    for keys in [&free, &held] {
        let error = a.acquire(keys, fresh, Mode::Wait(None)).await.unwrap_err();
        assert_eq!((error.kind, error.may_have_run), (BackendErrorKind::OutOfMemory, false), "{error}");
        assert_eq!(
            admin_call(&mut admin, &["EXISTS", &keys.queue().concat(), &keys.waiters().concat()]).await.int(),
            0
        );
    }
    assert_eq!(admin_call(&mut admin, &["EXISTS", free.name(), &free.fence().concat()]).await.int(), 0);
    // A renewal and the recheck of a queued waiter succeed.
    assert!(matches!(a.renew(&held, owner, LEASE * 2).await, Ok(Ownership::Held { .. })));
    let reply = b.acquire(&queued, second, Mode::Wait(Some(ticket))).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Queued { requeued: false, .. }));
    // A release succeeds and hands over with a new token, and the grant can be claimed.
    assert!(matches!(a.release(&queued, first).await.body, ReleaseReply::Released { broken_key: None, .. }));
    assert_eq!(b.next_grant().await.owner, second);
    assert!(matches!(b.claim(&queued, second, false).await, Ownership::Held { remaining: LEASE, .. }));
    // If the lock is free and others are waiting, a new waiter is queued and triggers the hand-over.
    admin_call(&mut admin, &["DEL", queued.name()]).await;
    let reply = a.acquire(&queued, fresh, Mode::Wait(None)).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Queued { .. }), "{:?}", reply.body);
    assert_eq!(b.next_grant().await.owner, third);
    // Adoption succeeds.
    let adopter = b.new_owner();
    let Ok(Ownership::Held { token, .. }) = a.renew(&held, owner, LEASE).await else { panic!() };
    assert!(matches!(b.adopt(&held, owner, token, adopter).await, Ok(Ownership::Held { .. })));
    let owner = adopter;
    // Cancelling with a tombstone succeeds.
    let reply = a.release_target(&queued, Target::Own(fresh), Some(LEASE)).await.unwrap();
    assert!(matches!(reply.body, ReleaseReply::NotHeld { queued: true, .. }));
    // A waiter whose queue was deleted cannot rejoin it.
    let (fourth, ticket) = {
        restore_memory(&mut admin).await;
        let waiting = b.enqueue(&queued).await;
        exhaust_memory(&mut admin).await;
        waiting
    };
    admin_call(&mut admin, &["DEL", &queued.queue().concat()]).await;
    let error = b.acquire(&queued, fourth, Mode::Wait(Some(ticket))).await.unwrap_err();
    assert_eq!((error.kind, error.may_have_run), (BackendErrorKind::OutOfMemory, false));
    // Inspection and forced release succeed.
    let owner_id = owner.to_string();
    let token = b.server.inspect(&held, TIMEOUT).await.unwrap().held().unwrap().holder.token;
    let seen = Target::Inspected { owner: &owner_id, token };
    assert!(matches!(b.release_target(&held, seen, None).await.unwrap().body, ReleaseReply::Released { .. }));
    restore_memory(&mut admin).await;
    assert_all_expire(&server).await;
}

/// Asserts that a server that rejects writes fails every call that decides ownership. Otherwise a lagging replica could
/// report a valid hold as lost.
async fn assert_rejected(client: &Client, keys: &Keys, owner: OwnerId, other: OwnerId) {
    let mut errors = vec![
        client.acquire(keys, owner, Mode::Try).await.unwrap_err(),
        client.renew(keys, owner, LEASE).await.unwrap_err(),
        client.renew(keys, other, LEASE).await.unwrap_err(),
        client.release_target(keys, Target::Own(owner), None).await.unwrap_err(),
        client.release_target(keys, Target::Own(other), None).await.unwrap_err(),
        client.release_target(keys, Target::Own(other), Some(LEASE)).await.unwrap_err(),
        client.release_target(keys, Target::Inspected { owner: "x:1", token: 1 }, None).await.unwrap_err(),
        client.acquire(keys, other, Mode::Wait(None)).await.unwrap_err(),
        client.raise(keys, owner, 1).await.unwrap_err(),
        client.raise(keys, owner, IN_2033).await.unwrap_err(),
        client.raise(keys, other, 1).await.unwrap_err(),
    ];
    for owner in [owner, other] {
        let claim = Claim { keys, owner, lease: LEASE, fixed: false, holder_info: "w" };
        errors.push(client.server.claim(claim, TIMEOUT.into()).await.unwrap_err());
        errors.push(client.adopt(keys, owner, 1, other).await.unwrap_err());
    }
    for error in errors {
        assert_eq!((error.kind, error.may_have_run), (BackendErrorKind::Refusing, false), "{error}");
    }
    assert!(
        client.server.inspect(keys, TIMEOUT).await.unwrap().held().is_some(),
        "inspection needs no write"
    );
}

#[tokio::test]
async fn fault_f7_demoted_primary_rejects_ownership_calls() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "demoted");
    let mut client = Client::new(&server).await;
    let (owner, _) = client.hold(&keys).await;
    let other = client.new_owner();
    admin_call(&mut admin, &["REPLICAOF", "127.0.0.1", "1"]).await;
    assert_rejected(&client, &keys, owner, other).await;
    let absent = super::keys(&server, "absent");
    assert_eq!(client.renew(&absent, owner, LEASE).await.unwrap_err().kind, BackendErrorKind::Refusing);
    admin_call(&mut admin, &["REPLICAOF", "NO", "ONE"]).await;
    assert!(matches!(client.renew(&keys, owner, LEASE).await, Ok(Ownership::Held { .. })));
}

#[tokio::test]
async fn fault_f9_too_few_replicas_reject_ownership_calls() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "replicas");
    let mut client = Client::new(&server).await;
    let (owner, _) = client.hold(&keys).await;
    let other = client.new_owner();
    admin_call(&mut admin, &["CONFIG", "SET", "min-replicas-to-write", "1"]).await;
    if server.version_number() >= (7, 0) {
        assert_rejected(&client, &keys, owner, other).await;
    } else {
        // Redis 6 does not apply the setting to scripts.
        assert!(matches!(client.renew(&keys, owner, LEASE).await, Ok(Ownership::Held { .. })));
        client.hold(&super::keys(&server, "unreplicated")).await;
    }
}

/// The server would deliver a `PUBLISH` even though it rejects the writes.
#[tokio::test]
async fn rejected_hand_over_publishes_nothing() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    if server.lacks("min-replicas-to-write in scripts", (7, 0)) {
        return;
    }
    let keys = keys(&server, "untold");
    let mut holder = Client::new(&server).await;
    let mut next = Client::new(&server).await;
    next.ensure_subscribed().await;
    let (owner, _) = holder.hold(&keys).await;
    let (waiter, _) = next.enqueue(&keys).await;
    admin_call(&mut admin, &["CONFIG", "SET", "min-replicas-to-write", "1"]).await;
    let error = holder.release_target(&keys, Target::Own(owner), None).await.unwrap_err();
    assert_eq!((error.kind, error.may_have_run), (BackendErrorKind::Refusing, false), "{error}");
    assert_eq!(leasehold_testkit::stats(&mut admin).await.of("publish"), 0);
    admin_call(&mut admin, &["CONFIG", "SET", "min-replicas-to-write", "0"]).await;
    holder.release(&keys, owner).await;
    assert_eq!(next.next_grant().await.owner, waiter);
}

/// The documented ACL rule is sufficient, and the error for a missing permission quotes it.
#[tokio::test]
async fn fault_f34_documented_acl_rule_is_sufficient() {
    let server = TestServer::builder().dedicated().acl("-@all").start().await;
    let mut admin = server.admin().await;
    let url = create_user(
        &server,
        &mut admin,
        &crate::backend::redis::codec::acl::rule(server.prefix(), server.version_number()),
    )
    .await;
    let keys = keys(&server, "acl");
    let mut a = Client::connect(url.clone(), server.prefix(), NodeConfig::default()).await.unwrap();
    let mut b = Client::connect(url.clone(), server.prefix(), NodeConfig::default()).await.unwrap();
    b.ensure_subscribed().await;
    let (owner, _) = a.hold(&keys).await;
    let (waiter, _) = b.enqueue(&keys).await;
    let (left, _) = b.enqueue(&keys).await;
    assert!(matches!(a.renew(&keys, owner, LEASE).await, Ok(Ownership::Held { .. })));
    assert!(matches!(a.raise(&keys, owner, IN_2033).await, Ok(Ownership::Held { .. })));
    assert!(matches!(
        a.release_target(&keys, Target::Own(owner), Some(LEASE)).await.unwrap().body,
        ReleaseReply::Released { broken_key: None, .. }
    ));
    assert_eq!(b.next_grant().await.owner, waiter);
    assert!(matches!(b.claim(&keys, waiter, true).await, Ownership::Held { .. }));
    assert!(matches!(
        b.release_target(&keys, Target::Own(left), None).await.unwrap().body,
        ReleaseReply::NotHeld { queued: true, .. }
    ));
    admin_call(&mut admin, &["SET", super::keys(&server, "s").name(), "x"]).await;
    assert!(!b.server.inspect(&super::keys(&server, "s"), TIMEOUT).await.unwrap().is_free());
    // Each client has a command and a push connection, because one has waited and the other has renewed.
    // On Redis 6, a renewal does not start change tracking.
    let expected = if server.version_number() >= (7, 0) { 4 } else { 3 };
    eventually("every connection has a name", TIMEOUT, async || {
        admin_call(&mut admin, &["CLIENT", "LIST"]).await.text().matches(" name=leasehold-").count()
            == expected
    })
    .await;
    let log = admin_call(&mut admin, &["ACL", "LOG"]).await.array();
    assert!(log.is_empty(), "{log:?}");

    // If a required command is denied, the error quotes the rule and no hold is left behind.
    for missing in ["-evalsha", "-set", "-hset", "-time"] {
        admin_call(&mut admin, &["ACL", "SETUSER", "tight", missing]).await;
        let owner = a.new_owner();
        let error = a.acquire(&super::keys(&server, "new"), owner, Mode::Try).await.unwrap_err();
        assert_eq!(error.kind, BackendErrorKind::Denied, "{missing}: {error}");
        assert!(error.message.contains("+evalsha +eval "), "{missing}: {error}");
        assert_eq!(admin_call(&mut admin, &["EXISTS", super::keys(&server, "new").name()]).await.int(), 0);
        admin_call(&mut admin, &["ACL", "SETUSER", "tight", &missing.replace('-', "+")]).await;
    }
}

#[tokio::test]
async fn client_polls_if_subscribe_is_denied() {
    let (server, url) = restricted_server("-subscribe -pubsub").await;
    let keys = keys(&server, "polls");
    let mut client = Client::connect(url, server.prefix(), NodeConfig::default()).await.unwrap();
    client.ensure_subscribed().await;
    assert!(client.polls());
    let mut other =
        Client::connect(server.admin_url(), server.prefix(), NodeConfig::default()).await.unwrap();
    let (owner, _) = other.hold(&keys).await;
    let (waiter, _) = client.enqueue(&keys).await;
    let reply = client.acquire(&keys, waiter, Mode::Wait(None)).await.unwrap();
    let AcquireReply::Queued { subscribers, .. } = reply.body else { panic!() };
    assert_eq!(subscribers, None);
    other.release(&keys, owner).await;
    assert!(
        expect_held(&client.acquire(&keys, waiter, Mode::Wait(None)).await.unwrap()).2,
        "the recheck finds the grant"
    );
}

/// If the channel is denied, the grant is written but the waiter is not notified, so the release must report it.
#[tokio::test]
async fn release_reports_a_denied_channel() {
    let (server, url) = restricted_server("resetchannels &nothing").await;
    if server.lacks("channel permissions", (6, 2)) {
        return;
    }
    let keys = keys(&server, "channel");
    let mut denied = Client::connect(url, server.prefix(), NodeConfig::default()).await.unwrap();
    let mut b = Client::connect(server.admin_url(), server.prefix(), NodeConfig::default()).await.unwrap();
    b.ensure_subscribed().await;
    let (owner, _) = denied.hold(&keys).await;
    let (waiter, _) = b.enqueue(&keys).await;
    let ReleaseReply::Released { broken_key: broken, .. } = denied.release(&keys, owner).await.body else {
        panic!()
    };
    assert_eq!(broken, Some(b.channel(&server)));
    assert!(expect_held(&b.acquire(&keys, waiter, Mode::Wait(None)).await.unwrap()).2);
}

/// Without a subscriber count, the waiter may be subscribed on another server, which has a different clock.
#[tokio::test]
async fn grant_has_no_timestamp_if_pubsub_is_denied() {
    let (server, url) = restricted_server("-pubsub").await;
    let keys = keys(&server, "blind");
    let client = async |url| Client::connect(url, server.prefix(), NodeConfig::default()).await.unwrap();
    let mut b = client(server.admin_url()).await;
    b.ensure_subscribed().await;
    for (mut releaser, stamped) in [(client(url).await, false), (client(server.admin_url()).await, true)] {
        let (owner, _) = releaser.hold(&keys).await;
        let (waiter, _) = b.enqueue(&keys).await;
        releaser.release(&keys, owner).await;
        let grant = b.next_grant().await;
        assert_eq!((grant.owner, grant.stamp.is_some()), (waiter, stamped));
        b.release(&keys, waiter).await;
    }
}

/// Starts a server and returns the URL of a user with the documented ACL rule, modified by `restriction`.
async fn restricted_server(restriction: &str) -> (TestServer, String) {
    let server = TestServer::builder().dedicated().acl("-@all").start().await;
    let mut admin = server.admin().await;
    let rule = crate::backend::redis::codec::acl::rule(server.prefix(), server.version_number());
    let url = create_user(&server, &mut admin, &server.adapt_acl(&format!("{rule} {restriction}"))).await;
    (server, url)
}

/// Creates the user `tight` with exactly this rule and returns its URL.
async fn create_user(server: &TestServer, admin: &mut Admin, rule: &str) -> String {
    let mut args = vec!["ACL", "SETUSER", "tight", "reset", "on", ">pw"];
    args.extend(rule.split_whitespace());
    admin_call(admin, &args).await;
    format!("redis://tight:pw@{}", server.address())
}

/// The fast paths compare the counter with the clock as strings.
#[tokio::test]
async fn fault_f32_invalid_counter_that_sorts_below_the_clock_is_rejected() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let mut client = Client::new(&server).await;
    let born = format!("{}born", server.prefix());
    let vote = |keys: &Keys, owner| {
        let born = born.as_str().into();
        let holder_info = "wtest".into();
        crate::backend::api::Vote {
            keys: keys.clone(),
            start_key: born,
            owner,
            lease: LEASE,
            holder_info,
            min_token: 9_000_000_000_000_000,
        }
    };
    // A server's first vote takes the slow path.
    let first = vote(&keys(&server, "first"), client.new_owner());
    client.server.vote(&first, TIMEOUT).await.unwrap();
    let mut wrong = Vec::new();
    for broken in ["-100000000000000", "1 is not a count", "0000000000000001", "10000000000000000"] {
        for script in ["acquire", "vote"] {
            let keys = keys(&server, &format!("{script} {broken}"));
            let owner = client.new_owner();
            admin_call(&mut admin, &["SET", &keys.fence().concat(), broken]).await;
            let error = if script == "acquire" {
                client.acquire(&keys, owner, Mode::Try).await.err()
            } else {
                client.server.vote(&vote(&keys, owner), TIMEOUT).await.err()
            };
            if error.is_none_or(|error| error.kind != BackendErrorKind::BadCounter) {
                wrong.push((script, broken));
            }
        }
    }
    assert_eq!(wrong, []);
}
