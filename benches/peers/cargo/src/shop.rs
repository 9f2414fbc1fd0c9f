//! Runs a sale, in which calls arrive at a fixed rate whether or not the earlier ones have ended.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU32, AtomicU64};
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::clock::now;
use super::peer::{Failure, LEASE, Peer};
use super::sale::{Sale, Sales, Wait};
use super::timer::Timer;

/// In nanoseconds.
const SECOND: u64 = 1_000_000_000;
/// The calls that are due start together at this interval.
const TICK: Duration = Duration::from_millis(1);
/// A lock serves normally if every client gets it within this time.
const NORMAL_WAIT: Duration = Duration::from_millis(100);

/// The state that the calls share. The reply is read from it, so it does not depend on calls that never end.
struct Shop<P> {
    sale: Sale,
    clients: Vec<P>,
    unfinished: AtomicU32,
    /// One count for each second.
    holds: Vec<AtomicU32>,
    errors: AtomicU32,
    /// In nanoseconds.
    longest_call: AtomicU64,
}

/// Connects the clients and runs the sale. Calls that do not end in time are left running.
pub(crate) async fn run<P: Peer>(sale: Sale, url: &str) -> Result<Sales, Failure> {
    let mut clients = Vec::new();
    let mut jobs = Vec::new();
    for index in 0..sale.clients {
        let client = P::connect(url, LEASE).await?;
        jobs.push(P::acquire(&client.lock(&format!("{index}{}", sale.job))?).await?);
        clients.push(client);
    }
    let Sale { from, until, patience, .. } = sale;
    let holds = (0..until.saturating_sub(from).div_ceil(SECOND)).map(|_| AtomicU32::new(0)).collect();
    let (unfinished, errors, longest_call) = Default::default();
    let shop = Arc::new(Shop { sale, clients, unfinished, holds, errors, longest_call });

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
        holds: shop.holds.iter().map(|holds| holds.load(Relaxed)).collect(),
        errors: shop.errors.load(Relaxed) + unfinished,
        lost_jobs,
        longest_call: if unfinished > 0 { longest_call.max(since_end()) } else { longest_call },
        recovery,
    })
}

impl<P: Peer> Shop<P> {
    /// Starts each call in a task of its own when it is due, until the end of the sale.
    async fn start_calls(self: &Arc<Self>) {
        let interval = SECOND / u64::from(self.sale.rate);
        let mut started = 0;
        for due in std::iter::successors(Some(now()), |due| Some(due + interval)) {
            while now() < due {
                sleep(TICK).await;
            }
            if due >= self.sale.until {
                return;
            }
            if self.sale.max_calls.is_none_or(|max| self.unfinished.load(Relaxed) < max) {
                self.start_call(started, due);
                started += 1;
            }
        }
    }

    fn start_call(self: &Arc<Self>, index: usize, due: u64) {
        self.unfinished.fetch_add(1, Relaxed);
        let shop = Arc::clone(self);
        tokio::spawn(async move {
            if let Err(failure) = shop.call_with_timeout(index, due).await {
                let errors = shop.errors.fetch_add(1, Relaxed) + 1;
                // A sample keeps the log short.
                if errors.is_power_of_two() {
                    eprintln!("error {errors}: {failure}");
                }
            }
            shop.unfinished.fetch_sub(1, Relaxed);
        });
    }

    /// Makes a call, and drops it after the sale's timeout if there is one. That is not an error.
    async fn call_with_timeout(&self, index: usize, due: u64) -> Result<(), Failure> {
        let Some(limit) = self.sale.timeout else { return self.call(index, due).await };
        timeout(limit, self.call(index, due)).await.unwrap_or_else(|_| {
            self.record_answer(due);
            Ok(())
        })
    }

    /// Acquires, holds and releases a lock. A refusal is not an error.
    async fn call(&self, index: usize, due: u64) -> Result<(), Failure> {
        let Sale { ref locks, names, clients, hold, wait, limit, .. } = self.sale;
        let pattern = &locks[index / clients % locks.len()];
        // The check for recovery uses the number 0.
        let number = names.map_or(index + 1, |names| fastrand::usize(..names));
        let lock = self.clients[index % clients].lock(&name(pattern, number))?;
        let acquired = match wait {
            Wait::Unlimited => P::acquire(&lock).await.map(Some),
            Wait::Limited => P::acquire_limited(&lock, limit).await,
            Wait::Dropped => timeout(limit, P::acquire(&lock)).await.ok().transpose(),
            Wait::Never => P::try_acquire(&lock).await,
        };
        self.record_answer(due);
        let guard = match acquired {
            Ok(Some(guard)) => guard,
            Err(failure) if !P::is_queue_full(&failure) => return Err(failure),
            _ => return Ok(()),
        };
        Timer::new()?.sleep(hold).await?;
        if self.sale.timeout.is_some() {
            self.count_hold(pattern);
            P::release(guard).await?;
        } else {
            // An overloaded server can grant more holds than it completes.
            P::release(guard).await?;
            self.count_hold(pattern);
        }
        Ok(())
    }

    /// Records that the call that arrived at `due` has its answer.
    fn record_answer(&self, due: u64) {
        self.longest_call.fetch_max(now() - due, Relaxed);
    }

    /// Counts a hold in the current second, if it is one of the first lock.
    fn count_hold(&self, pattern: &str) {
        let at = now();
        if pattern == self.sale.locks[0]
            && (self.sale.from..self.sale.until).contains(&at)
            && let Ok(second) = usize::try_from((at - self.sale.from) / SECOND)
        {
            self.holds[second].fetch_add(1, Relaxed);
        }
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
            let lock = client.lock(&name(&self.sale.locks[0], 0))?;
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

fn name(pattern: &str, number: usize) -> String {
    pattern.replace('#', &number.to_string())
}
