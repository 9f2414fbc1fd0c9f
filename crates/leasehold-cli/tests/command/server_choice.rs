//! The command refuses to guess which server has the locks.

use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use leasehold_testkit::Server;

use crate::support::{execute, leasehold, temp_dir, unconfigured};

const CONFLICT: &str = "select different locks";

/// The file's certificates do not exist, so an attempt to read them would fail.
fn config(name: &str, url: &str) -> PathBuf {
    let path = temp_dir(&format!("server-choice-{name}")).join("leasehold.toml");
    std::fs::write(&path, format!("url = {url:?}\nca = 'missing.pem'\n")).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
    path
}

#[tokio::test]
async fn without_a_server_the_message_has_lines_to_copy() {
    let server = Server::start().await;
    let file = temp_dir("server-choice-none").join("leasehold.toml");
    std::fs::write(&file, "\n").unwrap();
    let run = || {
        let mut command = unconfigured(&["-q", "run", "a", "--prefix", server.prefix()]);
        command.env("LEASEHOLD_CONFIG", &file);
        command
    };
    // With this --kill-after, a command that had chosen a server would still not connect to it.
    let refused = execute(run().args(["--kill-after=1h", "true"])).await;
    assert!(refused.code == Some(78) && refused.err.contains("leasehold.toml has no url"), "{refused:?}");

    let lines = refused.err.replace("redis://HOST", &server.url());
    let lines: Vec<_> = lines.split('`').skip(1).step_by(2).collect();
    let (variable, url) = lines[0].split_once('=').unwrap();
    assert_eq!(execute(run().args(["echo", "ran"]).env(variable, url)).await.out, "ran\n");
    std::fs::write(&file, lines[1]).unwrap();
    assert_eq!(execute(run().args(["echo", "ran"])).await.out, "ran\n");
}

#[tokio::test]
async fn a_conflict_is_refused_with_both_servers_and_no_password() {
    let server = Server::dedicated().await;
    let address = server.address();
    let file = config("names", &format!("rediss://user:s3cret@{address}/1"));
    for verbosity in ["-q", "-vv"] {
        let mut command = leasehold(&server, &[verbosity, "run", "a", "echo", "ran"]);
        let output = execute(command.env("LEASEHOLD_CONFIG", &file)).await;
        assert_eq!((output.code, &*output.out), (Some(78), ""), "{output:?}");
        let expected =
            format!("REDIS_URL ({address}) and {} ({address}, database 1) {CONFLICT}", file.display());
        assert!(output.err.contains(&expected), "{output:?}");
        for password in ["s3cret", server.credentials().1] {
            assert!(!output.err.contains(password), "{output:?}");
        }
        assert_eq!(execute(command.env("LEASEHOLD_URL", server.url())).await.out, "ran\n");
    }
}

#[tokio::test]
async fn only_other_hosts_another_service_or_another_database_are_a_conflict() {
    let sentinels = "redis-sentinel://a,b?sentinelServiceName=main";
    for (in_file, redis_url, conflict) in [
        ("rediss://user:s3cret@A:6379/0", "a", None),
        ("redis-cluster://a,b", "redis://b,a", None),
        (sentinels, "redis-sentinel://b,a?sentinelServiceName=main&sentinelPassword=s3cret", None),
        ("/run/a.sock", "redis+unix:///run/a.sock", None),
        ("redis://user:s3cret@a:port", "a", None),
        ("redis://127.0.0.1", "redis://localhost:6379/0", None),
        ("redis://127.0.0.1:7000", "localhost", Some("(127.0.0.1:7000)")),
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
        assert!(!err.contains("s3cret"), "{in_file}: {err}");
        assert!(err.contains(conflict.unwrap_or("top needs a terminal")), "{in_file}: {err}");
        assert_eq!(err.contains(CONFLICT), conflict.is_some(), "{in_file}: {err}");
        assert!(!execute(top().args(["--url", "c"])).await.err.contains(CONFLICT));
        assert!(!execute(top().env("LEASEHOLD_URL", "c")).await.err.contains(CONFLICT));
    }
}
