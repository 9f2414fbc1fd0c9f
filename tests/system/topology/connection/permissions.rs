//! Users restricted to a key prefix, and the errors for missing permissions.

use std::time::Duration;

use leasehold::{Client, Error, ErrorKind, Evicted, Guard, Lock, LostReason, Outcome, Phase};
use leasehold_testkit::{ACL_RULE, Admin, Server, eventually, keys};
use leasehold_tests::{
    acquire_free, busy_as_none, client, client_builder, ms, until_push_works, wait_for_waiters,
};

use super::support::SOON;
use crate::support::SHORT;

/// Creates a user with an ACL rule and returns a URL that logs in as that user.
async fn create_user(server: &Server, admin: &mut Admin, name: &str, rule: &str) -> String {
    create_user_verbatim(server, admin, name, &server.adapt_acl(rule)).await
}

/// Like [`create_user`], but does not adapt the rule to the server.
async fn create_user_verbatim(server: &Server, admin: &mut Admin, name: &str, rule: &str) -> String {
    let mut args = vec!["ACL", "SETUSER", name, "reset", "on", ">pw"];
    args.extend(rule.split_whitespace());
    let reply = admin.call(&args).await;
    assert_eq!(reply.error(), None, "{rule}");
    format!("redis://{name}:pw@{}", server.address())
}

/// Runs every lock operation once, with two clients that log in through `url`.
async fn run_every_operation(url: &str, prefix: &str, admin: &mut Admin) -> Result<(), Error> {
    let one = Client::builder(url).prefix(prefix).label("one").connect().await?;
    let two = Client::builder(url).prefix(prefix).label("two").connect().await?;
    let name = format!("life-{}", url.len());
    // Without `PUBLISH`, each hand-over takes as long as this lease.
    let lock = one.lock(&name)?.renewed(ms(3_000))?;
    // Its grants last for 2 s.
    let rival = two.lock(&name)?.renewed(ms(12_000))?;
    let guard = match busy_as_none(lock.no_wait().acquire().await)? {
        Some(guard) => guard,
        None => lock.acquire().await?,
    };
    assert!(busy_as_none(rival.no_wait().acquire().await)?.is_none());
    assert!(lock.inspect().await?.held().is_some());
    guard.extend_to(ms(3_500)).await?;
    let waiter = spawn_waiter(&lock, &rival).await;
    assert_eq!(guard.release().await?, Outcome::Released);
    let next = join_waiter(waiter).await?;
    next.confirm().await?;
    let seen = lock.inspect().await?;
    assert_eq!(lock.force_release(&seen).await?, Evicted::Freed);
    drop(next);
    // Deletes a hold while an unclaimed grant is on record.
    let guard = lock.acquire().await?;
    let waiter = spawn_waiter(&lock, &rival).await;
    let waiters_key = format!("{{{}}}:waiters", lock.name());
    let stale_grant = "00000000-0000-4000-8000-000000000000:1 1";
    assert_eq!(admin.call(&["HSET", &waiters_key, "g", stale_grant]).await.error(), None);
    assert_eq!(admin.call(&["DEL", lock.name()]).await.error(), None);
    assert_eq!(guard.release().await?, Outcome::Lost(LostReason::Gone));
    drop(join_waiter(waiter).await?);
    // A counter that is ahead of the clock.
    let ahead = one.lock(&format!("{name}-ahead"))?;
    let counter = format!("{{{}}}:fence", ahead.name());
    assert_eq!(admin.call(&["SET", &counter, "9000000000000000"]).await.error(), None);
    assert_eq!(ahead.acquire().await?.release().await?, Outcome::Released);
    let permit = one.semaphore(&format!("{name}-permits"), 1)?.acquire().await?;
    assert_eq!(permit.release().await?, Outcome::Released);
    // Foreign values under a lock's name.
    for command in [&["SET", "x"][..], &["HSET", "x", "f"]] {
        let foreign = one.lock(&format!("{name}-{}", command[0]))?;
        let mut args = vec![command[0], foreign.name()];
        args.extend(&command[2..]);
        args.push("value");
        assert_eq!(admin.call(&args).await.error(), None);
        let seen = foreign.inspect().await?;
        assert_eq!(foreign.force_release(&seen).await?, Evicted::Freed);
    }
    one.close_within(SOON).await;
    two.close_within(SOON).await;
    Ok(())
}

type Waiter = tokio::task::JoinHandle<Result<Guard, Error>>;

/// Spawns a waiter on `rival` and returns once it is queued or has failed.
async fn spawn_waiter(lock: &Lock, rival: &Lock) -> Waiter {
    let rival = rival.clone();
    let waiter = tokio::spawn(async move { rival.acquire().await });
    let mut queued = false;
    while !queued && !waiter.is_finished() {
        queued = match lock.inspect().await {
            Ok(seen) => seen.held().is_some_and(|hold| hold.waiters() == 1),
            Err(_) => break,
        };
    }
    waiter
}

