//! `acquire`, `renew`, `release`, `force-release`, `wait` and `fence`.

use leasehold::Outcome;
use leasehold_testkit::{Server, eventually};
use rustix::process::Signal;

use crate::support::{TIMEOUT, client, execute, leasehold, pid, send, wait_for_exit};

/// Runs the command, asserts that it succeeds, and returns its standard output.
async fn stdout_of(server: &Server, arguments: &[&str]) -> String {
    let output = execute(&mut leasehold(server, arguments)).await;
    assert_eq!((output.code, &*output.err), (Some(0), ""), "{output:?}");
    output.out.trim_end().to_owned()
}

/// Asserts that the command exits with `code` and prints only an error, which it returns.
async fn assert_fails(server: &Server, arguments: &[&str], code: i32) -> String {
    let output = execute(&mut leasehold(server, arguments)).await;
    assert_eq!((output.code, output.out.as_str()), (Some(code), ""), "{arguments:?}: {output:?}");
    assert!(!output.err.is_empty(), "{arguments:?}");
    output.err
}

#[tokio::test]
async fn mistyped_option_is_not_taken_for_the_hand_off_string() {
    let server = Server::start().await;
    let output = execute(&mut leasehold(&server, &["release", "--quite"])).await;
    assert!(output.code == Some(64) && output.err.contains("--quiet"), "{output:?}");
}

#[tokio::test]
async fn hand_off_string_may_begin_with_a_hyphen() {
    let server = Server::dedicated().await;
    // Without a prefix, the string begins with the name. Only the administrator may use such a key.
    let run = async |arguments: &[&str]| {
        let mut command = crate::inspect::leasehold_as_admin(&server, arguments);
        let output = execute(command.env_remove("LEASEHOLD_PREFIX")).await;
        assert_eq!(output.code, Some(0), "{arguments:?}: {output:?}");
        output.out.trim_end().to_owned()
    };
    for name in ["-h", "--job"] {
        let hold = run(&["acquire", "--ttl", "5m", "--", name]).await;
        assert!(hold.starts_with(name), "{hold}");
        let hold = run(&["renew", &hold, "--ttl", "5m"]).await;
        let hold = run(&["renew", "--ttl", "5m", &hold]).await;
        run(&["release", &hold]).await;
    }
}

#[tokio::test]
async fn hold_is_handed_off_between_commands() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let lock = client.lock("steps").unwrap();
    let first = stdout_of(&server, &["acquire", "steps", "--ttl", "5m", "--label", "steps"]).await;
    let seen = lock.inspect().await.unwrap().held().unwrap().holder().clone();
    assert_eq!(seen.label(), Some("steps"));
    assert!(first.contains(&format!("@{}:", seen.token())), "{first}");
    assert_fails(&server, &["acquire", "steps", "-n"], 75).await;

    let second = stdout_of(&server, &["renew", &first]).await;
    let later = lock.inspect().await.unwrap().held().unwrap().holder().clone();
    assert!(later.token() > seen.token());
    assert_eq!(later.lease(), seen.lease(), "the lease duration is unchanged");
    assert_fails(&server, &["renew", &first], 74).await;
    assert_fails(&server, &["release", &first], 74).await;
    assert_fails(&server, &["release", "nonsense"], 64).await;

    // The key comes from the hand-off string, so the releasing command's prefix is ignored.
    let mut release = leasehold(&server, &["release"]);
    let output = execute(release.env("LOCK_HOLD", &second).env("LEASEHOLD_PREFIX", "other:")).await;
    assert_eq!(output.code, Some(0), "{output:?}");
    assert!(lock.inspect().await.unwrap().is_free());

    server.kill().await;
    assert_fails(&server, &["release", &second], 69).await;
}

#[tokio::test]
async fn signal_interrupts_acquire_and_wait_and_leaves_the_queue() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let guard = lock.acquire().await.unwrap();
    let waiters = async || lock.inspect().await.unwrap().held().unwrap().waiters();
    let waits = ["acquire", "wait"].map(|wait| leasehold(&server, &[wait, "a"]).spawn().unwrap());
    eventually("both wait", TIMEOUT, async || waiters().await == 2).await;
    for wait in waits {
        send(pid(&wait), Signal::TERM);
        assert_eq!(wait_for_exit(wait).await.code, Some(143));
    }
    assert_eq!(waiters().await, 0);
    assert_exits_silently(&server, &["wait", "a", "--wait", "200ms"], 75).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert_exits_silently(&server, &["wait", "a"], 0).await;
}

