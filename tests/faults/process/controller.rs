//! Starts and controls the `holder` and `shop` programs.

use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use leasehold_testkit::{Server, eventually, scale_timeout};
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};

/// Much longer than any step takes, but below the default lease of 30 s. Whatever happens within this time
/// was caused by a command, not by expiry.
pub(crate) const SOON: Duration = Duration::from_secs(15);

/// Returns the system-wide monotonic clock in microseconds. The child process reads the same clock.
pub(crate) fn now() -> u64 {
    let at = rustix::time::clock_gettime(rustix::time::ClockId::Monotonic);
    u64::try_from(at.tv_sec).unwrap() * 1_000_000 + u64::try_from(at.tv_nsec).unwrap() / 1_000
}

/// A running program that prints its replies line by line. It is killed on drop.
pub(crate) struct Process {
    child: Child,
    stdin: ChildStdin,
    lines: Lines<BufReader<ChildStdout>>,
}

/// The latest activity of a `holder` process, in the time of [`now`].
#[derive(Debug)]
pub(crate) struct Activity {
    /// The start of the last check that reported the lock as held.
    pub(crate) last_held: u64,
    /// The last time that the work passed to `Lock::run` was polled.
    pub(crate) last_poll: u64,
}

impl Process {
    pub(crate) fn spawn(command: &mut Command) -> Self {
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
        let stdin = child.stdin.take().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        Self { child, stdin, lines }
    }

    /// Starts the `holder` program, and waits until it has connected.
    pub(crate) async fn holder(server: &Server) -> Self {
        let mut holder =
            Self::spawn(Command::new(env!("CARGO_BIN_EXE_holder")).args([&server.url(), server.prefix()]));
        holder.expect_reply("ready").await;
        holder
    }

    pub(crate) async fn send(&mut self, command: &str) {
        self.stdin.write_all(format!("{command}\n").as_bytes()).await.unwrap();
    }

    /// Reads the next line, which must start with `keyword`, and returns the rest of it.
    pub(crate) async fn expect_reply(&mut self, keyword: &str) -> String {
        let line = tokio::time::timeout(scale_timeout(SOON * 2), self.lines.next_line()).await;
        let line = line.unwrap_or_else(|_| panic!("timed out waiting for {keyword:?}")).unwrap();
        let line = line.unwrap_or_else(|| panic!("the process exited before printing {keyword:?}"));
        match line.strip_prefix(keyword) {
            Some(rest) => rest.trim_start().to_owned(),
            None => panic!("expected {keyword:?}, got {line:?}"),
        }
    }

    /// Sends `command` and parses the number that follows `keyword` in the reply.
    pub(crate) async fn request_number(&mut self, command: &str, keyword: &str) -> u64 {
        self.send(command).await;
        self.expect_reply(keyword).await.parse().unwrap()
    }

    pub(crate) async fn activity(&mut self) -> Activity {
        self.send("activity").await;
        let text = self.expect_reply("activity").await;
        let (last_held, last_poll) = text.split_once(' ').unwrap();
        Activity { last_held: last_held.parse().unwrap(), last_poll: last_poll.parse().unwrap() }
    }

    fn pid(&self) -> Pid {
        Pid::from_raw(i32::try_from(self.child.id().unwrap()).unwrap()).unwrap()
    }

    /// Sends SIGSTOP and waits until all threads are suspended.
    pub(crate) async fn suspend(&self) {
        kill_process(self.pid(), Signal::STOP).unwrap();
        let tasks = format!("/proc/{}/task", self.child.id().unwrap());
        eventually("the process is suspended", SOON, async || {
            std::fs::read_dir(&tasks).unwrap().all(|task| {
                let stat = std::fs::read_to_string(task.unwrap().path().join("stat")).unwrap();
                stat.rsplit_once(") ").is_some_and(|(_, rest)| rest.starts_with('T'))
            })
        })
        .await;
    }

    /// Sends SIGCONT.
    pub(crate) fn resume(&self) {
        kill_process(self.pid(), Signal::CONT).unwrap();
    }

    /// Sends SIGTERM.
    pub(crate) fn terminate(&self) {
        kill_process(self.pid(), Signal::TERM).unwrap();
    }

    /// Sends SIGKILL.
    pub(crate) async fn kill(&mut self) {
        self.child.kill().await.unwrap();
    }

    pub(crate) async fn wait_for_exit(&mut self) -> ExitStatus {
        tokio::time::timeout(scale_timeout(SOON), self.child.wait())
            .await
            .expect("the process did not exit")
            .unwrap()
    }
}
