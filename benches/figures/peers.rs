//! Other libraries for locks on Redis, each beside this one: both are driven alike, and take turns.

use std::time::Duration;

use leasehold_testkit::Admin;

use super::message::Message;
use super::team::{Team, present};
use crate::measure::{
    Bound, Counts, Failure, Plot, Ratio, Scale, Shape, Sheet, Spread, counted, gaps, longest_over_fair,
    median, server,
};
use crate::peers::{LEASEHOLD, Peer};

/// How long the lock is held, and how long turns are taken for.
const HOLDS: [(u64, u64); 3] = [(0, 300), (5, 1_000), (100, 1_700)];

const ROUNDS: usize = 5;

const IN_STEP: &str =
    "it looks every 100 ms, so a hold of just that length ends right before a look; see the gap at 5 ms";

/// So near to the floor that the floor is measured beside it too.
const NEAREST: &str = "rueidislock";

const HEAD: [&str; 8] = [
    "library",
    "acquire and release",
    "64 tasks, pairs a second",
    "gap, held for 0 ms",
    "5 ms",
    "100 ms",
    "commands, bytes a hand-over",
    "longest wait over the fair share",
];

/// What one round of a library found.
struct Round {
    pair: Duration,
    of_many: Duration,
    /// For each hold.
    gaps: [Vec<Duration>; 3],
    /// A bare message, as idle as at the longest hold.
    floor: Option<Duration>,
    longest: f64,
    /// At the longest hold.
    turns: usize,
    traffic: Counts,
}

pub(crate) async fn measure(sheet: &mut Sheet) -> Result<(), Failure> {
    let present = present(sheet).await;
    let server = server(sheet).await;
    let mut admin = server.admin().await;
    let url = server.open_url();
    let message = Message::new(&server).await?;
    let floor = message.alone(Duration::from_millis(100), 20).await?;
    let mut ours = Team::start(LEASEHOLD, &url).await?;
    let mut all = Vec::new();
    let (mut gaps, mut waits) = (Vec::new(), Vec::new());
    sheet.line(HEAD.map(str::to_owned));
    for peer in present.into_iter().filter(|peer| peer.name != LEASEHOLD.name) {
        match beside(peer, &mut ours, &message, &url, &mut admin, sheet).await {
            Ok((name, here, there)) => {
                say(sheet, &name, &here, &there);
                note(&mut gaps, &mut waits, &name, &there);
                sheet.line(line(&name, &there));
                all.extend(here);
            }
            Err(why) => sheet.missing(peer.name, why),
        }
    }
    let name = format!("{} {}", LEASEHOLD.name, ours.first().version());
    sheet.line(line(&name, &all));
    // Below the names of the columns.
    sheet.table[1..].rotate_right(1);
    note(&mut gaps, &mut waits, &name, &all);
    let floor = ("floor: one message".to_owned(), floor.as_secs_f64() * 1e3);
    sheet.plots.push(bars(
        "peers-gap",
        "One releases, the next one works: held by 8 for 100 ms, the very time after which some look again",
        "ms",
        floor,
        gaps,
    ));
    let fair = ("fair share".to_owned(), 1.0);
    sheet.plots.push(bars(
        "peers-wait",
        "The longest wait of 8 who take turns",
        "times the fair share",
        fair,
        waits,
    ));
    Ok(())
}

/// Rounds of this library and of another in turn, and the other's name with its version.
async fn beside(
    peer: Peer,
    ours: &mut Team,
    message: &Message,
    url: &str,
    admin: &mut Admin,
    sheet: &Sheet,
) -> Result<(String, Vec<Round>, Vec<Round>), Failure> {
    let mut theirs = Team::start(peer, url).await?;
    let (mut here, mut there) = (Vec::new(), Vec::new());
    for _ in 0..sheet.rounds(ROUNDS) {
        here.push(round(ours, admin, sheet).await?);
        let mut round = round(&mut theirs, admin, sheet).await?;
        if peer.name == NEAREST {
            round.floor = Some(message.alone(Duration::from_millis(100), 17).await?);
        }
        there.push(round);
    }
    Ok((format!("{} {}", peer.name, theirs.first().version()), here, there))
}

