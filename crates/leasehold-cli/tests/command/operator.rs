//! The operator's commands on every primitive, with names as the product prints them.

use std::time::Duration;

use futures_util::future::join_all;
use leasehold::{Client, Guard, Kind};
use leasehold_testkit::{ACL_RULE, Server, eventually, stats};

use crate::calendar::parse_time;
use crate::support::{Output, TIMEOUT, client, execute, leasehold, read_until, wait_for_exit};

const LEASE: Duration = Duration::from_secs(600);

async fn expect(server: &Server, prefix: &str, arguments: &[&str], code: i32) -> Output {
    let output = execute(leasehold(server, arguments).env("LEASEHOLD_PREFIX", prefix)).await;
    assert_eq!(output.code, Some(code), "{arguments:?} with the prefix {prefix:?}: {output:?}");
    output
}

/// Connects a client that does not renew during a test.
async fn patient_client(server: &Server) -> Client {
    let builder = Client::builder(&server.url()).prefix(server.prefix());
    builder.lease(LEASE).command_timeout(TIMEOUT).connect().await.unwrap()
}

async fn acquire(client: &Client, kind: Kind, name: &str) -> Guard {
    match kind {
        Kind::RwLock => client.rw_lock(name).unwrap().read().await.unwrap(),
        Kind::Semaphore => client.semaphore(name, 4_096).unwrap().acquire().await.unwrap(),
        Kind::NumberedPermits => {
            client.numbered_permits(name, 4_096).unwrap().acquire().await.unwrap().into_guard()
        }
        _ => client.lock(name).unwrap().acquire().await.unwrap(),
    }
}

#[tokio::test]
async fn every_command_takes_every_printed_name_of_every_primitive() {
    let server = Server::start().await;
    let client = client(&server).await;
    for kind in [Kind::Lock, Kind::RwLock, Kind::Semaphore, Kind::NumberedPermits] {
        for (prefix, source) in [server.prefix(), ""]
            .into_iter()
            .flat_map(|prefix| ["list", "resource", "token"].map(|source| (prefix, source)))
        {
            let name = format!("{kind:?} {source}\t{}", prefix.len());
            let guard = acquire(&client, kind, &name).await;
            let token = guard.token().to_string();
            let sequence = guard.token().sequence();
            let typed = &match source {
                "list" => guard.lock().strip_prefix(prefix).unwrap().replace('\t', r"\t"),
                "resource" => guard.token().resource().to_owned(),
                _ => token.rsplit_once('@').unwrap().0.to_owned(),
            };
            let owner = guard.owner_id();
            let mark = sequence + 3_600_000_000;
            let commands: [(&[&str], i32, &str); 10] = [
                (&["show", typed], 0, &owner),
                (&["list", typed, "--json"], 0, &owner),
                (&["wait", typed, "--wait=0"], 75, ""),
                (&["fence", "show", typed], 0, &sequence.to_string()),
                (&["stop", typed, "--if-holder", &owner, "--reason=deploy"], 0, ""),
                (&["show", typed], 0, "requested: deploy"),
                (&["force-release", typed, "--if-token", &token], 0, ""),
                (&["stop", typed], 1, ""),
                (&["wait", typed], 0, ""),
                (&["fence", "raise", typed, "--at-least", &mark.to_string()], 0, ""),
            ];
            for (arguments, code, text) in commands {
                let output = expect(&server, prefix, arguments, code).await;
                assert!(output.out.contains(text), "{arguments:?}: {output:?}");
            }
            assert!(guard.confirm().await.is_err(), "{typed}");
            assert!(acquire(&client, kind, &name).await.token().sequence() > mark, "{typed}");
        }
    }
}

#[tokio::test]
async fn latch_is_awaited_and_has_no_holder() {
    let server = Server::start().await;
    client(&server).await.latch("a").unwrap().try_close(1).await.unwrap().unwrap();
    expect(&server, server.prefix(), &["wait", "a", "--wait=100ms"], 75).await;
    for arguments in [&["stop", "a"][..], &["force-release", "a", "--seen"]] {
        assert!(expect(&server, server.prefix(), arguments, 1).await.err.contains("no holder"));
    }
}

#[tokio::test]
async fn guess_never_ends_a_hold_and_the_literal_name_wins() {
    let server = Server::start().await;
    let client = client(&server).await;
    let prefix = server.prefix();
    let zero = acquire(&client, Kind::NumberedPermits, "g").await;
    let one = acquire(&client, Kind::NumberedPermits, "g").await;
    let full = &format!("{prefix}g");
    for arguments in [&["stop", full][..], &["force-release", full, "--seen"], &["pause", full]] {
        assert!(expect(&server, prefix, arguments, 1).await.err.contains("use the name g"));
    }
    let literal = acquire(&client, Kind::Lock, "g#1").await;
    for released in [&literal, &one] {
        one.confirm().await.unwrap();
        expect(&server, prefix, &["force-release", "g#1", "--seen"], 0).await;
        assert!(released.confirm().await.is_err());
    }
    assert!(expect(&server, prefix, &["stop", "g#1"], 1).await.err.contains("g#1 is free"));
    expect(&server, prefix, &["wait", "g#1", "--wait=0"], 0).await;
    let token = acquire(&client, Kind::Lock, "o#1").await.token().sequence();
    assert_eq!(
        expect(&server, prefix, &["fence", "raise", "o#1", "--at-least=5"], 0).await.out,
        format!("{token}\n")
    );
    zero.confirm().await.unwrap();
}

