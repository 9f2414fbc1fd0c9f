//! Controls a driver process. Every command has a timeout, after which the driver is killed.

use std::env;
use std::fs::{self, File};
use std::process::Stdio;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::time::timeout;

use super::clock::now;
use super::libraries::{BASELINE_VARIABLE, Peer};
use super::peer::Failure;
use super::rush::{Rush, Tally};
use super::sale::{Sale, Sales};

/// The time allowed beyond a command's own duration. It is twice the longest lease that a waiter may wait
/// for.
const TIMEOUT: Duration = Duration::from_secs(60);

/// One hold. Times are nanoseconds of `CLOCK_MONOTONIC`, which all processes share.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Turn {
    pub(crate) requested: u64,
    pub(crate) acquired: u64,
    /// Just before the release was sent.
    pub(crate) releasing: u64,
}

/// A process that runs one client of a library. It is killed when this is dropped.
///
/// The methods are not cancel safe: the reply to a dropped command would be read as the reply to the next
/// one.
pub(crate) struct Driver {
    name: &'static str,
    version: String,
    process: Child,
    commands: ChildStdin,
    replies: Lines<BufReader<ChildStdout>>,
}

impl Peer {
    /// Starts a driver, connects it to `url` and warms it up. Call
    /// [`prepare`](Self::prepare) first.
    pub(crate) async fn start(&self, url: &str) -> Result<Driver, Failure> {
        let mut driver = self.connect(url).await?;
        driver.pairs("warming", 16, self.language.warm_up_pairs).await?;
        Ok(driver)
    }

    /// Like [`start`](Self::start) without the warm-up, for a driver whose speed is not measured.
    pub(crate) async fn connect(&self, url: &str) -> Result<Driver, Failure> {
        let dir = self.language.build_dir();
        let driver = self.language.driver.replace("PEER", self.name);
        let log = File::create(dir.join(format!("{}.log", self.name)))?;
        let mut arguments = driver.split(' ');
        let program = match arguments.next().ok_or("no driver")? {
            "SELF" => env::current_exe()?,
            "BASELINE" => fs::canonicalize(env::var(BASELINE_VARIABLE)?)
                .map_err(|error| format!("cannot find the program in {BASELINE_VARIABLE}: {error}"))?,
            relative if relative.contains('/') => dir.join(relative),
            program => program.into(),
        };
        let mut process = Command::new(program)
            .args(arguments)
            .args([self.name, url])
            .current_dir(dir)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(log)
            .kill_on_drop(true)
            .spawn()?;
        let commands = process.stdin.take().ok_or("no input")?;
        let replies = BufReader::new(process.stdout.take().ok_or("no output")?).lines();
        let mut driver = Driver { name: self.name, version: String::new(), process, commands, replies };
        let ready = driver.expect_reply("ready", TIMEOUT).await?;
        let version = ready.split(' ').next_back().unwrap_or_default();
        version.trim_start_matches('v').clone_into(&mut driver.version);
        Ok(driver)
    }
}

impl Driver {
    /// Returns the library's version.
    pub(crate) fn version(&self) -> &str {
        &self.version
    }

    /// Returns the ID of the process.
    pub(crate) fn process_id(&self) -> Result<u32, Failure> {
        Ok(self.process.id().ok_or_else(|| format!("{} has exited", self.name))?)
    }

    /// Times `count` acquire and release pairs, shared among `tasks` tasks that each have their own lock.
    pub(crate) async fn pairs(&mut self, lock: &str, tasks: u32, count: u32) -> Result<Duration, Failure> {
        self.send(&format!("pairs {lock} {tasks} {count}")).await?;
        Ok(Duration::from_nanos(self.expect_reply("pairs", TIMEOUT).await?.parse()?))
    }

    /// Like [`pairs`](Self::pairs), but all tasks use one lock.
    pub(crate) async fn shared_pairs(
        &mut self,
        lock: &str,
        tasks: u32,
        count: u32,
    ) -> Result<Duration, Failure> {
        self.send(&format!("shared {lock} {tasks} {count}")).await?;
        Ok(Duration::from_nanos(self.expect_reply("pairs", TIMEOUT).await?.parse()?))
    }

    /// Makes `tasks` tasks take turns holding one lock until the time `until`. Each task's last turn may begin later.
    pub(crate) async fn turns(
        &mut self,
        lock: &str,
        tasks: u32,
        hold: Duration,
        until: u64,
    ) -> Result<Vec<Turn>, Failure> {
        self.send(&format!("turns {lock} {tasks} {} {until}", hold.as_micros())).await?;
        let limit = Duration::from_nanos(until.saturating_sub(now())) + hold + TIMEOUT;
        let mut turns = Vec::new();
        loop {
            let line = self.line(limit).await?;
            if line == "done" {
                return Ok(turns);
            }
            let times = self.strip_keyword(&line, "turn")?.split(' ').map(str::parse);
            let [requested, acquired, releasing] = times.collect::<Result<Vec<u64>, _>>()?[..] else {
                return Err(format!("{}: {line}", self.name).into());
            };
            turns.push(Turn { requested, acquired, releasing });
        }
    }

