//! Tests that a failed download reports its cause and names its log.
//!
//! Each test runs a real package manager, whose proxy and repository are both a listener that refuses all requests.

use std::fs;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Command;

use leasehold_testkit::{Server, skip_optional};

/// Is set in the child process, to the file in which the child stores its error.
const ERROR_FILE_VAR: &str = "LEASEHOLD_TESTKIT_ERROR_FILE";

/// Starts an HTTP proxy that answers every request with status 403.
fn start_refusing_proxy() -> io::Result<SocketAddr> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            // Closing a socket with unread data would reset the connection before the client reads the status.
            let _ = BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty);
            let _ =
                stream.write_all(b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
        }
    });
    Ok(address)
}

/// Returns a command that runs the current test as a child, with `dir` as its home and `proxy` as its only network.
fn child_behind(proxy: SocketAddr, dir: &Path) -> io::Result<Command> {
    // Downloads are cached in the target directory that contains the program, so the child gets an empty one.
    let program = dir.join("target/test");
    fs::create_dir_all(dir.join("target"))?;
    fs::hard_link(std::env::current_exe()?, &program)?;

    let repository = format!("https://{proxy}");
    let apt = dir.join("apt");
    fs::create_dir_all(apt.join("apt.conf.d"))?;
    fs::create_dir_all(apt.join("preferences.d"))?;
    fs::write(apt.join("sources.list"), format!("deb {repository} stable main\n"))?;
    fs::write(apt.join("apt.conf"), format!("Dir::Etc \"{}\";\nAcquire::Retries 0;\n", apt.display()))?;
    fs::write(dir.join(".condarc"), format!("mirrored_channels:\n  conda-forge: [\"{repository}\"]\n"))?;

    let mut child = Command::new(program);
    child.args(["--exact", std::thread::current().name().unwrap(), "--nocapture"]);
    child.env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default()).env("HOME", dir);
    child.env("https_proxy", format!("http://{proxy}"));
    child.env("APT_CONFIG", apt.join("apt.conf"));
    child.env("PIP_INDEX_URL", &repository).env("PIP_CONFIG_FILE", "/dev/null").env("PIP_RETRIES", "1");
    Ok(child)
}

/// Checks the error of `source`. The test is skipped if `package_manager` does not run.
async fn check_refused_download(source: &'static str, package_manager: &[&str]) -> io::Result<()> {
    if let Some(error_file) = std::env::var_os(ERROR_FILE_VAR) {
        let error = Server::builder().source(source).try_start().await.err().unwrap();
        return fs::write(error_file, error.to_string());
    }
    let version = Command::new(package_manager[0]).args(&package_manager[1..]).arg("--version").output();
    if !version.is_ok_and(|output| output.status.success()) {
        skip_optional(&format!("`{}` is not installed", package_manager.join(" ")));
        return Ok(());
    }

    let dir = PathBuf::from(format!("{}/{source}-{}", env!("CARGO_TARGET_TMPDIR"), std::process::id()));
    let error_file = dir.join("error");
    let output = child_behind(start_refusing_proxy()?, &dir)?.env(ERROR_FILE_VAR, &error_file).output()?;
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let error = fs::read_to_string(error_file)?;
    let log = error.split_once("the full log is in ").map(|(_, path)| fs::read_to_string(path));
    fs::remove_dir_all(dir)?;

    assert!(has_refusal(&error), "the error lacks the cause: {error}");
    let log = log.unwrap_or_else(|| panic!("the error names no log: {error}"))?;
    assert!(has_refusal(&log), "the log lacks the cause: {log}");
    Ok(())
}

/// Looks for the status as a word, because a port or a path may contain the same digits.
fn has_refusal(text: &str) -> bool {
    text.split_whitespace().any(|word| word == "403")
}

#[tokio::test]
async fn a_refused_conda_download_reports_its_cause_and_its_log() -> io::Result<()> {
    check_refused_download("conda", &["micromamba"]).await
}

#[tokio::test]
async fn a_refused_debian_download_reports_its_cause_and_its_log() -> io::Result<()> {
    check_refused_download("debian", &["apt-get"]).await
}

#[tokio::test]
async fn a_refused_wheel_download_reports_its_cause_and_its_log() -> io::Result<()> {
    check_refused_download("wheel", &["python3", "-m", "pip"]).await
}
