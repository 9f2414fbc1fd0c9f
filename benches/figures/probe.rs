//! Times the acquire and release of one free lock, to show whether other locks or waiters slow it down.

use std::time::Instant;

use fred::clients::Client as FredClient;
use fred::interfaces::ClientLike;
use leasehold::Lock;
use leasehold_testkit::Server;

use super::message::raw_client;
use crate::measure::{Failure, Results, format_number, median};

const ROUNDS: usize = 15;
const PAIRS: usize = 200;

/// Returns the time in seconds of each of `count` pairs, which run in a task of the runtime.
pub(super) async fn time_pairs(lock: &Lock, count: usize) -> Result<Vec<f64>, Failure> {
    let lock = lock.clone();
    time_each(count, move || {
        let lock = lock.clone();
        async move { Ok(lock.acquire().await?.release().await.map(drop)?) }
    })
    .await
}

/// Returns the time in seconds of each of `count` operations, which run in a task of the runtime.
pub(super) async fn time_each<F>(
    count: usize,
    operation: impl Fn() -> F + Send + 'static,
) -> Result<Vec<f64>, Failure>
where
    F: Future<Output = Result<(), Failure>> + Send,
{
    let measure = async move {
        let mut times = Vec::with_capacity(count);
        for _ in 0..count {
            let started = Instant::now();
            operation().await?;
            times.push(started.elapsed().as_secs_f64());
        }
        Ok(times)
    };
    tokio::spawn(measure).await?
}

/// An extra lock, and a connection for the `PING` that it is compared with.
pub(super) struct LatencyProbe {
    lock: Lock,
    fred: FredClient,
}

impl LatencyProbe {
    pub(super) async fn new(server: &Server, lock: Lock) -> Result<Self, Failure> {
        Ok(Self { lock, fred: raw_client(&server.admin_url()).await? })
    }

    /// Returns the median time of a pair in seconds, and as a multiple of a `PING`. The multiple cancels out the
    /// machine's speed, which changes from one minute to the next.
    pub(super) async fn cost(&self) -> Result<(f64, f64), Failure> {
        let (mut times, mut ratios) = (Vec::new(), Vec::new());
        for _ in 0..ROUNDS {
            let (time, fred) = (median(&time_pairs(&self.lock, PAIRS).await?), self.fred.clone());
            let ping = move || {
                let fred = fred.clone();
                async move { Ok(fred.ping::<()>(None).await?) }
            };
            ratios.push(time / median(&time_each(PAIRS, ping).await?));
            times.push(time);
        }
        Ok((median(&times), median(&ratios)))
    }
}

/// Returns the numbers of locks or waiters to measure, each with its label.
pub(super) fn counts(results: &Results) -> impl Iterator<Item = (u32, String)> + use<> {
    let counts: &[u32] = if results.quick { &[1_000, 3_000] } else { &[10_000, 100_000, 1_000_000] };
    counts.iter().map(|&count| (count, format_number(count.into())))
}

/// Returns the largest value as a multiple of the first.
pub(super) fn growth(values: impl IntoIterator<Item = f64>) -> f64 {
    let mut values = values.into_iter();
    let first = values.next().unwrap_or(f64::NAN);
    values.fold(f64::NAN, f64::max) / first
}
