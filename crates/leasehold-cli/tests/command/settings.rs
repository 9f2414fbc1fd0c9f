//! Server selection, credentials and transports.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use leasehold_testkit::Server;
use tokio::process::Command;

use crate::support::{execute, leasehold, temp_dir, unconfigured, wrapper};

/// Returns the command with `home` as its home directory, and without root's right to ignore file permissions.
fn unprivileged(server: &Server, home: &Path, arguments: &[&str]) -> Command {
    let mut program = vec![env!("CARGO_BIN_EXE_leasehold")];
    if rustix::process::geteuid().is_root() {
        program.splice(..0, ["setpriv", "--inh-caps=-all", "--bounding-set=-dac_override,-dac_read_search"]);
    }
    let mut command = wrapper(server, &program);
    command.args(arguments).env_remove("XDG_CONFIG_HOME").env("HOME", home);
    command
}

fn set_mode(path: &Path, mode: u32) {
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode)).unwrap();
}

#[tokio::test]
async fn only_a_default_file_in_an_inaccessible_directory_is_skipped() {
    let server = Server::start().await;
    let home = temp_dir("inaccessible-home");
    let file = home.join(".config/leasehold.toml");
    let run = || unprivileged(&server, &home, &["run", "a", "true"]);
    set_mode(&home, 0o000);
    let skipped = execute(&mut run()).await;
    let named = execute(run().env("LEASEHOLD_CONFIG", &file)).await;
    // The invalid --kill-after keeps the command from connecting to a server in /etc/leasehold.toml.
    let without_url = execute(run().env_remove("REDIS_URL").env("LEASEHOLD_KILL_AFTER", "1h")).await;
    set_mode(&home, 0o700);
    assert_eq!((skipped.code, &*skipped.err), (Some(0), ""));
    assert!(named.code == Some(78) && named.err.contains("Permission denied"), "{named:?}");
    if !Path::new("/etc/leasehold.toml").exists() {
        assert!(without_url.err.contains("permission to look for"), "{without_url:?}");
    }

    std::fs::create_dir(home.join(".config")).unwrap();
    std::fs::write(&file, "").unwrap();
    set_mode(&file, 0o000);
    let unreadable = execute(&mut run()).await;
    assert!(unreadable.code == Some(78) && unreadable.err.contains("Permission denied"), "{unreadable:?}");
}

#[tokio::test]
async fn flags_override_the_environment_which_overrides_the_file() {
    let server = Server::start().await;
    let file = temp_dir("order").join("leasehold.toml");
    let nowhere = "redis://127.0.0.1:1";
    let prefix = |place: &str| format!("{}{place}:", server.prefix());
    let text = format!("url = {:?}\nprefix = {:?}\n", server.url(), prefix("file"));
    std::fs::write(&file, text).unwrap();
    let flag = prefix("flag");
    for (arguments, variables, key) in [
        (&[][..], &[][..], Some("file")),
        (&[], &[("LEASEHOLD_PREFIX", prefix("env"))], Some("env")),
        (&["--prefix", &flag], &[("LEASEHOLD_PREFIX", prefix("env"))], Some("flag")),
        (&[], &[("LEASEHOLD_URL", nowhere.to_owned())], None),
        (&[], &[("REDIS_URL", nowhere.to_owned()), ("LEASEHOLD_URL", server.url())], Some("file")),
        (&["--url", nowhere], &[("LEASEHOLD_URL", server.url())], None),
    ] {
        let mut command = unconfigured(&["show", "--json", "a", "--config", file.to_str().unwrap()]);
        command.args(arguments).envs(variables.iter().map(|(name, value)| (name, value)));
        let output = execute(&mut command).await;
        let shown = key.map(|place| format!("\"key\":\"{}a\"", prefix(place)));
        assert_eq!(output.code, Some(if key.is_some() { 1 } else { 69 }), "{output:?}");
        assert!(shown.is_none_or(|shown| output.out.contains(&shown)), "{output:?}");
    }
}

