//! The table of exit codes in docs/command.md, a test for each row.

use leasehold::Outcome;
use leasehold_testkit::Server;

use crate::support::{client, ended, folder, holder, leasehold, lives, told};

#[tokio::test]
async fn a_job_ends_with_its_own_code_or_128_and_its_signal() {
    let server = Server::start().await;
    for (job, code) in
        [("exit 0", 0), ("exit 7", 7), ("exit 255", 255), ("kill -9 $$", 137), ("kill $$", 143)]
    {
        let told = told(&mut leasehold(&server, &["run", "own", "-c", job])).await;
        assert_eq!((told.code, &*told.err), (Some(code), ""), "{job}");
    }
}

#[tokio::test]
async fn busy_is_75_or_what_was_asked_for_and_then_without_a_word() {
    let server = Server::start().await;
    let client = client(&server).await;
    let guard = client.lock("busy").unwrap().acquire().await.unwrap();
    for (options, code, says) in [
        (&["-n"][..], 75, true),
        (&["--wait=100ms"], 75, true),
        (&["-n", "-E", "9"], 9, true),
        (&["-n", "-E", "0"], 0, false),
    ] {
        let mut arguments = vec!["run", "busy"];
        arguments.extend(options);
        arguments.extend(["--", "touch", "/nonexistent/it/ran"]);
        let told = told(&mut leasehold(&server, &arguments)).await;
        assert_eq!(told.code, Some(code), "{told:?}");
        assert_eq!(told.err.contains("busy is busy: held by process "), says, "{told:?}");
    }
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn a_server_that_is_not_there_is_69_and_one_that_refuses_is_77() {
    let server = Server::own().await;
    let wrong = server.url().replacen("://", "://x", 1);
    let told_denied = told(leasehold(&server, &["run", "a", "true"]).env("REDIS_URL", wrong)).await;
    assert_eq!(told_denied.code, Some(77), "{told_denied:?}");
    let outside = told(leasehold(&server, &["run", "a", "true"]).env("LEASEHOLD_PREFIX", "other:")).await;
    assert_eq!(outside.code, Some(77), "{outside:?}");
    assert!(outside.err.contains("the user needs: ~other:*"), "{outside:?}");

    server.kill().await;
    for (options, code) in
        [(&["-n"][..], 69), (&["--wait=600ms"], 69), (&["--unavailable-exit-code", "3"], 3)]
    {
        let mut arguments = vec!["run", "a"];
        arguments.extend(options);
        arguments.extend(["--", "true"]);
        let told = told(&mut leasehold(&server, &arguments)).await;
        assert_eq!(told.code, Some(code), "{told:?}");
        assert!(told.err.contains("cannot connect"), "{told:?}");
    }
}

#[tokio::test]
async fn a_lock_that_is_lost_is_74_whatever_the_job_says_unless_its_status_is_preserved() {
    let server = Server::own().await;
    let client = client(&server).await;
    // It ends well when it is asked to end, or when it finds that its lock is lost.
    let job =
        format!("trap 'exit 0' TERM; while {} check; do sleep 0.2; done", env!("CARGO_BIN_EXE_leasehold"));
    let mut runs = Vec::new();
    for (name, options, code) in [
        ("plain", &[][..], 74),
        ("other", &["--lost-exit-code", "9"], 9),
        ("kept", &["--preserve-status"], 0),
        // It is told, and may go on; its lock is lost all the same.
        ("told", &["--on-lost", "notify"], 74),
        ("spared", &["--on-lost", "ignore"], 74),
    ] {
        let mut arguments = vec!["run", name, "--ttl", "10s", "-c", &job];
        arguments.extend(options);
        runs.push((name, code, leasehold(&server, &arguments).spawn().unwrap()));
    }
    for (name, ..) in &runs {
        let lock = client.lock(name).unwrap();
        lives(&holder(&lock).await, 2).await;
        let seen = lock.inspect().await.unwrap();
        lock.force_release(&seen).await.unwrap();
    }
    for (name, code, run) in runs {
        let told = ended(run).await;
        assert_eq!(told.code, Some(code), "{name}: {told:?}");
        assert!(told.err.contains(&format!("{name} is lost: ")), "{told:?}");
    }
}

#[tokio::test]
async fn the_longest_hold_is_124_and_the_shortest_keeps_the_lock() {
    let server = Server::start().await;
    let told_long =
        told(&mut leasehold(&server, &["run", "long", "--max-hold", "300ms", "sleep", "600"])).await;
    assert_eq!(told_long.code, Some(124), "{told_long:?}");

    let told_short = told(&mut leasehold(&server, &["run", "short", "--min-hold", "10m", "true"])).await;
    assert_eq!(told_short.code, Some(0), "the job's own, at once: {told_short:?}");
    let next = told(&mut leasehold(&server, &["run", "short", "-n", "true"])).await;
    assert_eq!(next.code, Some(75), "{next:?}");
    assert!(next.err.contains("short is busy: resting for another "), "{next:?}");
}

#[tokio::test]
async fn a_job_that_cannot_run_is_126_or_127_and_leaves_no_lock() {
    let server = Server::start().await;
    let client = client(&server).await;
    for (job, code) in [("/nonexistent", 127), ("nonesuch", 127), ("/etc", 126)] {
        let told = told(&mut leasehold(&server, &["run", "unrun", "--", job])).await;
        assert_eq!(told.code, Some(code), "{told:?}");
        assert!(told.err.contains(job), "{told:?}");
        assert!(client.lock("unrun").unwrap().inspect().await.unwrap().is_free());
    }
}

#[tokio::test]
async fn a_wrong_command_line_is_64_and_a_wrong_configuration_78() {
    let server = Server::start().await;
    for arguments in [
        &["run", "a", "--nonesuch", "--", "true"][..],
        &["run", "a"],
        &["run", "{", "true"],
        &["run", "a", "--ttl", "1ms", "-k", "0s", "true"],
        &["run", "a", "--ttl", "10s", "-k", "3s", "true"],
        &["run", "a", "--ttl", "soon", "true"],
        &["run", "--wait", "5s", "a", "true"],
        &["run", "a", "--chdir", "/nonexistent", "true"],
        &["run", "a", "--summary-fd", "77", "true"],
        &["run", "a", "--label", "a\u{1b}b", "true"],
        &["--url", &format!("redis://u:s3cret@{}", server.address()), "list"],
        &["nonesuch"],
        &["check"],
    ] {
        let told = told(&mut leasehold(&server, arguments)).await;
        assert_eq!(told.code, Some(64), "{arguments:?}: {told:?}");
        assert!(!told.err.is_empty() && !told.err.contains("s3cret"), "{told:?}");
    }

    let folder = folder("wrong-configuration");
    let file = folder.join("leasehold.toml");
    std::fs::write(&file, format!("url = {:?}\npasswort = \"s3cret\"\n", server.url())).unwrap();
    for (arguments, says) in [
        (&["--config", file.to_str().unwrap(), "list"][..], "line 2"),
        (&["--config", "/nonexistent", "list"], "No such file"),
        (
            &["--url", &format!("redis-cluster://{}", server.address()), "list"],
            "cluster servers are not supported yet",
        ),
        (&["--url", &format!("http://{}", server.address()), "list"], "scheme"),
    ] {
        let told = told(&mut leasehold(&server, arguments)).await;
        assert_eq!(told.code, Some(78), "{arguments:?}: {told:?}");
        assert!(told.err.contains(says) && !told.err.contains("s3cret"), "{told:?}");
    }
}

#[tokio::test]
async fn a_failure_of_its_own_is_125() {
    let server = Server::start().await;
    let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
    let child = leasehold(&server, &["show", "a"]).stdout(full).spawn().unwrap();
    let told = ended(child).await;
    assert_eq!(told.code, Some(125), "{told:?}");
    assert!(told.err.contains("standard output"), "{told:?}");
}

#[tokio::test]
async fn a_name_that_holds_something_else_is_73_and_keeps_it() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let key = format!("{}taken", server.prefix());
    admin.call(&["SET", &key, "precious"]).await;
    for patience in ["-n", "--wait=10s"] {
        let told = told(&mut leasehold(&server, &["run", "taken", patience, "true"])).await;
        assert_eq!(told.code, Some(73), "{told:?}");
        assert!(told.err.contains("no lock"), "{told:?}");
    }
    assert_eq!(admin.call(&["GET", &key]).await.text(), "precious");
}
