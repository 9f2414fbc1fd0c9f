//! The project's targets, one for each claim of the page. They are checked against the saved results.
//!
//! - A target is an absolute figure, or a ratio to another library. It is never a ratio to another figure of leasehold,
//!   because it would become easier when that figure gets worse.
//! - The ratio of two rows varies by about a third between runs. A limit is therefore at least that far from the usual
//!   result, unless it counts commands. It would otherwise be met or missed by chance.
//! - A target stays missed where leasehold loses. It names the cause, or refers to the page's list of losses.

use self::Limit::{AtLeast, AtMost};
use crate::measure::{Cell, Results, Table};
use crate::peers::{LEASEHOLD, peers};

const LOOPBACK: &str = "loopback";
const FAILURES: &str = "failures";
const ORDERS: &str = "orders, one server";
const CLUSTER_ORDERS: &str = "orders, cluster";
const ARRIVALS: &str = "arrivals, one server";
const FLEETS: &str = "fleets, one server";
const OVERLOAD: &str = "overload, 0.5 ms";
const REPLICA: &str = "replica, pair";
const CAPACITY: &str = "capacity";
const SERVER_COST: &str = "server cost";

const OWN: &str = LEASEHOLD.name;
const AFTER_STALL: &str = "leasehold, 10,000, after a stall";
const SERVER_LIMIT: &str = "Extrapolated limit per server";

/// Half of the 500 holds per second that the duration of a hold allows on a hot lock.
const HOT_HOLDS: Limit = AtLeast(250.0);
/// The renewals per second of a million locks with the default lease.
const RENEWALS: Limit = AtLeast(100_000.0);

/// For a loss whose cause has not been measured.
const LISTED: &str = "See \"Where leasehold loses\".";

const TARGETS: &[Target] = &[
    // Free and contended locks
    Target::new("Hand-over", [LOOPBACK, OWN, "Gap, p50"], AtMost(1.0)).versus_best(),
    Target::new("Longest wait of 100 contenders", [LOOPBACK, OWN, "Longest wait, 100"], AtMost(1.0))
        .versus_best(),
    Target::new("Holds of 100 contenders", [LOOPBACK, OWN, "Holds, 100"], AtLeast(0.67)).versus_best(),
    // To save more than another 5 %, a pair would have to give up a feature: recording the holder, waking Redisson's
    // waiters, or keeping tokens rising when the clock is set back.
    Target::new("Time of a pair", [LOOPBACK, OWN, "Pair, p50"], AtMost(1.0)).versus_best().cause(
        "A pair runs two scripts with a token and a queue check, against `SET NX` and one short script.",
    ),
    // After a failure
    Target::new("Takeover after a crash", [FAILURES, OWN, "Takeover after a crash"], AtMost(20.0)),
    Target::new("Notice of a deleted lock", [FAILURES, OWN, "Notice of a deleted lock"], AtMost(20.0)),
    // A lock per order
    Target::new("Holds on a small server", [ORDERS, "leasehold, 20,000", "Holds"], AtLeast(1.0))
        .versus("rslock, 20,000")
        .cause("The server also issues a token and checks the queue, so it reaches its limit sooner."),
    Target::new("Holds after a stall, of 10,000 calls/s", [ORDERS, AFTER_STALL, "Holds"], AtLeast(5_000.0))
        .cause("The server completes no more holds without a stall."),
    Target::new(
        "Seconds until the full rate after that stall",
        [ORDERS, AFTER_STALL, "Full rate after"],
        AtMost(3.0),
    )
    .cause("The server is past its limit at this rate even without a stall."),
    Target::new("The same on a small cluster", [CLUSTER_ORDERS, AFTER_STALL, "Full rate after"], AtMost(3.0))
        .cause("The shards are past their limit at this rate even without a stall."),
    // Hot locks
    Target::new("Server CPU for a hot lock", [ARRIVALS, "Lock, 5,000", "Server CPU"], AtMost(0.67))
        .versus("rslock, 5,000"),
    Target::new("Holds of a hot lock", [ARRIVALS, "Lock, 20,000", "Holds"], HOT_HOLDS),
    Target::new(
        "Writers' holds of a hot read-write lock",
        [ARRIVALS, "Read-write lock, 20,000", "Holds"],
        HOT_HOLDS,
    )
    .cause(LISTED),
    Target::new(
        "Other service's p99 beside a hot semaphore",
        [ARRIVALS, "Semaphore, 20,000", "Other service, p99"],
        AtMost(10.0),
    )
    .cause(LISTED),
    Target::new(
        "Server CPU for 50 hot locks",
        [FLEETS, "Lock, 5,000 from 50 clients for 50 names", "Server CPU"],
        AtMost(1.0),
    )
    .versus("rslock, 5,000 from 50 clients for 50 names")
    .cause(LISTED),
    Target::new(
        "Holds of a hot lock at 100,000 calls/s",
        [FLEETS, "Lock, 100,000 from 4 clients", "Holds"],
        HOT_HOLDS,
    )
    .cause("The clients run out of CPU time."),
    Target::new("Sustained tries for one lock", ["sustained tries", OWN, "Sustained tries"], AtLeast(2.0))
        .versus("rslock"),
    Target::new("Memory of four clients", [ORDERS, "leasehold, 1,000", "Peak memory"], AtMost(1.0))
        .versus("rslock, 1,000")
        .cause(LISTED),
    Target::new("Holds with 20 times too many callers", [OVERLOAD, OWN, "Load 20"], AtLeast(0.75))
        .versus_best(),
    // With a replica
    Target::new("Time of a pair with a replica", [REPLICA, OWN, "1 task"], AtMost(1.0))
        .versus("redisson")
        .cause(
            "The wait takes a round trip of its own, because the calls of a client share their connections.",
        ),
    Target::new("The same for 64 tasks", [REPLICA, OWN, "64 tasks"], AtMost(0.5)).versus("redisson"),
    // Sizing. The limits of a server are the half that the page advises to plan for.
    Target::new(
        "Commands of a concurrent pair",
        [SERVER_COST, "Lock, leasehold", "Pair, commands"],
        AtMost(7.0),
    ),
    Target::new(
        "Hand-overs per server",
        [CAPACITY, "Hand-overs, 64 locks with 3 contenders", SERVER_LIMIT],
        AtLeast(9_000.0),
    ),
    Target::new("Renewals per server", [CAPACITY, "Renewals", SERVER_LIMIT], RENEWALS),
    Target::new("Renewals per shard", [CAPACITY, "Renewals, three shards", SERVER_LIMIT], RENEWALS)
        .cause("In a cluster, only locks with one hash tag share a script call."),
    Target::new(
        "Server CPU for a wait that ends as busy",
        [SERVER_COST, "Lock, leasehold", "Refused wait, CPU"],
        AtMost(1.0),
    )
    .versus("Lock, redisson")
    .cause("The waiter joins and leaves a queue, so the server runs four times as many commands."),
    Target::new("Memory of a client", ["clients", "One server", "Client memory"], AtMost(300.0)),
    Target::new(
        "The same on 12 shards",
        ["clients", "Cluster of 12 shards", "Client memory"],
        AtMost(3_500.0),
    ),
    Target::new("Server memory of a held lock", ["held", "1,000,000", "Server memory"], AtMost(650.0)),
    Target::new("Server memory of a waiter", ["waiting", "1,000,000", "Server memory"], AtMost(450.0)),
    // Other primitives
    Target::new(
        "Commands of a semaphore's pair",
        [SERVER_COST, "Semaphore, leasehold", "Pair, commands"],
        AtMost(11.0),
    ),
];