#[tokio::test]
async fn password_comes_from_a_file_or_the_environment() {
    let server = Server::start().await;
    let url = server.url();
    let (login, address) = url.split_once("://").unwrap().1.rsplit_once('@').unwrap();
    let (user, password) = login.split_once(':').unwrap();
    let bare_url = format!("redis://{user}@{address}");
    let dir = temp_dir("password");
    let right = dir.join("right");
    let wrong = dir.join("wrong");
    std::fs::write(&right, format!("{password}\n")).unwrap();
    std::fs::write(&wrong, "wrong").unwrap();
    for (file, variable, code) in
        [(Some(&right), "wrong", 1), (None, password, 1), (Some(&wrong), password, 77), (None, "wrong", 77)]
    {
        let mut command = leasehold(&server, &["show", "a"]);
        command.env("REDIS_URL", &bare_url).env("LEASEHOLD_PASSWORD", variable);
        if let Some(file) = file {
            command.arg("--password-file").arg(file);
        }
        assert_eq!(execute(&mut command).await.code, Some(code), "{file:?} {variable}");
    }
}

#[tokio::test]
async fn connection_errors_name_the_option_that_fixes_them() {
    let protected = Server::builder().password("hunter2").start().await;
    let untrusted = Server::builder().tls().start().await;
    let stopped = Server::dedicated().await;
    stopped.kill().await;
    // A machine without a trust store rejects TLS before it connects.
    let other_ca = temp_dir("other-ca").join("ca.pem");
    let key = rcgen::KeyPair::generate().unwrap();
    std::fs::write(&other_ca, rcgen::CertificateParams::default().self_signed(&key).unwrap().pem()).unwrap();
    // `show` uses the library's connection, and `doctor` a raw one.
    for arguments in [&["show", "a"][..], &["doctor"]] {
        for (url, code, expected) in [
            (
                format!("redis://{}", protected.address()),
                77,
                "requires a password; give it with --password-file",
            ),
            (untrusted.url(), 69, "is not trusted; give the certificate of its CA with --ca"),
            (stopped.url(), 69, ": connection refused\n"),
        ] {
            let mut command = unconfigured(arguments);
            if url.starts_with("rediss") {
                command.arg("--ca").arg(&other_ca);
            }
            let output = execute(command.env("REDIS_URL", url)).await;
            assert!(output.code == Some(code) && output.err.contains(expected), "{arguments:?}: {output:?}");
        }
    }
}

/// The file names an unreachable server and missing files, so using any of them would fail the command.
#[tokio::test]
async fn credentials_in_the_file_apply_only_to_its_url() {
    let server = Server::start().await;
    let url = server.url();
    let (login, address) = url.split_once("://").unwrap().1.rsplit_once('@').unwrap();
    let (user, password) = login.split_once(':').unwrap();
    let file = temp_dir("own-address").join("leasehold.toml");
    let show = async |text: &str, arguments: &[&str], variables: &[(&str, &str)]| {
        std::fs::write(&file, format!("prefix = {:?}\n{text}", server.prefix())).unwrap();
        let mut command = unconfigured(&["-q", "show", "a", "--config", file.to_str().unwrap()]);
        let output = execute(command.args(arguments).envs(variables.iter().copied())).await;
        assert_eq!(output.code, Some(1), "{text} {arguments:?}: {output:?}");
    };
    let other = "url = \"rediss://127.0.0.1:1\"\nuser = \"cron\"\npassword-file = \"/nonexistent\"\n";
    show(&other.replace("127.0.0.1:1", address), &[], &[("REDIS_URL", &url)]).await;
    show(&format!("{other}ca = \"/nonexistent\"\n"), &[], &[("LEASEHOLD_URL", &url)]).await;
    // A password from the environment does apply to `--url`.
    let named = format!("redis://{user}@{address}");
    show(other, &["--url", &named], &[("LEASEHOLD_PASSWORD", password)]).await;

    let own = format!("url = \"redis://{address}\"\nuser = {user:?}\npassword = {password:?}\n");
    show(&own, &[], &[]).await;
}
