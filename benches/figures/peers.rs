//! Compares this library with other Redis lock libraries. All run behind the same driver protocol, in
//! alternating rounds.

use std::time::Duration;

use leasehold_testkit::Admin;

use super::drivers::{DriverPair, available};
use super::message::MessageBaseline;
use crate::measure::{
    Counts, Failure, Plot, Ratio, Results, Scale, Shape, Spread, Target, count_traffic, gaps,
    longest_wait_ratio, median, start_server,
};
use crate::peers::{LEASEHOLD, Peer};

/// The hold time and the length of a round, both in ms.
const HOLDS: [(u64, u64); 3] = [(0, 300), (5, 1_000), (100, 1_700)];

const ROUNDS: usize = 5;

const POLL_INTERVAL_CAUSE: &str = "the hold time equals its polling interval; see the 5 ms column above";

/// The peer whose gap is so close to one message that the message baseline is also compared with it.
const CLOSEST_PEER: &str = "rueidislock";

const HEADER: [&str; 8] = [
    "library",
    "acquire and release",
    "pairs per second, 64 tasks",
    "gap, 0 ms hold",
    "gap, 5 ms hold",
    "gap, 100 ms hold",
    "commands, bytes per hand-over",
    "longest wait vs fair wait",
];

/// The results of one round of one library.
struct Round {
    pair: Duration,
    concurrent_pair: Duration,
    /// The gaps for each hold time.
    gaps: [Vec<Duration>; 3],
    /// The latency of one message after an idle time equal to the longest hold.
    baseline: Option<Duration>,
    longest: f64,
    /// The number of turns at the longest hold time. `traffic` covers the same turns.
    turns: usize,
    traffic: Counts,
}

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let available = available(results).await;
    let server = start_server(results).await;
    let mut admin = server.admin().await;
    let url = server.admin_url();
    let message = MessageBaseline::new(&server).await?;
    let baseline = message.message_only(Duration::from_millis(100), 20).await?;
    let mut ours = DriverPair::start(LEASEHOLD, &url).await?;
    let mut all = Vec::new();
    let (mut gaps, mut waits) = (Vec::new(), Vec::new());
    results.line(HEADER.map(str::to_owned));
    for peer in available.into_iter().filter(|peer| peer.name != LEASEHOLD.name) {
        match compare(peer, &mut ours, &message, &url, &mut admin, results).await {
            Ok((name, our_rounds, peer_rounds)) => {
                report_gap(results, &name, &our_rounds, &peer_rounds);
                add_bars(&mut gaps, &mut waits, &name, &peer_rounds);
                results.line(table_row(&name, &peer_rounds));
                all.extend(our_rounds);
            }
            Err(reason) => results.missing(peer.name, reason),
        }
    }
    let name = format!("{} {}", LEASEHOLD.name, ours.first().version());
    results.line(table_row(&name, &all));
    // Move this library's row to the top, below the header.
    results.table[1..].rotate_right(1);
    add_bars(&mut gaps, &mut waits, &name, &all);
    let baseline = ("baseline: one message".to_owned(), baseline.as_secs_f64() * 1e3);
    results.plots.push(bars(
        "peers-gap",
        "Hand-over gap, 8 tasks, 100 ms hold (which equals some polling intervals)",
        "ms",
        baseline,
        gaps,
    ));
    let fair = ("fair wait".to_owned(), 1.0);
    results.plots.push(bars(
        "peers-wait",
        "Longest wait among 8 contending tasks",
        "multiple of the fair wait",
        fair,
        waits,
    ));
    Ok(())
}

/// Runs alternating rounds. Returns the peer's name and version, this library's rounds and the peer's rounds.
async fn compare(
    peer: Peer,
    ours: &mut DriverPair,
    message: &MessageBaseline,
    url: &str,
    admin: &mut Admin,
    results: &Results,
) -> Result<(String, Vec<Round>, Vec<Round>), Failure> {
    let mut theirs = DriverPair::start(peer, url).await?;
    let (mut our_rounds, mut peer_rounds) = (Vec::new(), Vec::new());
    for _ in 0..results.rounds(ROUNDS) {
        our_rounds.push(round(ours, admin, results).await?);
        let mut round = round(&mut theirs, admin, results).await?;
        if peer.name == CLOSEST_PEER {
            round.baseline = Some(message.message_only(Duration::from_millis(100), 17).await?);
        }
        peer_rounds.push(round);
    }
    Ok((format!("{} {}", peer.name, theirs.first().version()), our_rounds, peer_rounds))
}

