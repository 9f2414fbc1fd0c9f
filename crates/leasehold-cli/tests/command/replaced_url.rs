//! The warning that `REDIS_URL` replaces the server in the configuration file.

use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use leasehold_testkit::Server;

use crate::support::{execute, leasehold, temp_dir, unconfigured, wrapper};

const WARNING: &str = "replaces the server in";

/// The file's certificates do not exist, so an attempt to read them would fail.
fn config(name: &str, url: &str) -> PathBuf {
    let path = temp_dir(&format!("replaced-url-{name}")).join("leasehold.toml");
    std::fs::write(&path, format!("url = {url:?}\nca = 'missing.pem'\n")).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
    path
}

#[tokio::test]
async fn the_warning_names_both_servers_and_changes_no_result() {
    let server = Server::dedicated().await;
    let address = server.address();
    let file = config("names", &format!("rediss://user:s3cret@{address}/1"));
    for arguments in [&["run", "a", "echo", "done"][..], &["show", "b"]] {
        let without_file = execute(&mut leasehold(&server, arguments)).await;
        let output =
            execute(leasehold(&server, &["-vv"]).args(arguments).env("LEASEHOLD_CONFIG", &file)).await;
        assert_eq!((output.code, &output.out), (without_file.code, &without_file.out));
        let expected = format!(
            "REDIS_URL ({address}) {WARNING} {} ({address}, database 1); unset REDIS_URL to use the file, or set \
             LEASEHOLD_URL to keep using {address}",
            file.display()
        );
        assert_eq!(output.err.matches(&expected).count(), 1, "{output:?}");
        for password in ["s3cret", server.credentials().1] {
            assert!(!format!("{output:?}").contains(password), "{output:?}");
        }
    }
}

#[tokio::test]
async fn quiet_shows_the_warning_only_in_a_terminal() {
    let server = Server::start().await;
    let file = config("quiet", "redis://elsewhere");
    for arguments in ["run a true", "show a"] {
        for (redirection, warns) in [("", true), ("2>&1 | cat", false)] {
            let line = format!("\"$LEASEHOLD\" -q {arguments} {redirection}");
            let mut terminal = wrapper(&server, &["script", "-qec", &line, "/dev/null"]);
            let output = execute(terminal.env("LEASEHOLD_CONFIG", &file)).await;
            assert_eq!(output.out.contains(WARNING), warns, "{line}: {output:?}");
        }
    }
}

#[tokio::test]
async fn only_other_hosts_another_service_or_another_database_cause_the_warning() {
    let sentinels = "redis-sentinel://a,b?sentinelServiceName=main";
    for (in_file, redis_url, warning) in [
        ("rediss://user:s3cret@A:6379/0", "a", None),
        ("redis-cluster://a,b", "redis://b,a", None),
        (sentinels, "redis-sentinel://b,a?sentinelServiceName=main&sentinelPassword=s3cret", None),
        ("/run/a.sock", "redis+unix:///run/a.sock", None),
        ("redis://user:s3cret@a:port", "a", None),
        ("redis://a:7000", "a", Some("(a:7000)")),
        ("/run/a.sock", "/run/b.sock", Some("(/run/a.sock)")),
        ("redis-cluster://a/1", "redis-cluster://a", Some("database 1")),
        ("redis-cluster://a,b", "redis-cluster://a,c", Some("another list of hosts")),
        (sentinels, "redis-sentinel://a,b?sentinelServiceName=other", Some("another Sentinel service")),
    ] {
        // Without a terminal, `top` exits after it has read its settings, and before it connects.
        let top = || {
            let mut command = unconfigured(&["top"]);
            command.env("LEASEHOLD_CONFIG", config("cases", in_file)).env("REDIS_URL", redis_url);
            command
        };
        let err = execute(&mut top()).await.err;
        assert!(err.contains("top needs a terminal") && !err.contains("s3cret"), "{in_file}: {err}");
        assert_eq!(err.contains(WARNING), warning.is_some(), "{in_file}: {err}");
        assert!(warning.is_none_or(|part| err.contains(part)), "{in_file}: {err}");
        assert!(!execute(top().args(["--url", "c"])).await.err.contains(WARNING));
        assert!(!execute(top().env("LEASEHOLD_URL", "c")).await.err.contains(WARNING));
    }
}
