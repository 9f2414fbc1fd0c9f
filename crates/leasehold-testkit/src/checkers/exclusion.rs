//! Checks rule C1: the holds of a lock that are valid at the same time never exceed its capacity.
//!
//! A lock with a lease is not a linearizable mutex, because a hold can end by expiring. This checker therefore compares
//! the intervals of holds instead of ordering calls.
//!
//! A hold lasts from `acquired` to the first of `until`, `release` and `lost`. Closing its client ends it too, unless
//! work executes under it.
//!
//! The same rule applies within each scope. There the calls compete for the share that the scope holds.

use std::collections::BTreeMap;

use crate::history::{History, Hold};

/// A hold as one of the competitors for a lock or for a scope.
struct Competitor<'a> {
    hold: &'a Hold,
    /// Competitors with the same party count once.
    party: &'a str,
    capacity: u64,
}

pub(super) fn check(history: &History) -> Vec<String> {
    let holds = history.holds();
    let by_op: BTreeMap<_, _> = holds.iter().map(|hold| (&hold.op, hold)).collect();
    let mut contests: BTreeMap<String, Vec<Competitor<'_>>> = BTreeMap::new();
    // A hold that expired before its acquisition returned was never valid for its holder.
    for hold in holds.iter().filter(|hold| hold.acquired < hold.until) {
        let competitor = Competitor { hold, party: &hold.holder, capacity: hold.capacity };
        contests.entry(hold.lock.clone()).or_default().push(competitor);
        // Spawned work can outlive the calls that enclose it, so it also competes on behalf of each of them.
        let mut call = hold;
        while let Some(scope) = call.within.as_ref().and_then(|op| by_op.get(op)) {
            let competitor = Competitor { hold, party: &call.op, capacity: scope.share };
            contests
                .entry(format!("{} in the scope of {}", hold.lock, scope.op))
                .or_default()
                .push(competitor);
            call = scope;
        }
    }
    contests.iter().flat_map(|(name, competitors)| overlaps(name, competitors)).collect()
}