async fn round(drivers: &mut DriverPair, admin: &mut Admin, results: &Results) -> Result<Round, Failure> {
    let (one, many) = (results.iterations(500), results.iterations(3_200));
    let pair = drivers.first().pairs("pair", 1, one).await? / one;
    let concurrent_pair = drivers.first().pairs("pairs", 64, many).await? / many;
    let mut round = Round {
        pair,
        concurrent_pair,
        gaps: Default::default(),
        baseline: None,
        longest: f64::NAN,
        turns: 0,
        traffic: Counts::default(),
    };
    for (index, (hold, duration)) in HOLDS.into_iter().enumerate() {
        let turns = drivers.turns(Duration::from_millis(hold), Duration::from_millis(duration));
        let (turns, traffic) = count_traffic(admin, turns).await?;
        round.gaps[index] = gaps(&turns);
        if hold == 5 {
            let longest = longest_wait_ratio(&turns, DriverPair::WAITERS);
            // Waits that outlast the round are not recorded. A ratio below 1 means that most of them did.
            round.longest = if longest < 1.0 { f64::NAN } else { longest };
        }
        // All tasks but one are still waiting when the round ends. Each then gets one unrecorded turn.
        (round.turns, round.traffic) = (turns.len() + DriverPair::WAITERS - 1, traffic);
    }
    Ok(round)
}

/// Reports this library's gap at the longest hold time relative to the peer's.
fn report_gap(results: &mut Results, name: &str, our_rounds: &[Round], peer_rounds: &[Round]) {
    let (mut ratio, mut baseline_ratio) = (Ratio::default(), Ratio::default());
    let handed_over = |round: &Round| !round.gaps[2].is_empty();
    for (ours, theirs) in
        our_rounds.iter().zip(peer_rounds).filter(|(ours, theirs)| handed_over(ours) && handed_over(theirs))
    {
        ratio.record(median(&ours.gaps[2]), median(&theirs.gaps[2]));
        if let Some(baseline) = theirs.baseline {
            baseline_ratio.record(baseline, median(&theirs.gaps[2]));
        }
    }
    let target = match name.split(' ').next().unwrap_or_default() {
        "redisson" | "redisson-fair" => Target::AtMost(0.5, ""),
        // These also wait for a message instead of polling.
        CLOSEST_PEER | "python-redis-lock" => Target::None,
        "rlock" | "async-redis-lock" | "redis-py" | "redlock-universal" => {
            Target::AtMost(0.2, POLL_INTERVAL_CAUSE)
        }
        _ => Target::AtMost(0.2, ""),
    };
    // If no waiter ever acquired the lock, there is no ratio, and the table says "starves".
    if peer_rounds.iter().any(handed_over) {
        ratio.report(results, &format!("gap at a 100 ms hold vs {name}"), target);
        if name.starts_with(CLOSEST_PEER) {
            baseline_ratio.report(results, &format!("one message, without a lock, vs {name}"), Target::None);
        }
    }
}

fn add_bars(
    gaps: &mut Vec<(String, Spread)>,
    waits: &mut Vec<(String, Spread)>,
    name: &str,
    rounds: &[Round],
) {
    let medians = rounds.iter().filter(|round| !round.gaps[2].is_empty());
    gaps.push((name.to_owned(), Spread::of(medians.map(|round| median(&round.gaps[2]).as_secs_f64() * 1e3))));
    let longest = rounds.iter().map(|round| round.longest).filter(|longest| longest.is_finite());
    waits.push((name.to_owned(), Spread::of(longest)));
}

/// Returns one library's row of the table, with medians over all rounds.
fn table_row(name: &str, rounds: &[Round]) -> Vec<String> {
    let of = |value: fn(&Round) -> f64| Spread::of(rounds.iter().map(value)).median;
    let mut line = vec![
        name.to_owned(),
        format!("{:.0} µs", of(|round| round.pair.as_secs_f64() * 1e6)),
        format!("{:.0}", 1.0 / of(|round| round.concurrent_pair.as_secs_f64())),
    ];
    for hold in 0..HOLDS.len() {
        let gaps: Vec<_> = rounds.iter().flat_map(|round| round.gaps[hold].iter().copied()).collect();
        line.push(if gaps.is_empty() {
            "starves".into()
        } else {
            format!("{:.2} ms", median(&gaps).as_secs_f64() * 1e3)
        });
    }
    let per_turn = |round: &Round, all: f64| all / f64::from(u32::try_from(round.turns).unwrap_or(u32::MAX));
    let commands =
        Spread::of(rounds.iter().map(|round| per_turn(round, round.traffic.total_commands()))).median;
    let bytes = Spread::of(rounds.iter().map(|round| per_turn(round, round.traffic.bytes))).median;
    line.push(format!("{commands:.0}, {bytes:.0}"));
    let longest: Vec<_> =
        rounds.iter().map(|round| round.longest).filter(|longest| longest.is_finite()).collect();
    line.push(if longest.is_empty() {
        "starves".into()
    } else {
        format!("{:.1}", Spread::of(longest).median)
    });
    line
}

fn bars(
    name: &str,
    title: &str,
    values: &str,
    reference_line: (String, f64),
    mut bars: Vec<(String, Spread)>,
) -> Plot {
    bars.retain(|(_, spread)| spread.median.is_finite());
    bars.sort_by(|(_, one), (_, other)| one.median.total_cmp(&other.median));
    Plot {
        name: name.into(),
        title: title.into(),
        values: values.into(),
        scale: Scale::Log,
        reference_lines: vec![reference_line],
        shape: Shape::Bars(bars),
    }
}
