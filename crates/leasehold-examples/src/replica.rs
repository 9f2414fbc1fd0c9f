//! Runs copies of the current program as child processes, which stand for the instances of a service.
//!
//! The parent sends commands to an instance's stdin, one per line. The instance writes two kinds of lines to stdout:
//! log lines, which start with a tab, and status lines such as `ready` and `done`, which the parent waits for.

use std::env;
use std::error::Error;
use std::process::Stdio;
use std::sync::LazyLock;
use std::time::Instant;

use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, ChildStdin, Command};
use tokio::sync::mpsc;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const NAME_VAR: &str = "LEASEHOLD_EXAMPLE_REPLICA";

/// When the first instance was started. Log timestamps count from this time.
static START: LazyLock<Instant> = LazyLock::new(Instant::now);

/// Returns the name of this process if it is an instance, or `None` in the parent.
#[must_use]
pub fn name() -> Option<String> {
    env::var(NAME_VAR).ok()
}

/// Sends a log line from an instance to the parent, which prints it.
pub fn log(message: &str) {
    println!("\t{message}");
}

/// Prints a log line in the parent, with a timestamp and the name of the process.
pub fn print(process: &str, message: &str) {
    println!("{:6.2} s  {process:<10}  {message}", START.elapsed().as_secs_f64());
}

/// Runs an instance's main loop: calls `handle` for each command until the parent closes stdin.
///
/// # Errors
/// If stdin cannot be read or `handle` fails.
pub async fn serve(mut handle: impl AsyncFnMut(&str) -> Result<()>) -> Result<()> {
    let mut commands = BufReader::new(tokio::io::stdin()).lines();
    println!("ready");
    while let Some(command) = commands.next_line().await? {
        handle(&command).await?;
        println!("done");
    }
    Ok(())
}

/// The parent's handle to an instance. Dropping it kills the process.
pub struct Replica {
    name: &'static str,
    process: Child,
    commands: ChildStdin,
    statuses: mpsc::UnboundedReceiver<String>,
}

impl Replica {
    /// Starts three instances with the environment variables `vars`, and waits until they are ready.
    ///
    /// # Errors
    /// If an instance cannot be started or exits early.
    pub async fn start_three(vars: &[(&str, &str)]) -> Result<[Self; 3]> {
        LazyLock::force(&START);
        let start = |name| Self::start(name, vars);
        let mut instances = [start("instance-1")?, start("instance-2")?, start("instance-3")?];
        for instance in &mut instances {
            instance.wait_for("ready").await?;
        }
        Ok(instances)
    }

    /// Starts one instance with the environment variables `vars`, and waits until it is ready.
    ///
    /// # Errors
    /// If the instance cannot be started or exits early.
    pub async fn start_one(name: &'static str, vars: &[(&str, &str)]) -> Result<Self> {
        LazyLock::force(&START);
        let mut instance = Self::start(name, vars)?;
        instance.wait_for("ready").await?;
        Ok(instance)
    }

    fn start(name: &'static str, vars: &[(&str, &str)]) -> Result<Self> {
        let mut process = Command::new(env::current_exe()?)
            .env(NAME_VAR, name)
            .envs(vars.iter().copied())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()?;
        let commands = process.stdin.take().ok_or("the instance has no stdin")?;
        let mut lines = BufReader::new(process.stdout.take().ok_or("the instance has no stdout")?).lines();
        let (status_tx, statuses) = mpsc::unbounded_channel();
        tokio::spawn(async move {
            while let Ok(Some(line)) = lines.next_line().await {
                match line.strip_prefix('\t') {
                    Some(message) => print(name, message),
                    None => drop(status_tx.send(line)),
                }
            }
        });
        Ok(Self { name, process, commands, statuses })
    }

    /// Returns the instance's name.
    #[must_use]
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// Sends a command without waiting for the instance to finish it.
    ///
    /// # Errors
    /// If the instance has exited.
    pub async fn send(&mut self, command: &str) -> Result<()> {
        Ok(self.commands.write_all(format!("{command}\n").as_bytes()).await?)
    }

    /// Waits for the instance's next status line.
    ///
    /// # Errors
    /// If that line is not `expected`, or the instance exits first.
    pub async fn wait_for(&mut self, expected: &str) -> Result<()> {
        match self.statuses.recv().await {
            Some(status) if status == expected => Ok(()),
            Some(status) => Err(format!("{} reported {status} instead of {expected}", self.name).into()),
            None => Err(format!("{} exited early", self.name).into()),
        }
    }

    /// Sends a signal, such as `STOP` or `CONT`, with the `kill` command.
    ///
    /// # Errors
    /// If the signal cannot be sent.
    pub async fn signal(&self, signal: &str) -> Result<()> {
        let pid = self.process.id().ok_or("the instance has exited")?.to_string();
        let status = Command::new("kill").args([&format!("-{signal}"), &pid]).status().await?;
        if status.success() { Ok(()) } else { Err(format!("kill -{signal} failed").into()) }
    }

    /// Kills the instance with `SIGKILL` and waits until it has exited.
    ///
    /// # Errors
    /// If the signal cannot be sent.
    pub async fn kill(&mut self) -> Result<()> {
        Ok(self.process.kill().await?)
    }

    /// Sends `SIGTERM`, and returns the instance's remaining status lines once it has exited.
    ///
    /// # Errors
    /// If the signal cannot be sent, or the exit status is not zero.
    pub async fn terminate(mut self) -> Result<Vec<String>> {
        self.signal("TERM").await?;
        let status = self.process.wait().await?;
        if !status.success() {
            return Err(format!("{} failed with {status}", self.name).into());
        }
        Ok(self.output().await)
    }

    /// Closes the instance's stdin, and returns its remaining status lines once it has exited.
    pub async fn output(mut self) -> Vec<String> {
        drop(self.commands);
        let mut lines = Vec::new();
        while let Some(line) = self.statuses.recv().await {
            lines.push(line);
        }
        lines
    }

    /// Closes the instance's stdin and waits until it has exited.
    ///
    /// # Errors
    /// If its exit status is not zero.
    pub async fn stop(mut self) -> Result<()> {
        drop(self.commands);
        let status = self.process.wait().await?;
        if status.success() { Ok(()) } else { Err(format!("{} failed with {status}", self.name).into()) }
    }
}
