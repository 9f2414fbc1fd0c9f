//! Helpers for running the command and inspecting its processes.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use leasehold::{Client, Lock};
use leasehold_testkit::{Server, eventually, scale_timeout};
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};

/// Much longer than any expected wait, but shorter than the lease that [`leasehold`] sets. A lock that
/// becomes free within this time was released and did not expire.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the command, configured for `server`.
pub(crate) fn leasehold(server: &Server, arguments: &[&str]) -> Command {
    let mut command = unconfigured(arguments);
    command.env("REDIS_URL", server.url()).env("LEASEHOLD_PREFIX", server.prefix());
    command.env("LEASEHOLD_TTL", "10m").env("LEASEHOLD_KILL_AFTER", "1s");
    command
}

/// Returns the command without any configuration. It runs in a new session, so it has no terminal wherever
/// the tests run. `env` and `setsid` both exec, so the child's PID is the command's.
pub(crate) fn unconfigured(arguments: &[&str]) -> Command {
    let mut command = Command::new("env");
    // Reset signals that the test runner ignores, for example under `nohup`.
    command.args(["--default-signal", "setsid", env!("CARGO_BIN_EXE_leasehold")]).args(arguments);
    for (name, _) in
        std::env::vars().filter(|(name, _)| name.starts_with("LEASEHOLD_") || name == "REDIS_URL")
    {
        command.env_remove(name);
    }
    // Ignore the developer's configuration file.
    command.env("XDG_CONFIG_HOME", "/nonexistent");
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    command
}

/// The exit code, standard output and standard error of a finished command.
#[derive(Debug)]
pub(crate) struct Output {
    pub(crate) code: Option<i32>,
    pub(crate) out: String,
    pub(crate) err: String,
}

impl From<std::process::Output> for Output {
    fn from(output: std::process::Output) -> Self {
        Self {
            code: output.status.code(),
            out: String::from_utf8(output.stdout).unwrap(),
            err: String::from_utf8(output.stderr).unwrap(),
        }
    }
}

/// Runs the command to completion.
pub(crate) async fn execute(command: &mut Command) -> Output {
    let output = tokio::time::timeout(scale_timeout(TIMEOUT), command.output()).await;
    output.unwrap_or_else(|_| panic!("the command did not exit: {command:?}")).unwrap().into()
}

/// Waits for a spawned command to exit.
pub(crate) async fn wait_for_exit(child: Child) -> Output {
    let output = tokio::time::timeout(scale_timeout(TIMEOUT), child.wait_with_output()).await;
    output.expect("the command did not exit").unwrap().into()
}

pub(crate) fn pid(child: &Child) -> Pid {
    Pid::from_raw(i32::try_from(child.id().unwrap()).unwrap()).unwrap()
}

pub(crate) fn send(to: Pid, signal: Signal) {
    kill_process(to, signal).unwrap();
}

/// Connects a library client with the same server and prefix as the command.
pub(crate) async fn client(server: &Server) -> Client {
    Client::builder(&server.url()).prefix(server.prefix()).connect().await.unwrap()
}

/// Waits until the lock is held, and returns the owner ID.
pub(crate) async fn wait_for_owner(lock: &Lock) -> String {
    let mut owner = None;
    eventually("the lock is held", TIMEOUT, async || {
        owner = lock.inspect().await.unwrap().held().map(|hold| hold.holder().owner().to_owned());
        owner.is_some()
    })
    .await;
    owner.unwrap()
}

/// Returns the PIDs of the job that runs under `owner`, identified by their environment. Zombies have no
/// environment and are not included.
pub(crate) fn job_processes(owner: &str) -> Vec<i32> {
    let mark = format!("LOCK_HOLDER={owner}");
    let has_mark = |pid: &i32| {
        let environment = std::fs::read(format!("/proc/{pid}/environ")).unwrap_or_default();
        environment.split(|byte| *byte == 0).any(|entry| entry == mark.as_bytes())
    };
    let processes = std::fs::read_dir("/proc").unwrap();
    let pids = processes.filter_map(|entry| entry.unwrap().file_name().to_str()?.parse().ok());
    pids.filter(has_mark).collect()
}

/// Waits until the job has exactly `count` processes.
pub(crate) async fn wait_for_processes(owner: &str, count: usize) {
    eventually("the job runs", TIMEOUT, async || job_processes(owner).len() == count).await;
}

/// Returns the children of a process.
pub(crate) fn children(of: Pid) -> Vec<Pid> {
    let of = of.as_raw_nonzero();
    let list = std::fs::read_to_string(format!("/proc/{of}/task/{of}/children")).unwrap();
    list.split_whitespace().filter_map(|pid| Pid::from_raw(pid.parse().unwrap())).collect()
}

/// Creates an empty directory for a test's files.
pub(crate) fn temp_dir(name: &str) -> PathBuf {
    let dir = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = std::fs::remove_dir_all(&dir);
    std::fs::create_dir_all(&dir).unwrap();
    dir
}

/// Returns a shell command that runs until `file` exists.
pub(crate) fn job_until_exists(file: &Path) -> String {
    format!("until [ -e {} ]; do sleep 0.1; done", file.display())
}

/// A job that is hard to terminate: all its processes ignore signals, and two run in a separate session.
pub(crate) const STUBBORN_JOB: &str =
    r#"trap "" TERM HUP INT; setsid sh -c "sleep 600 & wait" & sleep 600 & wait"#;

pub(crate) const STUBBORN_JOB_PROCESSES: usize = 4;