async fn join_waiter(waiter: Waiter) -> Result<Guard, Error> {
    tokio::time::timeout(SOON, waiter).await.expect("the waiter was not served").unwrap()
}

#[tokio::test]
async fn acl_rule_in_the_error_permits_every_operation() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let url = create_user(&server, &mut admin, "denied", "~* &* -@all +info").await;
    for (n, prefix) in [server.prefix(), "", "my app\t:", "a*b?[c]\\:", "é:"].into_iter().enumerate() {
        let error = run_every_operation(&url, prefix, &mut admin).await.unwrap_err();
        let rule = suggested_rule(&error);
        if prefix == server.prefix() {
            assert_eq!(rule, server.adapt_acl(ACL_RULE), "the tests must run under the suggested rule");
        }
        let user = format!("granted{n}");
        let url = create_user_verbatim(&server, &mut admin, &user, &rule).await;
        run_every_operation(&url, prefix, &mut admin).await.expect("the suggested rule is not enough");
        assert_eq!(denials(&mut admin, &user).await, 0, "the server logged denied commands for {prefix:?}");
        // These would match if the prefix were read as a pattern, or if a space matched any character.
        for outside in ["axbxc:", "my-app-:"].into_iter().filter(|_| !prefix.is_empty()) {
            let error = run_every_operation(&url, outside, &mut admin).await.unwrap_err();
            assert_eq!(error.kind(), ErrorKind::Denied, "{rule}: {error}");
        }
    }
}

#[tokio::test]
async fn error_explains_older_versions_if_info_is_denied() {
    let server = Server::builder().acl("~* &* -@all").dedicated().start().await;
    let error =
        run_every_operation(&server.url(), server.prefix(), &mut server.admin().await).await.unwrap_err();
    assert_eq!(suggested_rule(&error), ACL_RULE.replace("<prefix>", server.prefix()));
    assert!(error.to_string().contains("; on Redis 6, omit"), "{error}");
}

fn suggested_rule(error: &Error) -> String {
    assert_eq!(error.kind(), ErrorKind::Denied, "{error}");
    let message = error.to_string();
    let (_, rule) = message.split_once("the user needs: ").expect("the error has no ACL rule");
    rule.split_once("; ").map_or(rule, |(rule, _)| rule).to_owned()
}

/// Counts the entries for `user` in the ACL log.
async fn denials(admin: &mut Admin, user: &str) -> usize {
    let log = admin.call(&["ACL", "LOG", "100"]).await.array();
    log.iter().filter(|entry| format!("{entry:?}").contains(&format!("\"username\", {user:?}"))).count()
}

#[tokio::test]
async fn each_missing_permission_is_optional_or_named_in_the_error() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    // These permissions are documented as optional. Without PUBLISH, waiters find their grant at the next
    // recheck. Without the last three, they poll.
    let optional = ["+client|setname", "+client|id", "+info", "+pubsub|numsub", "+select", "+publish"];
    let tracking = ["+client|tracking", "+client|caching"];
    let large_values = ["+strlen", "+getrange", "+hstrlen", "+memory|usage", "+unlink"];
    let optional =
        [&optional[..], &tracking, &large_values, &["+persist", "+subscribe", "+ping", "&<prefix>push:*"]]
            .concat();
    // A standalone server without acknowledgement uses none of these.
    let unused = ["+cluster|slots", "+asking", "+wait"];
    let shard_channels = ["+ssubscribe", "+sunsubscribe", "+spublish", "+pubsub|shardnumsub"];
    let used = |permission: &&str| !unused.contains(permission) && !shard_channels.contains(permission);
    for (n, permission) in ACL_RULE.split_whitespace().filter(used).enumerate() {
        let rule =
            ACL_RULE.split_whitespace().filter(|other| *other != permission).collect::<Vec<_>>().join(" ");
        // With scripts cached by an earlier user, EVAL would not be needed.
        assert_eq!(admin.call(&["SCRIPT", "FLUSH"]).await.error(), None);
        let url = create_user(&server, &mut admin, &format!("user{}", "x".repeat(n)), &rule).await;
        let result =
            tokio::time::timeout(SOON * 2, run_every_operation(&url, server.prefix(), &mut admin)).await;
        match result.unwrap_or_else(|_| panic!("hangs without {permission}")) {
            Ok(()) => assert!(
                optional.contains(&permission),
                "{permission} is not needed: it should not be in the rule"
            ),
            Err(error) => {
                assert_eq!(error.kind(), ErrorKind::Denied, "without {permission}: {error}");
                assert!(!optional.contains(&permission), "without {permission}: {error}");
                let expected = permission.replace("<prefix>", server.prefix());
                assert!(error.to_string().contains(&expected), "{expected} is not named in: {error}");
                assert!(error.phase().is_some() && error.address().is_some(), "{error}");
            }
        }
    }
}

