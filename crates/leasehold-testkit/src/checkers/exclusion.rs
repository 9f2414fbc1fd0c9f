//! Checks rule C1: the holds of a lock that are valid at the same time never exceed its capacity.
//!
//! A lock with a lease is not a linearizable mutex, because a hold can end by expiring. This checker therefore compares
//! the intervals of holds instead of ordering calls.
//!
//! A hold lasts from `acquired` to the first of `until`, `release` and `lost`.

use std::collections::BTreeMap;

use crate::history::{History, Hold};

pub(super) fn check(history: &History) -> Vec<String> {
    let mut holds = history.holds();
    // A hold that expired before its acquisition returned was never valid for its holder.
    holds.retain(|hold| hold.acquired < hold.until);
    holds.sort_by(|a, b| (&a.lock, a.acquired).cmp(&(&b.lock, b.acquired)));
    let mut violations = Vec::new();
    let mut active: Vec<&Hold> = Vec::new();
    for hold in &holds {
        active.retain(|other| other.lock == hold.lock && hold.acquired < other.until);
        // Re-entrant holds of one owner count once.
        let others: BTreeMap<_, _> = active
            .iter()
            .filter(|other| other.holder != hold.holder)
            .map(|other| (&other.holder, *other))
            .collect();
        let used: u64 = others.values().map(|other| other.share).sum();
        if used + hold.share > hold.capacity {
            let others: Vec<_> =
                others.values().map(|other| format!("{} with token {}", other.op, other.token)).collect();
            violations.push(format!(
                "{} holds {} with token {}, and so does {}; together they use {} of {}",
                hold.op,
                hold.lock,
                hold.token,
                others.join(", "),
                used + hold.share,
                hold.capacity
            ));
        }
        active.push(hold);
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
}