    /// Makes tasks call for one lock again and again, and counts how the calls end.
    pub(crate) async fn rush(&mut self, lock: &str, rush: Rush) -> Result<Tally, Failure> {
        let Rush { tasks, hold, limit, from, until } = rush;
        let hold = hold.as_micros();
        let limit = limit.as_micros();
        self.send(&format!("rush {lock} {tasks} {hold} {limit} {from} {until}")).await?;
        let reply =
            self.expect_reply("rush", Duration::from_nanos(until.saturating_sub(now())) + TIMEOUT).await?;
        let [holds, busy, errors] = reply.split(' ').map(str::parse).collect::<Result<Vec<u32>, _>>()?[..]
        else {
            return Err(format!("{}: rush {reply}", self.name).into());
        };
        Ok(Tally { holds, busy, errors })
    }

    /// Makes calls arrive at a fixed rate. Some may outlast the command, so do not use the driver afterwards.
    pub(crate) async fn sale(&mut self, sale: &Sale) -> Result<Sales, Failure> {
        let Sale { locks, room, job, clients, rate, wait, from, until, .. } = sale;
        let locks = locks.join(",");
        let (names, max_calls) = (sale.names.unwrap_or(0), sale.max_calls.unwrap_or(0));
        let [hold, limit, timeout, patience] =
            [sale.hold, sale.limit, sale.timeout.unwrap_or_default(), sale.patience]
                .map(|time| time.as_micros());
        self.send(&format!(
            "sale {locks} {names} {room} {job} {clients} {rate} {max_calls} {hold} {wait:?} {limit} {timeout} \
             {from} {until} {patience}"
        ))
        .await?;
        let duration = Duration::from_nanos(until.saturating_sub(now())) + sale.patience;
        let reply = self.expect_reply("sale", duration + TIMEOUT).await?;
        let [holds, errors, lost_jobs, longest_call, recovery] = reply.split(' ').collect::<Vec<_>>()[..]
        else {
            return Err(format!("{}: sale {reply}", self.name).into());
        };
        Ok(Sales {
            holds: holds.split(',').map(str::parse).collect::<Result<_, _>>()?,
            errors: errors.parse()?,
            lost_jobs: lost_jobs.parse()?,
            longest_call: Duration::from_micros(longest_call.parse()?),
            recovery: Duration::from_micros(recovery.parse()?),
        })
    }

    /// Acquires and keeps a lock, which the library renews if it can. Returns the time of acquisition.
    pub(crate) async fn hold(&mut self, lock: &str, lease: Duration) -> Result<u64, Failure> {
        self.send(&format!("hold {lock} {}", lease.as_millis())).await?;
        Ok(self.expect_reply("held", TIMEOUT).await?.parse()?)
    }

    /// Returns when the library reported the lock as lost, or `None` if it does not do so `within` that time.
    pub(crate) async fn lost(&mut self, within: Duration) -> Result<Option<u64>, Failure> {
        let Ok(line) = timeout(within, self.replies.next_line()).await else { return Ok(None) };
        let line = line?.ok_or_else(|| format!("{} has exited", self.name))?;
        Ok(Some(self.strip_keyword(&line, "lost")?.parse()?))
    }

    /// Releases the held lock, and returns the time of completion.
    ///
    /// # Errors
    ///
    /// Some libraries fail if the lock was lost.
    pub(crate) async fn release(&mut self) -> Result<u64, Failure> {
        self.send("release").await?;
        let mut line = self.line(TIMEOUT).await?;
        if line.starts_with("lost ") {
            // Skip a loss report that arrived after `lost` timed out.
            line = self.line(TIMEOUT).await?;
        }
        Ok(self.strip_keyword(&line, "released")?.parse()?)
    }

    /// Kills the process to simulate a crash, and returns the time.
    pub(crate) async fn kill(mut self) -> Result<u64, Failure> {
        let killed = now();
        self.process.kill().await?;
        Ok(killed)
    }

    async fn send(&mut self, command: &str) -> Result<(), Failure> {
        Ok(self.commands.write_all(format!("{command}\n").as_bytes()).await?)
    }

    /// Reads a line that starts with `keyword`, and returns the rest.
    async fn expect_reply(&mut self, keyword: &str, within: Duration) -> Result<String, Failure> {
        let line = self.line(within).await?;
        Ok(self.strip_keyword(&line, keyword)?.to_owned())
    }

    async fn line(&mut self, within: Duration) -> Result<String, Failure> {
        let Ok(line) = timeout(within, self.replies.next_line()).await else {
            self.process.kill().await?;
            return Err(format!("{} did not reply within {} s", self.name, within.as_secs()).into());
        };
        Ok(line?.ok_or_else(|| format!("{} has exited", self.name))?)
    }

    fn strip_keyword<'l>(&self, line: &'l str, keyword: &str) -> Result<&'l str, Failure> {
        let rest = line.strip_prefix(keyword).and_then(|rest| rest.strip_prefix(' '));
        rest.ok_or_else(|| format!("{}: {line}", self.name).into())
    }
}