#[tokio::test]
async fn denied_prefix_is_named_in_the_error() {
    let server = Server::dedicated().await;
    let client = Client::builder(&server.url()).prefix("other:").connect().await.unwrap();
    let lock = client.lock("a").unwrap();
    for error in [
        lock.no_wait().acquire().await.unwrap_err(),
        lock.acquire().await.unwrap_err(),
        lock.max_wait(SOON).acquire().await.unwrap_err(),
        lock.inspect().await.unwrap_err(),
    ] {
        assert_eq!(error.kind(), ErrorKind::Denied, "{error}");
        assert!(error.to_string().contains(&server.adapt_acl("~other:* ~{other:* &other:push:*")), "{error}");
        assert!(!error.may_have_changed_server(), "the script was refused before it ran: {error}");
        assert_eq!(error.lock(), Some("other:a"));
    }
}

#[tokio::test]
async fn release_fails_after_a_permission_is_revoked() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let url = create_user(&server, &mut admin, "revoked", ACL_RULE).await;
    let client = Client::builder(&url).prefix(server.prefix()).connect().await.unwrap();
    let lock = client.lock("a").unwrap().renewed(SHORT).unwrap();
    let guard = acquire_free(&lock).await;
    let states = guard.states();
    assert_eq!(admin.call(&["ACL", "SETUSER", "revoked", "-evalsha"]).await.error(), None);
    eventually("the hold is at risk", SOON, async || states.get().is_at_risk()).await;
    assert_eq!(guard.confirm().await.unwrap_err().kind(), ErrorKind::Denied);
    let error = guard.release().await.unwrap_err();
    assert_eq!((error.kind(), error.phase()), (ErrorKind::Denied, Some(Phase::Release)));
    assert_eq!(admin.call(&["ACL", "SETUSER", "revoked", "+evalsha"]).await.error(), None);
    let again = tokio::time::timeout(SOON, lock.acquire()).await.expect("the lease did not expire").unwrap();
    assert!(again.is_held());
}

#[tokio::test]
async fn keys_and_channels_stay_within_their_prefix() {
    let rule = ACL_RULE.replace("&<prefix>push:*", "&<prefix>*"); // push channels of both prefixes
    let server = Server::builder().acl(&rule).dedicated().start().await;
    let mut admin = server.admin().await;
    let one = client(&server).await;
    let two = client_builder(&server).prefix("t:b:").connect().await.unwrap();
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let other = acquire_free(&two.lock("a").unwrap()).await;
    assert_eq!((guard.lock(), other.lock()), ("t:a", "t:b:a"), "the prefixes must give separate locks");
    let waiters = [one.lock("a").unwrap(), two.lock("a").unwrap()].map(|lock| {
        tokio::spawn(async move { lock.max_wait(Duration::from_secs(30)).acquire().await.map(drop) })
    });
    wait_for_waiters(&one.lock("a").unwrap(), 1, SOON).await;
    wait_for_waiters(&two.lock("a").unwrap(), 1, SOON).await;
    for key in keys(&mut admin).await {
        assert!(key.starts_with("t:") || key.starts_with("{t:"), "{key}");
    }
    until_push_works(&one).await;
    until_push_works(&two).await;
    let channels = admin.call(&["PUBSUB", "CHANNELS"]).await.texts();
    assert_eq!(channels.len(), 2);
    assert!(channels.iter().any(|channel| channel.starts_with("t:b:push:")), "{channels:?}");
    assert!(channels.iter().all(|channel| channel.starts_with("t:")), "{channels:?}");
    for waiter in waiters {
        waiter.abort();
    }
}

#[tokio::test]
async fn foreign_fields_outlast_the_lease_without_persist() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let url = create_user(&server, &mut admin, "user", &format!("{ACL_RULE} -persist")).await;
    let client = Client::builder(&url).prefix(server.prefix()).connect().await.unwrap();
    let lock = client.lock("a").unwrap();
    let guard = lock.acquire().await.unwrap();
    admin.call(&["HSET", lock.name(), "price", "3"]).await;
    assert_eq!(guard.release().await.unwrap_err().kind(), ErrorKind::Foreign);
    assert!(admin.call(&["PTTL", lock.name()]).await.int() > 99 * 365 * 86_400_000);
    assert_eq!(lock.no_wait().acquire().await.unwrap_err().kind(), ErrorKind::Foreign);
}
