//! Tests of process-wide behaviour. Each reruns itself as a child process, to change the environment or to kill it.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::time::Duration;

use leasehold_testkit::{Server, eventually, keys};

const CHILD_VAR: &str = "LEASEHOLD_TESTKIT_CHILD";

/// Returns a command that runs only the current test, as a child.
fn child() -> std::io::Result<Command> {
    let mut child = Command::new(std::env::current_exe()?);
    child.args(["--exact", std::thread::current().name().unwrap(), "--nocapture"]).env(CHILD_VAR, "1");
    Ok(child)
}

fn is_child() -> bool {
    std::env::var_os(CHILD_VAR).is_some()
}

#[tokio::test]
async fn killed_test_leaves_no_server_or_directory() -> std::io::Result<()> {
    if is_child() {
        let server = Server::dedicated().await;
        let dir = server.admin().await.call(&["CONFIG", "GET", "dir"]).await.texts().pop();
        println!("\nserver {} {} {}", server.address(), dir.unwrap_or_default(), server.source());
        return std::io::stdin().read_line(&mut String::new()).map(drop);
    }
    let mut child = child()?.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let lines = BufReader::new(child.stdout.take().ok_or(std::io::ErrorKind::BrokenPipe)?).lines();
    let line = lines.map_while(Result::ok).find(|line| line.starts_with("server ")).unwrap_or_default();
    let mut fields = line.split(' ').skip(1).map(str::to_owned);
    let address = fields.next().unwrap_or_default();
    let dir = fields.next().unwrap_or_default();
    let on_host = fields.next().is_some_and(|source| source != "container");
    assert_eq!(std::fs::exists(&dir)?, on_host, "{line}");
    child.kill()?;
    child.wait()?;
    let refused = async || tokio::net::TcpStream::connect(&address).await.is_err();
    eventually("the server has stopped", Duration::from_secs(5), refused).await;
    let removed = async || std::fs::exists(&dir).is_ok_and(|exists| !exists);
    eventually("its directory is deleted", Duration::from_secs(5), removed).await;
    Ok(())
}

#[tokio::test]
async fn shared_server_isolates_tests_and_cleans_up() -> std::io::Result<()> {
    if is_child() {
        let one = Server::start().await;
        let two = Server::start().await;
        assert_eq!(one.address(), two.address());
        assert_ne!((one.prefix(), one.url()), (two.prefix(), two.url()));
        let dedicated = Server::dedicated().await;
        assert_ne!(dedicated.address(), one.address());
        dedicated.restart().await;
        let mut admin = one.admin().await;
        for prefix in [one.prefix(), two.prefix()] {
            admin.call(&["SET", &format!("{prefix}a"), "1"]).await;
            admin.call(&["SET", &format!("{{{prefix}a}}:queue"), "1"]).await;
        }
        assert_eq!(admin.call(&["ACL", "USERS"]).await.array().len(), 5);
        return Ok(());
    }
    let server = Server::dedicated().await;
    server.admin().await.call(&["SET", "other", "1"]).await;
    let output = child()?
        .env("LEASEHOLD_TEST_ADDRESS", server.admin_url())
        .env_remove("LEASEHOLD_TEST_SERVER")
        .output()?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stderr}{}", String::from_utf8_lossy(&output.stdout));
    assert!(stderr.contains(&format!("from address {}", server.address())), "{stderr}");
    assert_eq!(keys(&mut server.admin().await).await, ["other"]);
    let users = server.admin().await.call(&["ACL", "USERS"]).await.texts();
    assert_eq!(users, ["default", "lease", "testkit"]);
    Ok(())
}

#[tokio::test]
async fn require_all_fails_a_clock_test_that_would_be_skipped() -> std::io::Result<()> {
    if is_child() {
        assert!(Server::builder().with_clock().await.is_none());
        return Ok(());
    }
    let mut child = child()?;
    // Hides the C compiler.
    child.env("PATH", "/nonexistent");

    let skipped = child.env_remove("LEASEHOLD_REQUIRE_ALL").output()?;
    let stderr = String::from_utf8_lossy(&skipped.stderr);
    assert!(skipped.status.success() && stderr.contains("SKIPPED"), "{stderr}");

    let required = child.env("LEASEHOLD_REQUIRE_ALL", "1").output()?;
    let stderr = String::from_utf8_lossy(&required.stderr);
    assert!(!required.status.success() && stderr.contains("LEASEHOLD_REQUIRE_ALL"), "{stderr}");
    Ok(())
}

#[test]
fn each_reason_for_a_skip_is_printed_once_and_an_optional_one_never_fails() -> std::io::Result<()> {
    if is_child() {
        ["first", "second", "first"].into_iter().for_each(leasehold_testkit::skip_optional);
        return Ok(());
    }
    let output = child()?.env("LEASEHOLD_REQUIRE_ALL", "1").output()?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    let reasons: Vec<_> = stderr.lines().filter_map(|line| line.rsplit(": ").next()).collect();
    assert_eq!(reasons, ["first", "second"]);
    assert!(output.status.success());
    Ok(())
}