async fn round(team: &mut Team, admin: &mut Admin, sheet: &Sheet) -> Result<Round, Failure> {
    let (one, many) = (sheet.count(500), sheet.count(3_200));
    let pair = team.first().pairs("pair", 1, one).await? / one;
    let of_many = team.first().pairs("pairs", 64, many).await? / many;
    let mut round = Round {
        pair,
        of_many,
        gaps: Default::default(),
        floor: None,
        longest: f64::NAN,
        turns: 0,
        traffic: Counts::default(),
    };
    for (at, (hold, span)) in HOLDS.into_iter().enumerate() {
        let turns = team.turns(Duration::from_millis(hold), Duration::from_millis(span));
        let (turns, traffic) = counted(admin, turns).await?;
        round.gaps[at] = gaps(&turns);
        if hold == 5 {
            let longest = longest_over_fair(&turns, Team::WAITERS);
            // Waits that outlast the round have no end in it. Below the fair share, that is what most did.
            round.longest = if longest < 1.0 { f64::NAN } else { longest };
        }
        // All but one still wait when the time is over, and have a turn that is not among them.
        (round.turns, round.traffic) = (turns.len() + Team::WAITERS - 1, traffic);
    }
    Ok(round)
}

/// The gap after a long hold, beside that of the other one.
fn say(sheet: &mut Sheet, name: &str, here: &[Round], there: &[Round]) {
    let (mut ratio, mut least) = (Ratio::default(), Ratio::default());
    let handed_over = |round: &Round| !round.gaps[2].is_empty();
    for (ours, theirs) in
        here.iter().zip(there).filter(|(ours, theirs)| handed_over(ours) && handed_over(theirs))
    {
        ratio.note(median(&ours.gaps[2]), median(&theirs.gaps[2]));
        if let Some(floor) = theirs.floor {
            least.note(floor, median(&theirs.gaps[2]));
        }
    }
    let bound = match name.split(' ').next().unwrap_or_default() {
        "redisson" | "redisson-fair" => Bound::Most(0.5, ""),
        // These wait for a message too.
        NEAREST | "python-redis-lock" => Bound::None,
        "rlock" | "async-redis-lock" | "redis-py" | "redlock-universal" => Bound::Most(0.2, IN_STEP),
        _ => Bound::Most(0.2, ""),
    };
    // Where nobody who waited came to hold, the table says so.
    if there.iter().any(handed_over) {
        ratio.say(sheet, &format!("gap, held for 100 ms: over {name}"), bound);
        if name.starts_with(NEAREST) {
            least.say(sheet, &format!("a bare message, and no lock: over {name}"), Bound::None);
        }
    }
}

fn note(gaps: &mut Vec<(String, Spread)>, waits: &mut Vec<(String, Spread)>, name: &str, rounds: &[Round]) {
    let medians = rounds.iter().filter(|round| !round.gaps[2].is_empty());
    gaps.push((name.to_owned(), Spread::of(medians.map(|round| median(&round.gaps[2]).as_secs_f64() * 1e3))));
    let longest = rounds.iter().map(|round| round.longest).filter(|longest| longest.is_finite());
    waits.push((name.to_owned(), Spread::of(longest)));
}

/// Of the table: the medians of all rounds.
fn line(name: &str, rounds: &[Round]) -> Vec<String> {
    let of = |value: fn(&Round) -> f64| Spread::of(rounds.iter().map(value)).median;
    let mut line = vec![
        name.to_owned(),
        format!("{:.0} µs", of(|round| round.pair.as_secs_f64() * 1e6)),
        format!("{:.0}", 1.0 / of(|round| round.of_many.as_secs_f64())),
    ];
    for hold in 0..HOLDS.len() {
        let gaps: Vec<_> = rounds.iter().flat_map(|round| round.gaps[hold].iter().copied()).collect();
        line.push(if gaps.is_empty() {
            "starves".into()
        } else {
            format!("{:.2} ms", median(&gaps).as_secs_f64() * 1e3)
        });
    }
    let each = |round: &Round, all: f64| all / f64::from(u32::try_from(round.turns).unwrap_or(u32::MAX));
    let commands = Spread::of(rounds.iter().map(|round| each(round, round.traffic.all()))).median;
    let bytes = Spread::of(rounds.iter().map(|round| each(round, round.traffic.bytes))).median;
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

fn bars(name: &str, title: &str, values: &str, mark: (String, f64), mut bars: Vec<(String, Spread)>) -> Plot {
    bars.retain(|(_, spread)| spread.median.is_finite());
    bars.sort_by(|(_, one), (_, other)| one.median.total_cmp(&other.median));
    Plot {
        name: name.into(),
        title: title.into(),
        values: values.into(),
        scale: Scale::Log,
        marks: vec![mark],
        shape: Shape::Bars(bars),
    }
}
