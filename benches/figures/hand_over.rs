//! The gap between two holders, from sending the release to the first line of the next one's work, beside
//! the least that it can take; and what the server counts meanwhile.

use std::time::Duration;

use leasehold::Lock;

use super::message::Message;
use super::queue::{Queue, shared};
use crate::measure::{
    Bound, Counts, Failure, Plot, Ratio, Scale, Series, Shape, Sheet, counted, gaps, median, server,
};

/// Milliseconds, and rounds: as many as there is time for, since two of them can differ by half.
const HOLDS: [(u64, usize); 3] = [(0, 15), (5, 25), (100, 5)];
const WAITERS: [usize; 4] = [2, 8, 100, 1_000];
/// Rounds whose calls are counted: as many of each hold.
const COUNTED: usize = 5;
/// Hand-overs in a round.
const TURNS: u32 = 40;
/// The same in the round that warms up.
const WARMING: usize = 8;
/// Whoever has released asks again a little later. Asked at once, the server serves that request before the next
/// holder's claim, and a hand-over would be measured with a stranger's request in it, beside a floor without.
const REST: Duration = Duration::from_millis(1);

/// At this hold, in ms, it is also measured what it costs to claim before the work begins.
const CAREFUL: u64 = 5;

const LATE: &str = "a grant that came late is claimed first, which is one call more";
const HOPS: &str = "the release's script runs 14 commands before it publishes the grant, and the client's background thread then has to wake the waiter's thread";
/// Without a hold in between, everybody is back in the queue at once.
const CROWD: &str = "by a trace, the server first answers whoever released before and asks again, and so do the clients, on one core, before they read the message";

/// The hand-overs of so many waiters at one hold.
#[derive(Default)]
struct Cell {
    over_message: Ratio,
    over_claim: Ratio,
}

/// What the server counted for so many waiters at every hold.
#[derive(Default)]
struct Traffic {
    holds: f64,
    scripts: f64,
    messages: f64,
    bytes: f64,
}

pub(crate) async fn measure(sheet: &mut Sheet) -> Result<(), Failure> {
    let server = server(sheet).await;
    let mut admin = server.admin().await;
    let floor = Message::new(&server).await?;
    let locks = shared(&server).await?;
    let careful: Vec<Lock> = locks.iter().cloned().map(Lock::confirm_first).collect();
    let turns = sheet.count(TURNS) as usize;
    let mut traffic: [Traffic; 4] = Default::default();
    let mut lines = Vec::new();
    for (hold, rounds) in HOLDS.into_iter().take(if sheet.quick { 2 } else { 3 }) {
        let (span, rest) = (Duration::from_millis(hold), if hold == 0 { Duration::ZERO } else { REST });
        let mut cells: [Cell; 4] = Default::default();
        // The first is for warming up.
        for round in 0..=sheet.rounds(rounds) {
            let turns = if round == 0 { turns.min(WARMING) } else { turns };
            let message = floor.alone(span, turns).await?;
            let claim = if hold == CAREFUL { floor.and_script(span, turns).await? } else { Duration::ZERO };
            for ((waiters, cell), traffic) in WAITERS.into_iter().zip(&mut cells).zip(&mut traffic) {
                let queue = Queue { waiters, hold: span, rest, turns };
                let ((turns, holds), counts) = counted(&mut admin, queue.run(&locks)).await?;
                if round > 0 {
                    cell.over_message.note(median(&gaps(&turns)), message);
                }
                if (1..=COUNTED).contains(&round) {
                    traffic.add(holds, &counts);
                }
                if round > 0 && hold == CAREFUL {
                    let (turns, _) = queue.run(&careful).await?;
                    cell.over_claim.note(median(&gaps(&turns)), claim);
                }
            }
        }
        for (waiters, cell) in WAITERS.into_iter().zip(&cells) {
            cell.say(sheet, hold, waiters);
        }
        let points = cells.iter().map(|cell| cell.over_message.times()).collect();
        lines.push(Series { name: format!("held for {hold} ms"), points });
    }
    for (waiters, traffic) in WAITERS.into_iter().zip(&traffic) {
        traffic.say(sheet, waiters);
    }
    sheet.plots.push(Plot {
        name: "hand-over".into(),
        title: "From one holder's release to the next one's work".into(),
        values: "times the floor".into(),
        scale: Scale::Linear,
        marks: vec![("floor: one published message".into(), 1.0), ("bound".into(), 1.5)],
        shape: Shape::Lines {
            over: "waiters".into(),
            steps: WAITERS.iter().map(ToString::to_string).collect(),
            series: lines,
        },
    });
    Ok(())
}

impl Cell {
    fn say(&self, sheet: &mut Sheet, hold: u64, waiters: usize) {
        let bound = |most, cause| if waiters <= 100 { Bound::Most(most, cause) } else { Bound::None };
        let what = format!("gap, {waiters} waiters, held for {hold} ms");
        let row = self.over_message.say(sheet, &what, bound(1.5, if hold == 0 { CROWD } else { HOPS }));
        if (hold, waiters) == (5, 8) {
            row.in_readme();
        }
        if hold == CAREFUL {
            let what = format!("the same, claimed first ({waiters}): over a message and a script");
            self.over_claim.say(sheet, &what, bound(1.3, HOPS));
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

    fn say(&self, sheet: &mut Sheet, waiters: usize) {
        let more = format!(
            "{:.2} messages and {:.0} bytes each, of {} hand-overs; {} checks and claims in all",
            self.messages / self.holds,
            self.bytes / self.holds,
            self.holds,
            self.scripts - 2.0 * self.holds
        );
        let what = format!("script calls a hand-over, {waiters} waiters");
        let row = sheet.row(&what, self.scripts / self.holds, "", Bound::Most(2.05, LATE), &more);
        if waiters == 100 {
            row.in_readme();
        }
    }
}