async fn assert_exits_silently(server: &Server, arguments: &[&str], code: i32) {
    let output = execute(&mut leasehold(server, arguments)).await;
    assert_eq!((output.code, &*output.err), (Some(code), ""), "{arguments:?}: {output:?}");
}

#[tokio::test]
async fn force_release_releases_only_the_specified_hold() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let lock = client.lock("stuck").unwrap();
    let guard = lock.acquire().await.unwrap();
    let token = guard.token().sequence().to_string();
    assert_fails(&server, &["force-release", "stuck"], 64).await;
    let error = assert_fails(&server, &["force-release", "stuck", "--if-token", "7"], 1).await;
    assert_eq!(error, format!("leasehold: not released: the token is {token}, not 7\n"));
    let error = assert_fails(&server, &["force-release", "stuck", "--if-holder", "me"], 1).await;
    assert!(error.contains(&format!("not released: the owner is {}", guard.owner_id())), "{error}");
    assert!(guard.confirm().await.is_ok());

    let arguments = ["force-release", "stuck", "--if-token", &token, "--reason", "it hangs"];
    let forced = execute(&mut leasehold(&server, &arguments)).await;
    assert_eq!(forced.code, Some(0), "{forced:?}");
    assert!(forced.err.contains("it hangs") && forced.err.contains("process "), "{forced:?}");
    assert!(lock.inspect().await.unwrap().is_free());
    assert_fails(&server, &["force-release", "stuck", "--seen"], 1).await;

    let mut admin = server.admin().await;
    let key = format!("{}value", server.prefix());
    admin.call(&["SET", &key, "precious"]).await;
    let error = assert_fails(&server, &["force-release", "value", "--if-holder", "precious"], 1).await;
    assert!(!error.contains("precious"), "{error}");
    let error = assert_fails(&server, &["force-release", "value", "--if-token", "7"], 1).await;
    assert!(error.contains("check the name and the prefix"), "{error}");
    assert_eq!(admin.call(&["GET", &key]).await.text(), "precious");
    let forced = execute(&mut leasehold(&server, &["force-release", "value", "--seen"])).await;
    assert_eq!((forced.code, admin.call(&["EXISTS", &key]).await.int()), (Some(0), 0), "{forced:?}");
    assert!(!forced.err.contains("precious"), "{forced:?}");
}

#[tokio::test]
async fn fence_shows_the_counter_and_never_lowers_it() {
    let server = Server::start().await;
    let client = client(&server).await;
    assert_eq!(execute(&mut leasehold(&server, &["fence", "show", "orders"])).await.code, Some(1));
    let lock = client.lock("orders").unwrap();
    let guard = lock.acquire().await.unwrap();
    let last = guard.token().sequence();
    assert_eq!(stdout_of(&server, &["fence", "show", "orders"]).await, last.to_string());
    let lower = execute(&mut leasehold(&server, &["fence", "raise", "orders", "--at-least", "5"])).await;
    assert_eq!((lower.code, lower.out.trim_end()), (Some(0), &*last.to_string()));
    assert!(lower.err.contains("already higher"), "{lower:?}");
    let more = (last + 60_000_000).to_string();
    assert_eq!(stdout_of(&server, &["fence", "raise", "orders", "--at-least", &more]).await, more);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert!(lock.acquire().await.unwrap().token().sequence() > last + 60_000_000);
    assert_fails(&server, &["fence", "raise", "orders", "--at-least", "9007199254740000"], 64).await;
}

#[tokio::test]
async fn acquire_requires_its_lease() {
    let server = Server::start().await;
    let acquire = async |options: &[&str]| {
        let mut command = leasehold(&server, &["-q", "acquire", "a", "--no-wait", "--config=/dev/null"]);
        execute(command.args(options).env_remove("LEASEHOLD_TTL")).await
    };
    let refused = acquire(&[]).await;
    assert!(refused.code == Some(64) && refused.err.contains("--ttl 10m"), "{refused:?}");
    assert_eq!(acquire(&["--ttl", "10m"]).await.code, Some(0));
}
