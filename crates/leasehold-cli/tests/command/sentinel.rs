//! The command against real Sentinels.

use std::time::Duration;

use leasehold::Client;
use leasehold_testkit::Sentinel;

use crate::support::{execute, inspectable, leasehold_at, temp_dir, unconfigured};

async fn start() -> Option<(Sentinel, Client)> {
    // The delays of a busy machine must not cause a failover.
    let builder = Sentinel::builder().replicas(1).down_after(Duration::from_secs(5));
    let group = builder.nodes(inspectable()).start().await?;
    let client = Client::builder(&group.url()).prefix(group.prefix()).connect().await.unwrap();
    Some((group, client))
}

#[tokio::test]
async fn subcommands_find_the_primary_with_the_first_sentinel_down() {
    let Some((group, client)) = start().await else { return };
    group.sentinels()[0].kill().await;
    let command =
        async |arguments: &[&str]| execute(&mut leasehold_at(&group.url(), group.prefix(), arguments)).await;
    let guard = client.lock("a").unwrap().acquire().await.unwrap();
    assert_eq!(command(&["list", "--json"]).await.names(), ["a"]);
    assert_eq!(command(&["fence", "show", "a"]).await.out.trim(), guard.token().sequence().to_string());
    for (arguments, code) in [
        (&["run", "-n", "a", "true"][..], 75),
        (&["force-release", "a", "--seen"], 0),
        (&["run", "a", "--replicas", "1", "true"], 0),
        (&["show", "a"], 1),
        (&["run", "a", "--replicas", "1", "--cron", "@yearly", "false"], 1),
        (&["run", "a", "--replicas", "1", "--cron", "@yearly", "false"], 76),
    ] {
        let output = command(arguments).await;
        assert_eq!(output.code, Some(code), "{arguments:?}: {output:?}");
    }

    assert_eq!(command(&["jobs", "--json"]).await.json_lines()[0]["state"], "failed");
    let doctor = command(&["doctor", "--json", "--ttl", "3s", "--replicas", "1"]).await;
    assert_eq!(doctor.code, Some(0), "{doctor:?}");
    let primary = group.primary().await.address();
    assert_eq!(doctor.finding("topology", None), format!("ok: Sentinel, with the primary at {primary}"));
    assert_eq!(doctor.finding("replicas", None), "ok: 1, and 1 must acknowledge a lock");
    assert_eq!(doctor.finding("failover", None), "warn: a failure is detected in 5.0 s; the lease is 3.0 s");
}

#[tokio::test]
async fn the_sentinel_password_comes_from_a_file_and_is_never_printed() {
    let Some((group, _)) = start().await else { return };
    let (_, password) = group.sentinel_credentials();
    let full_url = group.url();
    let dir = temp_dir("sentinel-password");
    let url = full_url.replace(&format!("&sentinelPassword={password}"), "");
    let file = dir.join("password");
    let wrong = dir.join("wrong");
    let config = dir.join("leasehold.toml");
    std::fs::write(&file, format!("{password}\r\n")).unwrap();
    std::fs::write(&wrong, format!("{password}x\n")).unwrap();
    let settings = format!("url = {url:?}\nsentinel-password-file = \"{}\"\n", file.display());
    std::fs::write(&config, settings).unwrap();

    let doctor = |url: &str| leasehold_at(url, group.prefix(), &["-vv", "doctor"]);
    let from_config = || {
        let mut command = unconfigured(&["-vv", "doctor", "--prefix", group.prefix()]);
        command.env("LEASEHOLD_CONFIG", &config);
        command
    };
    for (command, code) in [
        (&mut doctor(&full_url), 0),
        (doctor(&url).arg("--sentinel-password-file").arg(&file), 0),
        (doctor(&url).env("LEASEHOLD_SENTINEL_PASSWORD_FILE", &file), 0),
        (&mut from_config(), 0),
        (doctor(&full_url).env("LEASEHOLD_SENTINEL_PASSWORD_FILE", &wrong), 77),
        // The file's password applies only to the file's URL.
        (from_config().env("REDIS_URL", &url), 78),
        (doctor(&url).env("LEASEHOLD_SENTINEL_PASSWORD_FILE", password), 78),
        (doctor(&url).args(["--url", &full_url]), 64),
        (doctor(&group.nodes()[0].url()).arg("--sentinel-password-file").arg(&file), 78),
    ] {
        let output = execute(command).await;
        assert_eq!(output.code, Some(code), "{command:?}: {output:?}");
        assert!(code != 0 || output.out.contains("a failure is detected in 5.0 s"), "{output:?}");
        assert!(!output.out.contains(password) && !output.err.contains(password), "{output:?}");
    }
}

#[tokio::test]
async fn doctor_reports_the_conditions_and_the_price_of_acknowledgement() {
    let Some((group, _client)) = start().await else { return };
    let doctor = async |replicas| {
        let arguments = ["doctor", "--json", "--ttl", "30s", "--replicas", replicas];
        execute(&mut leasehold_at(&group.url(), group.prefix(), &arguments)).await
    };
    let configure = async |node: usize, name, value| {
        let reply = group.nodes()[node].admin().await.call(&["CONFIG", "SET", name, value]).await;
        assert_eq!(reply.error(), None);
    };
    assert!(doctor("0").await.finding("failover", None).starts_with("ok: "));

    configure(0, "save", "3600 1").await;
    let output = doctor("1").await;
    let replica = group.nodes()[1].address();
    assert_eq!(output.code, Some(0), "{output:?}");
    assert_eq!(output.finding("restart", None), "warn: the primary can restart from an older snapshot");
    assert_eq!(output.finding("its restart", None), format!("warn: {replica} can restart empty"));
    assert!(output.finding("failover", None).starts_with("warn: "), "{output:?}");
    assert!(output.finding("pause", None).starts_with("warn: "), "{output:?}");

    configure(0, "appendonly", "yes").await;
    configure(0, "appendfsync", "always").await;
    configure(1, "replica-priority", "0").await;
    let output = doctor("1").await;
    assert!(output.finding("restart", None).starts_with("ok: "), "{output:?}");
    assert_eq!(output.finding("its restart", None), format!("ok: {replica} is never promoted"));
}

#[tokio::test]
async fn no_subcommand_warns_about_the_advised_lease() {
    let builder = Sentinel::builder().down_after(Duration::from_secs(30));
    let Some(group) = builder.nodes(inspectable()).start().await else { return };
    let succeeds_silently = async |arguments: &[&str]| {
        let mut command = leasehold_at(&group.url(), group.prefix(), arguments);
        let output = execute(command.env("LEASEHOLD_TTL", "96s")).await;
        assert!(output.code == Some(0) && !output.err.contains("failover"), "{arguments:?}: {output:?}");
        output.out
    };
    succeeds_silently(&["run", "a", "true"]).await;
    let acquired = succeeds_silently(&["acquire", "a"]).await;
    let renewed = succeeds_silently(&["renew", acquired.trim()]).await;
    succeeds_silently(&["release", renewed.trim()]).await;
    succeeds_silently(&["doctor"]).await;
}
