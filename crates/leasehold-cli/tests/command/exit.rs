//! One test for each row of the exit code table in `docs/reference/command.md`.

use leasehold::Outcome;
use leasehold_testkit::Server;

use crate::support::{
    client, execute, execute_with_short_wait, leasehold, temp_dir, wait_for_exit, wait_for_owner,
    wait_for_processes,
};

#[tokio::test]
async fn exits_with_the_jobs_code_or_128_plus_its_signal() {
    let server = Server::start().await;
    let exits = [("exit 0", 0), ("exit 7", 7), ("exit 130", 130), ("exit 255", 255)];
    for (job, code) in [("kill -9 $$", 137), ("kill $$", 143), ("kill -34 $$", 162)].into_iter().chain(exits)
    {
        let output = execute(&mut leasehold(&server, &["run", "own", "-n", "-c", job])).await;
        assert_eq!((output.code, &*output.err), (Some(code), ""), "{job}");
    }
}

#[tokio::test]
async fn busy_lock_exits_75_or_the_conflict_code() {
    let server = Server::start().await;
    let client = client(&server).await;
    let guard = client.lock("busy").unwrap().acquire().await.unwrap();
    for (options, code, logs_error) in [
        (&["-n"][..], 75, true),
        (&["--wait=100ms"], 75, true),
        (&["-n", "-E", "9"], 9, true),
        (&["-n", "-E", "0"], 0, false),
    ] {
        let mut arguments = vec!["run", "busy"];
        arguments.extend(options);
        arguments.extend(["--", "touch", "/nonexistent/it/ran"]);
        let output = execute_with_short_wait(&mut leasehold(&server, &arguments)).await;
        assert_eq!(output.code, Some(code), "{output:?}");
        assert_eq!(output.err.contains("busy is busy: held by process "), logs_error, "{output:?}");
    }
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn unreachable_server_exits_69_and_denied_access_77() {
    let server = Server::dedicated().await;
    let wrong = server.url().replacen("://", "://x", 1);
    let denied = execute(leasehold(&server, &["run", "a", "true"]).env("REDIS_URL", wrong)).await;
    assert_eq!(denied.code, Some(77), "{denied:?}");
    let outside = execute(leasehold(&server, &["run", "a", "true"]).env("LEASEHOLD_PREFIX", "other:")).await;
    assert_eq!(outside.code, Some(77), "{outside:?}");
    assert!(outside.err.contains("the user needs: ~other:*"), "{outside:?}");

    server.kill().await;
    for (options, code) in
        [(&["-n"][..], 69), (&["--wait=600ms"], 69), (&["--unavailable-exit-code", "3"], 3)]
    {
        let mut arguments = vec!["run", "a"];
        arguments.extend(options);
        arguments.extend(["--", "true"]);
        let output = execute(&mut leasehold(&server, &arguments)).await;
        assert_eq!(output.code, Some(code), "{output:?}");
        assert!(output.err.contains("cannot connect"), "{output:?}");
    }
}

#[tokio::test]
async fn lost_lock_exits_74_unless_the_status_is_preserved() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    // The job exits with 0 when it receives `TERM` or finds that its lock is lost.
    let job =
        format!("trap 'exit 0' TERM; while {} check; do sleep 0.2; done", env!("CARGO_BIN_EXE_leasehold"));
    let mut runs = Vec::new();
    for (name, options, code) in [
        ("plain", &[][..], 74),
        ("other", &["--lost-exit-code", "9"], 9),
        ("kept", &["--preserve-status"], 0),
        // The job is allowed to keep running, but the exit code still reports the loss.
        ("notified", &["--on-lost", "notify"], 74),
        ("ignored", &["--on-lost", "ignore"], 74),
    ] {
        let mut arguments = vec!["run", name, "--ttl", "10s", "-c", &job];
        arguments.extend(options);
        runs.push((name, code, leasehold(&server, &arguments).spawn().unwrap()));
    }
    for (name, ..) in &runs {
        let lock = client.lock(name).unwrap();
        wait_for_processes(&wait_for_owner(&lock).await, 2).await;
        let seen = lock.inspect().await.unwrap();
        assert_eq!(lock.force_release(&seen).await.unwrap(), leasehold::Evicted::Freed);
    }
    for (name, code, run) in runs {
        let output = wait_for_exit(run).await;
        assert_eq!(output.code, Some(code), "{name}: {output:?}");
        assert!(output.err.contains(&format!("{name} was lost: ")), "{output:?}");
    }
}

