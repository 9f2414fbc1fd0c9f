//! Measures the hand-over gap, from sending a release until the next holder has its guard, against the
//! latency of one Pub/Sub message. Also counts the server traffic per hand-over.

use std::time::Duration;

use leasehold::Lock;

use super::contention::{Contention, shared_lock};
use super::message::MessageBaseline;
use crate::measure::{
    Counts, Failure, Plot, Ratio, Results, Scale, Series, Shape, Target, count_traffic, gaps, median,
    start_server,
};

/// The hold time in ms and the number of rounds. Rounds can differ by 50%, so there are as many as time
/// allows.
const HOLDS: [(u64, usize); 3] = [(0, 15), (5, 25), (100, 5)];
const WAITERS: [usize; 4] = [2, 8, 100, 1_000];
/// The number of rounds per hold time whose traffic is counted.
const COUNTED_ROUNDS: usize = 5;
/// Hand-overs per round.
const TURNS: u32 = 40;
/// Hand-overs in the warm-up round.
const WARM_UP_TURNS: usize = 8;
/// The pause between a release and the same client's next acquire. Without it, the server would process that
/// acquire before the next holder's claim, and the gap would include a request that the baseline does not.
const REQUEUE_DELAY: Duration = Duration::from_millis(1);

/// The hold time in ms at which `confirm_first` is also measured.
const CONFIRM_FIRST_HOLD: u64 = 5;

const LATE_GRANT: &str = "a late grant is claimed before use, which takes one more call";
const THREAD_SWITCH: &str = "the release script runs 14 commands before it publishes the grant, which then passes between two threads";
/// With a hold time of zero, the previous holder rejoins the queue at once.
const REQUEUE_FIRST: &str = "the previous holder's next acquire is handled before the grant message (traced)";

/// The gaps for one combination of waiter count and hold time.
#[derive(Default)]
struct Gaps {
    vs_message: Ratio,
    vs_claim: Ratio,
}

/// The server traffic for one waiter count, summed over all hold times.
#[derive(Default)]
struct Traffic {
    holds: f64,
    scripts: f64,
    messages: f64,
    bytes: f64,
}

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let mut admin = server.admin().await;
    let baseline = MessageBaseline::new(&server).await?;
    let locks = shared_lock(&server).await?;
    let confirming: Vec<Lock> = locks.iter().cloned().map(Lock::confirm_first).collect();
    let turns = results.iterations(TURNS) as usize;
    let mut traffic: [Traffic; 4] = Default::default();
    let mut lines = Vec::new();
    for (hold, rounds) in HOLDS.into_iter().take(if results.quick { 2 } else { 3 }) {
        let (duration, requeue_delay) =
            (Duration::from_millis(hold), if hold == 0 { Duration::ZERO } else { REQUEUE_DELAY });
        let mut cells: [Gaps; 4] = Default::default();
        // Round 0 is a warm-up.
        for round in 0..=results.rounds(rounds) {
            let turns = if round == 0 { turns.min(WARM_UP_TURNS) } else { turns };
            let message = baseline.message_only(duration, turns).await?;
            let claim = if hold == CONFIRM_FIRST_HOLD {
                baseline.message_and_script(duration, turns).await?
            } else {
                Duration::ZERO
            };
            for ((waiters, cell), traffic) in WAITERS.into_iter().zip(&mut cells).zip(&mut traffic) {
                let contention = Contention { waiters, hold: duration, requeue_delay, turns };
                let ((turns, holds), counts) = count_traffic(&mut admin, contention.run(&locks)).await?;
                if round > 0 {
                    cell.vs_message.record(median(&gaps(&turns)), message);
                }
                if (1..=COUNTED_ROUNDS).contains(&round) {
                    traffic.add(holds, &counts);
                }
                if round > 0 && hold == CONFIRM_FIRST_HOLD {
                    let (turns, _) = contention.run(&confirming).await?;
                    cell.vs_claim.record(median(&gaps(&turns)), claim);
                }
            }
        }
        for (waiters, cell) in WAITERS.into_iter().zip(&cells) {
            cell.report(results, hold, waiters);
        }
        let points = cells.iter().map(|cell| cell.vs_message.times()).collect();
        lines.push(Series { name: format!("{hold} ms hold"), points });
    }
    for (waiters, traffic) in WAITERS.into_iter().zip(&traffic) {
        traffic.report(results, waiters);
    }
    results.plots.push(Plot {
        name: "hand-over".into(),
        title: "Hand-over gap, from a release until the next holder has the lock".into(),
        values: "multiple of the baseline".into(),
        scale: Scale::Linear,
        reference_lines: vec![("baseline: one message".into(), 1.0), ("target".into(), 1.5)],
        shape: Shape::Lines {
            x_label: "waiters".into(),
            steps: WAITERS.iter().map(ToString::to_string).collect(),
            series: lines,
        },
    });
    Ok(())
}

impl Gaps {
    fn report(&self, results: &mut Results, hold: u64, waiters: usize) {
        let target = |max, cause| if waiters <= 100 { Target::AtMost(max, cause) } else { Target::None };
        let label = format!("hand-over gap vs one message, {waiters} waiters, {hold} ms hold");
        self.vs_message.report(
            results,
            &label,
            target(1.5, if hold == 0 { REQUEUE_FIRST } else { THREAD_SWITCH }),
        );
        if hold == CONFIRM_FIRST_HOLD {
            let label = format!("`confirm_first` gap vs a message and a script, {waiters} waiters");
            self.vs_claim.report(results, &label, target(1.3, THREAD_SWITCH));
        }
    }
}

impl Traffic {
    fn add(&mut self, holds: usize, counts: &Counts) {
        let float = |count: u64| f64::from(u32::try_from(count).unwrap_or(u32::MAX));
        self.holds += float(holds as u64);
        self.scripts += float(counts.commands.scripts());
        self.messages += float(counts.commands.of("publish"));
        self.bytes += counts.bytes;
    }

    fn report(&self, results: &mut Results, waiters: usize) {
        let notes = format!(
            "{:.2} messages and {:.0} bytes each; {} hand-overs with {} rechecks and claims",
            self.messages / self.holds,
            self.bytes / self.holds,
            self.holds,
            self.scripts - 2.0 * self.holds
        );
        let label = format!("script calls per hand-over, {waiters} waiters");
        results.row(&label, self.scripts / self.holds, "", Target::AtMost(2.05, LATE_GRANT), &notes);
    }
}