#[derive(Clone, Copy)]
enum Limit {
    AtMost(f64),
    AtLeast(f64),
}

/// The row of the same table by which a figure is divided.
#[derive(Clone, Copy)]
enum Rival {
    Row(&'static str),
    /// The best of the other libraries.
    Best,
}

#[derive(Clone, Copy)]
struct Target {
    label: &'static str,
    /// The table, row and column of leasehold's figure.
    cell: [&'static str; 3],
    rival: Option<Rival>,
    limit: Limit,
    /// The explanation of a miss.
    cause: &'static str,
}

/// Returns the table of targets, in which a miss is bold.
pub(super) fn table(sections: &[Results]) -> String {
    let mut lines =
        vec!["| Figure | Result | Target | Cause of a miss |".to_owned(), "|---|--:|--:|---|".to_owned()];
    for target in TARGETS {
        lines
            .push(target.row(sections).unwrap_or_else(|| format!("| {} | not measured | | |", target.label)));
    }
    lines.join("\n")
}

impl Target {
    const fn new(label: &'static str, cell: [&'static str; 3], limit: Limit) -> Self {
        Self { label, cell, rival: None, limit, cause: "The cause is not known." }
    }

    const fn versus(self, row: &'static str) -> Self {
        Self { rival: Some(Rival::Row(row)), ..self }
    }

    const fn versus_best(self) -> Self {
        Self { rival: Some(Rival::Best), ..self }
    }

    const fn cause(self, cause: &'static str) -> Self {
        Self { cause, ..self }
    }

    /// Formats the result beside the target. Returns `None` if the results lack a figure.
    fn row(&self, sections: &[Results]) -> Option<String> {
        let [table, row, column] = self.cell;
        let table = Results::find_table(sections, table)?;
        let column = table.column(column)?;
        let mut label = self.label.to_owned();
        let mut unit = table.columns[column].unit.as_str();
        let mut figure = table.cell(row, column)?.clone();
        if let Some(rival) = self.rival {
            let (library, divisor) = rival.figure(table, column)?;
            label = format!("{label}, vs {library}");
            unit = "×";
            figure = figure.number().map_or(figure, |number| Cell::Number(number / divisor));
        }
        // A cell without a number, such as "starves" or "never", is a miss.
        let (sign, limit, is_met) = match self.limit {
            AtMost(max) => ('≤', max, figure.number().is_some_and(|number| number <= max)),
            AtLeast(min) => ('≥', min, figure.number().is_some_and(|number| number >= min)),
        };
        let (result, limit) = (figure.format(unit), Cell::Number(limit).format(unit));
        Some(if is_met {
            format!("| {label} | {result} | {sign} {limit} | |")
        } else {
            format!("| {label} | **{result}** | {sign} {limit} | {} |", self.cause)
        })
    }
}

impl Rival {
    /// Returns the name of the library and its figure.
    fn figure(self, table: &Table, column: usize) -> Option<(&str, f64)> {
        match self {
            Self::Row(row) => {
                let library = peers().find(|peer| row.split(", ").any(|part| part == peer.name))?;
                Some((library.name, table.cell(row, column)?.number()?))
            }
            Self::Best => table.best(column, |name| name != OWN),
        }
    }
}