#[tokio::test]
async fn max_hold_exits_124_and_min_hold_keeps_the_lock() {
    let server = Server::start().await;
    let max_hold =
        execute(&mut leasehold(&server, &["run", "long", "--max-hold", "300ms", "sleep", "600"])).await;
    assert_eq!(max_hold.code, Some(124), "{max_hold:?}");

    let min_hold = execute(&mut leasehold(&server, &["run", "short", "--min-hold", "10m", "true"])).await;
    assert_eq!(min_hold.code, Some(0), "exits at once with the job's code: {min_hold:?}");
    let next = execute(&mut leasehold(&server, &["run", "short", "-n", "true"])).await;
    assert_eq!(next.code, Some(75), "{next:?}");
    assert!(next.err.contains("short is busy: reserved for another "), "{next:?}");
}

#[tokio::test]
async fn unrunnable_job_exits_126_or_127_and_releases_the_lock() {
    let server = Server::start().await;
    let client = client(&server).await;
    for (job, code) in [("/nonexistent", 127), ("nonesuch", 127), ("/etc", 126)] {
        let output = execute(&mut leasehold(&server, &["run", "unrun", "--", job])).await;
        assert_eq!(output.code, Some(code), "{output:?}");
        assert!(output.err.contains(job), "{output:?}");
        assert!(client.lock("unrun").unwrap().inspect().await.unwrap().is_free());
    }
}

#[tokio::test]
async fn usage_errors_exit_64_and_configuration_errors_78() {
    let server = Server::start().await;
    for arguments in [
        &["run", "a", "--nonesuch", "--", "true"][..],
        &["run", "a"],
        &["run", &"n".repeat(4097), "true"],
        &["run", "a", "--ttl", "1ms", "-k", "0s", "true"],
        &["run", "a", "--ttl", "10s", "-k", "3s", "true"],
        &["run", "a", "--ttl", "soon", "true"],
        &["run", "--wait", "5s", "--", "true"],
        &["run", "a", "--chdir", "/nonexistent", "true"],
        &["run", "a", "--summary-fd", "77", "true"],
        &["run", "a", "--label", "a\u{1b}b", "true"],
        &["--url", &format!("redis://u:s3cret@{}", server.address()), "list"],
        &["nonesuch"],
        &["check"],
    ] {
        let output = execute(&mut leasehold(&server, arguments)).await;
        assert_eq!(output.code, Some(64), "{arguments:?}: {output:?}");
        assert!(!output.err.is_empty() && !output.err.contains("s3cret"), "{output:?}");
    }

    let dir = temp_dir("wrong-configuration");
    let file = dir.join("leasehold.toml");
    std::fs::write(&file, format!("url = {:?}\npasswort = \"s3cret\"\n", server.url())).unwrap();
    for (arguments, expected) in [
        (&["--config", file.to_str().unwrap(), "list"][..], "line 2"),
        (&["--config", "/nonexistent", "list"], "No such file"),
        (&["--url", &format!("redis-sentinel://{}", server.address()), "list"], "sentinelServiceName"),
        (&["--url", &format!("http://{}", server.address()), "list"], "scheme"),
    ] {
        let output = execute(&mut leasehold(&server, arguments)).await;
        assert_eq!(output.code, Some(78), "{arguments:?}: {output:?}");
        assert!(output.err.contains(expected) && !output.err.contains("s3cret"), "{output:?}");
    }
}

#[tokio::test]
async fn internal_error_exits_125() {
    let server = Server::start().await;
    let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
    let child = leasehold(&server, &["show", "a"]).stdout(full).spawn().unwrap();
    let output = wait_for_exit(child).await;
    assert_eq!(output.code, Some(125), "{output:?}");
    assert!(output.err.contains("standard output"), "{output:?}");
}

#[tokio::test]
async fn foreign_value_exits_73_and_is_kept() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let key = format!("{}taken", server.prefix());
    admin.call(&["SET", &key, "precious"]).await;
    for wait_option in ["-n", "--wait=10s"] {
        let output = execute(&mut leasehold(&server, &["run", "taken", wait_option, "true"])).await;
        assert_eq!(output.code, Some(73), "{output:?}");
        assert!(output.err.contains("value with no expiry"), "{output:?}");
    }
    assert_eq!(admin.call(&["GET", &key]).await.text(), "precious");
}
