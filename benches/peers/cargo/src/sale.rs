//! The `sale` command, in which calls arrive at a fixed rate whether or not the earlier ones have ended.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU32, AtomicU64};
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::clock::now;
use super::peer::{Failure, LEASE, Peer};
use super::rush::Wait;
use super::timer::Timer;

const CLIENTS: usize = 4;
/// The calls that are due start together at this interval.
const TICK: Duration = Duration::from_millis(1);
/// A lock serves normally if every client gets it within this time.
const NORMAL_WAIT: Duration = Duration::from_millis(100);

/// The arguments of the command.
pub(crate) struct Sale {
    /// The calls ask for these locks in turn. Only the holds of the first are counted.
    pub(crate) locks: Vec<String>,
    /// How many holds the first lock admits at a time.
    pub(crate) room: u32,
    /// Each client holds an unrelated lock throughout. Its name is the client's number followed by this.
    pub(crate) job: String,
    /// The calls per second, of all clients together.
    pub(crate) rate: u32,
    pub(crate) hold: Duration,
    pub(crate) wait: Wait,
    pub(crate) limit: Duration,
    /// When the count of holds begins.
    pub(crate) from: u64,
    /// When the arrivals and the count of holds end.
    pub(crate) until: u64,
    /// How long the lock may take to recover after `until`.
    pub(crate) patience: Duration,
}

/// The reply to the command.
pub(crate) struct Sales {
    pub(crate) holds: u32,
    /// The calls that failed other than as busy, or that never ended.
    pub(crate) errors: u32,
    pub(crate) lost_jobs: u32,
    pub(crate) longest_call: Duration,
    /// The time from `until` until the lock served normally. It is [`Sale::patience`] if the lock did not.
    pub(crate) recovery: Duration,
}

/// The state that the calls share. The reply is read from it, so it does not depend on calls that never end.
struct Shop<P> {
    sale: Sale,
    clients: Vec<P>,
    unfinished: AtomicU32,
    holds: AtomicU32,
    errors: AtomicU32,
    /// In nanoseconds.
    longest_call: AtomicU64,
}

impl Sale {
    /// Connects the clients and runs the sale. Calls that do not end in time are left running.
    pub(crate) async fn run<P: Peer>(self, url: &str) -> Result<Sales, Failure> {
        let mut clients = Vec::new();
        let mut jobs = Vec::new();
        for index in 0..CLIENTS {
            let client = P::connect(url, LEASE).await?;
            jobs.push(P::acquire(&client.lock(&format!("{index}{}", self.job))?).await?);
            clients.push(client);
        }
        let (until, patience) = (self.until, self.patience);
        let (unfinished, holds, errors, longest_call) = Default::default();
        let shop = Arc::new(Shop { sale: self, clients, unfinished, holds, errors, longest_call });

        shop.start_calls().await;
        let since_end = || Duration::from_nanos(now() - until);
        let recovered = timeout(patience.saturating_sub(since_end()), shop.until_normal()).await;
        let recovery = if recovered.is_ok() { since_end().min(patience) } else { patience };

        let mut lost_jobs = 0;
        for job in &jobs {
            lost_jobs += u32::from(timeout(Duration::ZERO, P::lost(job)).await.is_ok());
        }
        let unfinished = shop.unfinished.load(Relaxed);
        let longest_call = Duration::from_nanos(shop.longest_call.load(Relaxed));
        Ok(Sales {
            holds: shop.holds.load(Relaxed),
            errors: shop.errors.load(Relaxed) + unfinished,
            lost_jobs,
            longest_call: if unfinished > 0 { longest_call.max(since_end()) } else { longest_call },
            recovery,
        })
    }
}

impl<P: Peer> Shop<P> {
    /// Starts each call in a task of its own when it is due, until the end of the sale.
    async fn start_calls(self: &Arc<Self>) {
        let interval = 1_000_000_000 / u64::from(self.sale.rate);
        let arrivals = std::iter::successors(Some(now()), |due| Some(due + interval));
        for (index, due) in arrivals.enumerate() {
            while now() < due {
                sleep(TICK).await;
            }
            if due >= self.sale.until {
                return;
            }
            self.unfinished.fetch_add(1, Relaxed);
            let shop = Arc::clone(self);
            tokio::spawn(async move {
                if let Err(failure) = shop.call(index, due).await {
                    let errors = shop.errors.fetch_add(1, Relaxed) + 1;
                    // A sample keeps the log short.
                    if errors.is_power_of_two() {
                        eprintln!("error {errors}: {failure}");
                    }
                }
                shop.unfinished.fetch_sub(1, Relaxed);
            });
        }
    }

    /// Acquires, holds and releases a lock. A refusal is not an error.
    async fn call(&self, index: usize, due: u64) -> Result<(), Failure> {
        let Sale { ref locks, hold, wait, limit, from, until, .. } = self.sale;
        let name = &locks[index / CLIENTS % locks.len()];
        let lock = self.clients[index % CLIENTS].lock(name)?;
        let acquired = match wait {
            Wait::Unlimited => P::acquire(&lock).await.map(Some),
            Wait::Limited => P::acquire_limited(&lock, limit).await,
            Wait::Dropped => timeout(limit, P::acquire(&lock)).await.ok().transpose(),
        };
        let answered = now();
        self.longest_call.fetch_max(answered - due, Relaxed);
        let guard = match acquired {
            Ok(Some(guard)) => guard,
            Err(failure) if !P::is_queue_full(&failure) => return Err(failure),
            _ => return Ok(()),
        };
        if *name == locks[0] && (from..until).contains(&answered) {
            self.holds.fetch_add(1, Relaxed);
        }
        Timer::new()?.sleep(hold).await?;
        P::release(guard).await
    }

    /// Waits until all calls have ended and the lock serves every client normally.
    async fn until_normal(&self) {
        while self.unfinished.load(Relaxed) > 0 || !self.is_normal().await.unwrap_or(false) {
            sleep(TICK * 10).await;
        }
    }

    /// Lets each client take all the room, because a semaphore with blocked permits still serves single calls.
    async fn is_normal(&self) -> Result<bool, Failure> {
        for client in &self.clients {
            let lock = client.lock(&self.sale.locks[0])?;
            let started = now();
            let mut guards = Vec::new();
            for _ in 0..self.sale.room {
                guards.push(P::acquire_limited(&lock, NORMAL_WAIT).await?.ok_or("busy")?);
            }
            for guard in guards {
                P::release(guard).await?;
            }
            if Duration::from_nanos(now() - started) > NORMAL_WAIT {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

fn micros(word: &str) -> Result<Duration, Failure> {
    Ok(Duration::from_micros(word.parse()?))
}

impl Sale {
    pub(crate) fn parse(words: &[&str]) -> Result<Self, Failure> {
        let [locks, room, job, rate, hold, wait, limit, from, until, patience] = *words else {
            return Err("`sale` takes ten arguments".into());
        };
        Ok(Self {
            locks: locks.split(',').map(str::to_owned).collect(),
            room: room.parse()?,
            job: job.to_owned(),
            rate: rate.parse()?,
            hold: micros(hold)?,
            wait: wait.parse()?,
            limit: micros(limit)?,
            from: from.parse()?,
            until: until.parse()?,
            patience: micros(patience)?,
        })
    }
}

impl fmt::Display for Sales {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { holds, errors, lost_jobs, longest_call, recovery } = self;
        write!(f, "{holds} {errors} {lost_jobs} {} {}", longest_call.as_micros(), recovery.as_micros())
    }
}
