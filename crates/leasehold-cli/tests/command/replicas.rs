//! `--replicas` and its other sources.

use leasehold_testkit::{Replicated, Server, stats};

use crate::support::{execute, inspectable, leasehold_at, temp_dir, wait_for_exit};

/// Returns how often `server` has run `WAIT`.
async fn waits(server: &Server) -> u64 {
    stats(&mut server.admin().await).await.of("wait")
}

#[tokio::test]
async fn a_command_waits_for_the_replicas_unless_the_count_is_zero() {
    let Some(group) = Replicated::start(1).await else { return };
    let config = temp_dir("no-replicas").join("leasehold.toml");
    std::fs::write(&config, "replicas = 0\n").unwrap();
    for arguments in [&["run", "a", "true"][..], &["fence", "raise", "a", "--at-least", "0"]] {
        let command = |parameters: &str| {
            let mut command = leasehold_at(&format!("{}{parameters}", group.url()), group.prefix(), &["-q"]);
            command.env("LEASEHOLD_TIMEOUT", "10s");
            command
        };
        for (command, should_wait) in [
            (&mut command(""), true),
            (command("").args(["--replicas", "0"]), false),
            (command("").env("LEASEHOLD_REPLICAS", "0"), false),
            (command("").env("LEASEHOLD_CONFIG", &config), false),
            (&mut command("?replicas=0"), false),
            (command("?replicas=0").args(["--replicas", "1"]), true),
        ] {
            let before = waits(group.primary()).await;
            let output = execute(command.args(arguments)).await;
            assert_eq!(output.code, Some(0), "{command:?}: {output:?}");
            assert_eq!(waits(group.primary()).await > before, should_wait, "{command:?}");
        }
    }
}

#[tokio::test]
async fn a_job_starts_only_if_enough_replicas_acknowledge_its_lock() {
    let Some(group) = Replicated::builder().replicas(1).nodes(inspectable()).start().await else { return };
    let config = temp_dir("replicas").join("leasehold.toml");
    std::fs::write(&config, "replicas = 2\n").unwrap();
    let run = |name, parameters: &str| {
        let mut command =
            leasehold_at(&format!("{}{parameters}", group.url()), group.prefix(), &["run", "-n", name]);
        command.env("LEASEHOLD_TTL", "30s");
        command
    };
    let runs = [
        (run("a", "").args(["--replicas", "1"]), 0),
        (run("b", "").args(["--replicas", "2"]), 69),
        (run("c", "").env("LEASEHOLD_REPLICAS", "2"), 69),
        (&mut run("d", "?replicas=2"), 69),
        (run("e", "").env("LEASEHOLD_CONFIG", &config), 69),
        (run("f", "?replicas=1").env("LEASEHOLD_CONFIG", &config), 0),
        (run("g", "?replicas=2").env("LEASEHOLD_REPLICAS", "1"), 0),
        (run("h", "").env("LEASEHOLD_CONFIG", &config).args(["--replicas", "0"]), 0),
        (run("i", "?replicas=2").args(["--replicas", "0"]), 78),
        (run("j", "").args(["--replicas", "all"]), 64),
    ]
    .map(|(command, code)| {
        (command.args(["echo", "started"]).spawn().unwrap(), format!("{command:?}"), code)
    });
    for (run, command, code) in runs {
        let output = wait_for_exit(run).await;
        assert_eq!(
            (output.code, output.out.contains("started")),
            (Some(code), code == 0),
            "{command}: {output:?}"
        );
        assert!(code != 69 || output.err.contains("1 of 2 replicas acknowledged"), "{output:?}");
    }
}

#[tokio::test]
async fn doctor_reports_missing_replicas() {
    let Some(group) = Replicated::builder().replicas(1).nodes(inspectable()).start().await else { return };
    let command =
        async |arguments: &[&str]| execute(&mut leasehold_at(&group.url(), group.prefix(), arguments)).await;
    let doctor = command(&["doctor", "--json", "--replicas", "2"]).await;
    assert_eq!(doctor.code, Some(1), "{doctor:?}");
    assert_eq!(doctor.finding("replicas", None), "fail: 1, and 2 must acknowledge a lock");
    assert!(doctor.finding("a lock", None).starts_with("fail: "), "{doctor:?}");
}

#[tokio::test]
async fn without_wait_a_server_that_cannot_give_a_lock_is_unavailable() {
    let Some(group) = Replicated::builder().replicas(1).nodes(inspectable()).start().await else { return };
    let holder = leasehold::Client::builder(&group.url())
        .prefix(group.prefix())
        .acknowledge(leasehold::Ack::replicas(1));
    let _guard = holder.connect().await.unwrap().lock("held").unwrap().acquire().await.unwrap();
    let replica = group.replicas()[0].url();
    let too_few = format!("{}?replicas=2", group.url());
    let commands = [
        (&replica, &["run", "free", "true"][..]),
        (&replica, &["run", "held", "true"]),
        (&replica, &["run", "permits", "--permits", "2", "true"]),
        (&replica, &["run", "free", "--cron", "@daily", "true"]),
        (&replica, &["acquire", "free"]),
        (&replica, &["wait", "held"]),
        (&too_few, &["run", "free", "true"]),
        (&too_few, &["run", "held", "-n", "true"]),
    ];
    let check = async |(url, arguments): (&String, &[&str])| {
        let output = execute(leasehold_at(url, group.prefix(), arguments).env("LEASEHOLD_TTL", "30s")).await;
        assert_eq!(output.code, Some(69), "{arguments:?}: {output:?}");
    };
    futures_util::future::join_all(commands.map(check)).await;
}
