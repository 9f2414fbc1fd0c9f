//! Measures an acquire and release on a loaded client, relative to an empty script. The ratio cancels out the
//! machine's speed and shows whether the cost grows with the load.

use std::time::{Duration, Instant};

use fred::clients::Client as FredClient;
use leasehold::Lock;
use leasehold_testkit::Server;

use crate::measure::{Call, Failure, Ratio, Results, Target, raw_client};

const ROUNDS: usize = 7;
const PAIRS: u32 = 500;

/// An extra lock and the empty script that it is compared with.
pub(super) struct LatencyProbe {
    lock: Lock,
    fred: FredClient,
    empty_script: Call,
}

impl LatencyProbe {
    pub(super) async fn new(server: &Server, lock: Lock) -> Result<Self, Failure> {
        let sha = server.admin().await.call(&["SCRIPT", "LOAD", "return 1"]).await.text();
        let empty_script = Call::new([sha, "1".into(), format!("{}nothing", server.prefix())]);
        Ok(Self { lock, fred: raw_client(server).await?, empty_script })
    }

    /// Returns the time of an acquire and release as a multiple of the empty script's.
    pub(super) async fn cost(&self, results: &Results) -> Result<f64, Failure> {
        let mut ratio = Ratio::default();
        for round in 0..=results.rounds(ROUNDS) {
            let started = Instant::now();
            for _ in 0..PAIRS {
                let _ =
                    self.lock.try_acquire().await?.acquired().ok_or("the lock is busy")?.release().await?;
            }
            let elapsed = started.elapsed();
            let started = Instant::now();
            for _ in 0..PAIRS {
                self.empty_script.send(&self.fred).await?;
            }
            // Round 0 is a warm-up.
            if round > 0 {
                ratio.record(elapsed, started.elapsed());
            }
        }
        Ok(ratio.times().median)
    }
}

/// Reports the cost at each load relative to the cost at the first one.
pub(super) fn report_growth(results: &mut Results, unit: &str, costs: &[(u32, f64)]) {
    let Some((first_count, first)) = costs.first().copied() else { return };
    for (count, cost) in costs.iter().skip(1) {
        let label = format!("acquire and release with {count} {unit} vs {first_count}");
        let notes = format!("{cost:.2}× and {first:.2}× the time of an empty script");
        results.row(&label, cost / first, "×", Target::AtMost(1.2, ""), &notes);
    }
}

/// Returns the numbers of locks or waiters to measure.
pub(super) fn counts(results: &Results) -> &'static [u32] {
    if results.quick { &[1_000, 3_000] } else { &[1_000, 10_000, 100_000] }
}

/// Returns the lease for the background locks. A quick run shortens it, and with it the renewal interval.
pub(super) fn lease(results: &Results, lease: Duration) -> Duration {
    if results.quick { lease / 10 } else { lease }
}
