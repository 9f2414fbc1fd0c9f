//! Runs a [sale](super::sale) for each primitive at each rate, on one server and on a cluster.

use super::sale::{self, Outcome, Settings, Subject, empty_table};
use crate::measure::Target::{AtLeast, AtMost};
use crate::measure::{Failure, Results};

pub(super) const PEERS: [&str; 1] = ["rslock"];

const RATES: [u32; 4] = [2_000, 5_000, 10_000, 20_000];
const QUICK_RATES: [u32; 1] = [500];
const PRIMITIVES: [Subject; 3] = [Subject::Lock, Subject::Semaphore, Subject::RwLock];
const SECONDS: u16 = 3;
/// In seconds. A job could not be lost during so short a sale if it had the default lease.
const JOB_LEASE: u16 = 3;
/// In seconds.
const PATIENCE: u16 = 4;

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    for (topology, cluster) in [("one server", false), ("cluster", true)] {
        let mut outcomes = Vec::new();
        for subject in PRIMITIVES {
            let sweep = sweep(subject, cluster, results).await?;
            check_targets(&sweep, &format!("{}, {topology}", subject.name()), results);
            outcomes.extend(sweep);
        }
        if !results.quick {
            match sweep(Subject::Rslock, cluster, results).await {
                Ok(sweep) => outcomes.extend(sweep),
                Err(reason) => results.missing(Subject::Rslock.name(), reason),
            }
        }
        let mut table = empty_table();
        for outcome in outcomes {
            table.push(&outcome.settings.label(), outcome.cells());
            results.server = outcome.server;
        }
        results.table(&format!("arrivals, {topology}"), table);
    }
    Ok(())
}

/// Runs a sale at each rate.
async fn sweep(subject: Subject, cluster: bool, results: &Results) -> Result<Vec<Outcome>, Failure> {
    let (rates, seconds) = if results.quick { (&QUICK_RATES[..], 1) } else { (&RATES[..], SECONDS) };
    let mut outcomes = Vec::new();
    for &rate in rates {
        let settings = Settings {
            subject,
            rate,
            seconds,
            cluster,
            job_lease: JOB_LEASE,
            patience: PATIENCE,
            ..Settings::DEFAULT
        };
        outcomes.push(sale::measure(settings).await?);
    }
    Ok(outcomes)
}

fn check_targets(sweep: &[Outcome], case: &str, results: &mut Results) {
    let worst = |figure: fn(&Outcome) -> f64| sweep.iter().map(figure).fold(f64::NAN, f64::max);
    let kept = sweep[sweep.len() - 1].holds_per_second() / sweep[0].holds_per_second();
    let failures = worst(|outcome| (outcome.sales.errors + outcome.sales.lost_jobs).into());
    let recovery = worst(|outcome| outcome.sales.recovery.as_secs_f64());
    let other_p99 = worst(|outcome| outcome.other_p99.unwrap_or(f64::NAN));
    for (label, value, unit, target) in [
        ("holds at the highest rate vs the lowest", kept, "×", AtLeast(0.9)),
        ("errors and lost jobs at the worst rate", failures, "", AtMost(0.0)),
        ("server CPU at the worst rate", worst(|outcome| outcome.server_cpu), " %", AtMost(33.0)),
        ("other service's p99 at the worst rate", other_p99, " ms", AtMost(10.0)),
        ("recovery at the worst rate", recovery, " s", AtMost(3.0)),
    ] {
        results.target(&format!("Arrivals, {label} ({case})"), value, unit, target, "");
    }
}