#[tokio::test]
async fn stop_without_the_prefix_arrives_before_the_next_renewal_and_is_logged_once() {
    let server = Server::start().await;
    if server.lacks("change tracking in scripts", (7, 0)) {
        return;
    }
    let mut run =
        leasehold(&server, &["run", "p", "--one-of=2", "-c", "echo; exec sleep 600"]).spawn().unwrap();
    read_until(&mut run.stdout, "\n").await;
    let full = format!("{}p", server.prefix());
    let mut admin = server.admin().await;
    eventually("the holder listens", TIMEOUT, async || {
        !admin.call(&["PUBSUB", "CHANNELS", &format!("{}push:*", server.prefix())]).await.array().is_empty()
    })
    .await;
    expect(&server, "", &["stop", &full, "--wait=30s"], 0).await;
    let output = wait_for_exit(run).await;
    assert_eq!(output.err.matches("to stop").count(), 1, "{output:?}");
}

#[tokio::test]
async fn force_release_is_advised_only_once_the_holder_has_the_request() {
    let server = Server::start().await;
    // As on Redis 6, only a renewal delivers the request.
    let builder = Client::builder(&server.url()).prefix(server.prefix()).lease(LEASE).without_push();
    let guard = acquire(&builder.connect().await.unwrap(), Kind::Lock, "a").await;
    let early = expect(&server, server.prefix(), &["stop", "a", "--wait=0"], 75).await.err;
    assert!(early.contains("next renewal, within 3 m") && !early.contains("force-release"), "{early}");
    assert!(!guard.is_stop_requested());

    let lock = client(&server).await.lock("b").unwrap().renewed(Duration::from_secs(6)).unwrap();
    let _guard = lock.acquire().await.unwrap();
    assert!(
        expect(&server, server.prefix(), &["stop", "b", "--wait=5s"], 75).await.err.contains("force-release")
    );
}

#[tokio::test]
async fn refused_check_of_shared_holds_is_a_warning() {
    let server = Server::dedicated().await;
    if server.lacks("change tracking in scripts", (7, 0)) {
        return;
    }
    let mut run = leasehold(&server, &["run", "a", "--shared", "sleep", "600"]).spawn().unwrap();
    let mut admin = server.admin().await;
    eventually("the key is tracked", TIMEOUT, async || {
        admin.call(&["INFO", "stats"]).await.text().contains("tracking_total_keys:1")
    })
    .await;
    admin.call(&["ACL", "SETUSER", server.user(), "-evalsha", "-eval"]).await;
    admin.call(&["PEXPIRE", &format!("{}a", server.prefix()), "600000"]).await;
    read_until(&mut run.stderr, "cannot check the shared holds").await;
}

#[tokio::test]
async fn all_of_many_holders_are_read_in_pages_and_reached() {
    for (kind, rule) in [(Kind::NumberedPermits, "+hscan"), (Kind::RwLock, "-hscan")] {
        let server = Server::builder().dedicated().acl(&format!("{ACL_RULE} {rule}")).start().await;
        let client = patient_client(&server).await;
        let prefix = server.prefix();
        let mut guards = Vec::new();
        for _ in 0..22 {
            guards.extend(join_all((0..50).map(|_| acquire(&client, kind, "a"))).await);
        }
        // An acquisition that is repeated after a late reply reads the record too, while that is small.
        let mut admin = server.admin().await;
        let before = stats(&mut admin).await;
        let row = expect(&server, prefix, &["list", "a", "--json"], 0).await.json_lines().remove(0);
        assert_eq!((row["count"].as_u64(), row["holders"].as_array().unwrap().len()), (Some(1_100), 1_100));
        let commands = stats(&mut admin).await - before;
        assert_eq!(commands.of("hgetall") > 0, rule == "-hscan", "{commands:?}");

        let last = guards.pop().unwrap();
        expect(&server, prefix, &["stop", "a", "--if-holder", &last.owner_id()], 0).await;
        last.confirm().await.unwrap();
        assert!(last.is_stop_requested());
        expect(&server, prefix, &["force-release", "a", "--if-holder", &last.owner_id()], 0).await;
        assert!(last.confirm().await.is_err());
    }
}

#[tokio::test]
async fn occurrence_that_is_run_by_its_name_stays_closed_until_the_next() {
    let Some((server, clock)) = Server::builder().with_clock().await else { return };
    let timer = ["run", "a", "--cron=@yearly", "--tz=UTC", "false"];
    clock.set(&server, parse_time("2031-01-01T00:00:00Z")).await;
    expect(&server, server.prefix(), &timer, 1).await;
    expect(
        &server,
        server.prefix(),
        &["run", "a", "--slot=2031-01-01T00:00:00Z", "--retention=1d", "true"],
        0,
    )
    .await;
    clock.set(&server, parse_time("2031-12-01T00:00:00Z")).await;
    expect(&server, server.prefix(), &timer, 0).await;
}
