//! Helpers for running the command and inspecting its processes.

use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use leasehold::{Client, Lock};
use leasehold_testkit::{ACL_RULE, Builder, Relay, Server, eventually, scale_timeout};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

/// Much longer than any expected wait, but shorter than the lease that [`leasehold`] sets. A lock that
/// becomes free within this time was released and did not expire.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the command, configured for `server`. Its timeout outlasts the delays of a busy machine.
pub(crate) fn leasehold(server: &Server, arguments: &[&str]) -> Command {
    let mut command = leasehold_at(&server.url(), server.prefix(), arguments);
    command.env("LEASEHOLD_TIMEOUT", "10s");
    command
}

/// Makes `command` connect through `relay`, with the default timeouts, so that it notices an outage soon.
pub(crate) fn through<'a>(relay: &Relay, command: &'a mut Command) -> &'a mut Command {
    command.env("REDIS_URL", relay.url()).env_remove("LEASEHOLD_TIMEOUT")
}

/// Returns the command, configured with `url` and `prefix`.
pub(crate) fn leasehold_at(url: &str, prefix: &str, arguments: &[&str]) -> Command {
    let mut command = unconfigured(arguments);
    command.env("REDIS_URL", url).env("LEASEHOLD_PREFIX", prefix);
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

impl Output {
    /// Parses standard output as lines of JSON.
    pub(crate) fn json_lines(&self) -> Vec<Value> {
        self.out.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// Returns the lock names in the output of `list --json`.
    pub(crate) fn names(&self) -> Vec<String> {
        self.json_lines().iter().map(|row| row["name"].as_str().unwrap().to_owned()).collect()
    }

    /// Returns the finding `what` in the output of `doctor --json` as "grade: found".
    pub(crate) fn finding(&self, what: &str, shard: Option<&Server>) -> String {
        let is_wanted =
            |line: &Value| line["what"] == what && line["shard"].as_str() == shard.map(Server::address);
        let line = self.json_lines().into_iter().find(is_wanted);
        let line = line.unwrap_or_else(|| panic!("no finding {what} for {shard:?}: {self:?}"));
        format!("{}: {}", line["grade"].as_str().unwrap(), line["found"].as_str().unwrap())
    }
}

/// Returns a builder for servers whose user has the documented permissions for `list` and `doctor`.
pub(crate) fn inspectable() -> Builder {
    Server::builder().acl(&format!("{ACL_RULE} +scan +config|get +cluster|nodes"))
}

/// A running `watch` command.
pub(crate) struct Watch {
    lines: Lines<BufReader<ChildStdout>>,
    _child: Child,
}

impl Watch {
    pub(crate) fn start(url: &str, prefix: &str) -> Self {
        Self::with_args(url, prefix, &["*", "--every", "50ms"])
    }

    pub(crate) fn with_args(url: &str, prefix: &str, args: &[&str]) -> Self {
        let mut child = leasehold_at(url, prefix, &[&["watch"], args].concat()).spawn().unwrap();
        Self { lines: BufReader::new(child.stdout.take().unwrap()).lines(), _child: child }
    }

    /// Returns the next change as "event name".
    pub(crate) async fn next(&mut self) -> String {
        let line = tokio::time::timeout(scale_timeout(TIMEOUT), self.lines.next_line()).await;
        let line = line.expect("watch prints no change").unwrap().expect("watch has exited");
        let change: Value = serde_json::from_str(&line).unwrap();
        format!("{} {}", change["event"].as_str().unwrap(), change["name"].as_str().unwrap())
    }
}

/// Waits until `server` has extended the lease of `key`.
pub(crate) async fn wait_for_renewal(server: &Server, key: &str) {
    let mut admin = server.admin().await;
    let mut previous = i64::MAX;
    eventually("the lock is renewed", TIMEOUT, async || {
        let remaining = admin.call(&["PTTL", key]).await.int();
        assert!(remaining > 0, "{key} has expired");
        remaining > std::mem::replace(&mut previous, remaining)
    })
    .await;
}

/// Runs the command to completion.
pub(crate) async fn execute(command: &mut Command) -> Output {
    let output = tokio::time::timeout(scale_timeout(TIMEOUT), command.output()).await;
    output.unwrap_or_else(|_| panic!("the command did not exit: {command:?}")).unwrap().into()
}

/// Runs a command whose `--wait` ends. It exits with 69 if the server's last reply is half a second late, so it gets three
/// tries.
pub(crate) async fn execute_with_short_wait(command: &mut Command) -> Output {
    for _ in 0..2 {
        let output = execute(command).await;
        if output.code != Some(69) {
            return output;
        }
    }
    execute(command).await
}

/// Closes the standard input of a spawned command, and waits for it to exit.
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
    let builder = Client::builder(&server.url()).prefix(server.prefix());
    builder.command_timeout(Duration::from_secs(10)).connect().await.unwrap()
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

/// Whether a signal has suspended the process.
pub(crate) fn is_stopped(process: Pid) -> bool {
    std::fs::read_to_string(format!("/proc/{}/stat", process.as_raw_nonzero())).unwrap().contains(") T ")
}

/// Creates an empty directory for a test's files.
pub(crate) fn temp_dir(name: &str) -> PathBuf {
    let dir = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = std::fs::remove_dir_all(&dir);
    std::fs::create_dir_all(&dir).unwrap();
    dir
}

/// A job that is hard to terminate: all its processes ignore signals, and two run in a separate session.
pub(crate) const STUBBORN_JOB: &str =
    r#"trap "" TERM HUP INT; setsid sh -c "sleep 600 & wait" & sleep 600 & wait"#;

pub(crate) const STUBBORN_JOB_PROCESSES: usize = 4;

/// Adds [`STUBBORN_JOB`] to a `run` command, and returns the command and its owner ID once the whole job runs.
pub(crate) async fn start_stubborn_job(command: &mut Command) -> (Child, String) {
    let mut run = command.args(["-c", &format!("echo $LOCK_HOLDER; {STUBBORN_JOB}")]).spawn().unwrap();
    let owner = read_until(&mut run.stdout, "\n").await.trim().to_owned();
    wait_for_processes(&owner, STUBBORN_JOB_PROCESSES).await;
    (run, owner)
}

/// Returns `program` with the environment of [`leasehold`], and with the command's path in `$LEASEHOLD`.
pub(crate) fn wrapper(server: &Server, program: &[&str]) -> Command {
    let mut command = Command::new("env");
    command.arg("--default-signal").args(program).env("LEASEHOLD", env!("CARGO_BIN_EXE_leasehold"));
    for (name, value) in leasehold(server, &[]).as_std().get_envs() {
        match value {
            Some(value) => command.env(name, value),
            None => command.env_remove(name),
        };
    }
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    command
}

/// Reads `stream` until it has produced `text`, and returns what was read.
pub(crate) async fn read_until(stream: &mut Option<impl tokio::io::AsyncRead + Unpin>, text: &str) -> String {
    let stream = stream.as_mut().unwrap();
    let mut read = Vec::new();
    let reading = async {
        while !read.ends_with(text.as_bytes()) {
            read.push(tokio::io::AsyncReadExt::read_u8(stream).await.ok()?);
        }
        Some(())
    };
    let found = tokio::time::timeout(scale_timeout(TIMEOUT), reading).await;
    let read = String::from_utf8_lossy(&read).into_owned();
    assert_eq!(found, Ok(Some(())), "expected {text:?} after {read:?}");
    read
}