/// `competitors` must be sorted by the time they were acquired.
fn overlaps(name: &str, competitors: &[Competitor<'_>]) -> Vec<String> {
    let mut violations = Vec::new();
    let mut active: Vec<&Competitor<'_>> = Vec::new();
    for competitor in competitors {
        let Competitor { hold, party, capacity } = *competitor;
        active.retain(|other| hold.acquired < other.hold.until);
        // Each other party counts with its largest share.
        let mut others: BTreeMap<&str, &Hold> = BTreeMap::new();
        for other in active.iter().filter(|other| other.party != party) {
            let largest = others.entry(other.party).or_insert(other.hold);
            if largest.share < other.hold.share {
                *largest = other.hold;
            }
        }
        let used = hold.share + others.values().map(|other| other.share).sum::<u64>();
        if used > capacity {
            let others: Vec<_> =
                others.values().map(|other| format!("{} with token {}", other.op, other.token)).collect();
            violations.push(format!(
                "{} holds {name} with token {}, and so does {}; together they use {used} of {capacity}",
                hold.op,
                hold.token,
                others.join(", "),
            ));
        }
        active.push(competitor);
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::fixtures::{acquire, acquired, history_of};
    use crate::history::Event;

    #[test]
    fn accepts_consecutive_holds() {
        let history = history_of([
            (0, "1", acquire()),
            (1, "2", acquire()),
            (10, "1", acquired(1, 100)),
            (20, "1", Event::Release),
            (21, "2", acquired(2, 120)),
            (30, "2", Event::Held { until: 130 }),
            // The second hold expires without its holder checking it again.
            (125, "3", acquire()),
            (130, "3", acquired(3, 200)),
            (140, "3", Event::Lost { reason: "gone".to_owned() }),
            (141, "4", acquire()),
            (142, "4", acquired(4, 300)),
        ]);
        assert_eq!(check(&history), Vec::<String>::new());
    }

    #[test]
    fn detects_a_lease_that_overlaps_the_next_hold() {
        let history = history_of([
            (0, "1", acquire()),
            (10, "1", acquired(1, 100)),
            (50, "1", Event::Held { until: 160 }),
            (60, "2", acquire()),
            (150, "2", acquired(2, 200)),
            (170, "3", acquire()),
            (199, "3", acquired(3, 300)),
        ]);
        assert_eq!(check(&history).len(), 2, "the second hold overlaps the first and the third");
    }

    #[test]
    fn detects_every_overlap_with_a_long_hold() {
        let history = history_of([
            (0, "1", acquire()),
            (10, "1", acquired(1, 1_000)),
            (11, "2", acquire()),
            (20, "2", acquired(2, 30)),
            (31, "3", acquire()),
            (40, "3", acquired(3, 50)),
        ]);
        assert_eq!(check(&history).len(), 2);
    }

    #[test]
    fn ignores_a_hold_that_expired_before_it_was_returned() {
        let history = history_of([
            (0, "1", acquire()),
            (10, "1", acquired(1, 100)),
            (11, "2", acquire()),
            (20, "2", acquired(2, 20)),
        ]);
        assert_eq!(check(&history), Vec::<String>::new());
    }

    #[test]
    fn accepts_reentry_and_holds_of_other_locks() {
        let other_lock = Event::acquire("b");
        let history = history_of([
            (0, "1", acquire()),
            (0, "2", acquire()),
            (0, "3", other_lock),
            (10, "1", acquired(1, 100)),
            (11, "2", acquired(1, 100)),
            (12, "3", acquired(2, 100)),
        ]);
        assert_eq!(check(&history), Vec::<String>::new());
    }

    fn share(share: u64, of: u64) -> Event {
        Event::Acquire { lock: "a".to_owned(), share, of }
    }

    #[test]
    fn readers_overlap_only_readers() {
        const ALL: u64 = 1 << 32;
        let history = history_of([
            (0, "1", share(1, ALL)),
            (0, "2", share(1, ALL)),
            (0, "3", share(ALL, ALL)),
            (0, "4", share(1, ALL)),
            (10, "1", acquired(1, 100)),
            (20, "2", acquired(2, 100)),
            (100, "3", acquired(3, 200)),
        ]);
        assert_eq!(check(&history), Vec::<String>::new());
        for (at, until) in [(99, 150), (150, 250)] {
            let one_more = history_of([(0, "4", share(1, ALL)), (at, "4", acquired(4, until))]);
            assert_eq!(
                check(&History::new([history.lines(), one_more.lines()].concat())).len(),
                1,
                "a reader overlaps the writer"
            );
        }
    }

    #[test]
    fn permits_in_use_never_exceed_the_size() {
        let history = history_of([
            (0, "1", share(2, 3)),
            (0, "2", share(1, 3)),
            (0, "3", share(1, 3)),
            (10, "1", acquired(1, 100)),
            (20, "2", acquired(2, 50)),
            (50, "3", acquired(3, 70)),
        ]);
        assert_eq!(check(&history), Vec::<String>::new());
        let one_more = history_of([(0, "4", share(1, 3)), (69, "4", acquired(4, 90))]);
        assert_eq!(check(&History::new([history.lines(), one_more.lines()].concat())).len(), 1);
    }

    fn work(within: Option<&str>) -> Event {
        Event::Work { within: within.map(str::to_owned) }
    }

    #[test]
    fn closing_ends_a_hold_unless_it_has_work() {
        let plain = history_of([
            (0, "p.1", acquire()),
            (0, "q.2", acquire()),
            (10, "p.1", acquired(1, 100)),
            (20, "", Event::Closing { process: "p".to_owned() }),
            (30, "q.2", acquired(2, 200)),
        ]);
        assert_eq!(check(&plain), Vec::<String>::new());
        let with_work = history_of([(10, "p.1", work(None))]);
        assert_eq!(check(&History::new([plain.lines(), with_work.lines()].concat())).len(), 1);
    }

    #[test]
    fn calls_in_a_scope_never_exceed_its_share() {
        let history = history_of([
            (0, "scope", share(2, 5)),
            (0, "1", share(1, 5)),
            (0, "2", share(1, 5)),
            (10, "scope", acquired(1, 100)),
            (20, "1", acquired(1, 100)),
            (20, "1", work(Some("scope"))),
            (30, "2", acquired(1, 50)),
            (30, "2", work(Some("scope"))),
        ]);
        assert_eq!(check(&history), Vec::<String>::new());
        for (at, violations) in [(49, 1), (50, 0)] {
            let third = history_of([
                (0, "3", share(1, 5)),
                (at, "3", acquired(1, 60)),
                (at, "3", work(Some("scope"))),
            ]);
            assert_eq!(check(&History::new([history.lines(), third.lines()].concat())).len(), violations);
        }
    }

    #[test]
    fn nested_work_counts_for_the_call_that_it_outlives() {
        let history = history_of([
            (10, "scope", acquired(1, 100)),
            (20, "outer", acquired(1, 100)),
            (20, "outer", work(Some("scope"))),
            (30, "nested", acquired(1, 100)),
            (30, "nested", work(Some("outer"))),
            (40, "outer", Event::Release),
        ]);
        assert_eq!(check(&history), Vec::<String>::new());
        let next = history_of([(50, "next", acquired(1, 100)), (50, "next", work(Some("scope")))]);
        assert_eq!(check(&History::new([history.lines(), next.lines()].concat())).len(), 1);
    }
}
