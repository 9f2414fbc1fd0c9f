//! Checks rule C2: an acquisition that starts after another has succeeded gets a larger token, and no token has two
//! holders.

use std::collections::BTreeMap;

use crate::history::{History, Hold};

pub(super) fn check(history: &History) -> Vec<String> {
    let mut locks: BTreeMap<String, Vec<Hold>> = BTreeMap::new();
    for hold in history.holds() {
        locks.entry(hold.lock.clone()).or_default().push(hold);
    }
    locks
        .values()
        .flat_map(|holds| duplicate_tokens(holds).into_iter().chain(out_of_order_tokens(holds)))
        .collect()
}

fn duplicate_tokens(holds: &[Hold]) -> Vec<String> {
    let mut holders: BTreeMap<u64, &Hold> = BTreeMap::new();
    let mut violations = Vec::new();
    for hold in holds {
        let first = *holders.entry(hold.token).or_insert(hold);
        if first.holder != hold.holder {
            violations.push(format!(
                "{} and {} got the same token for {}: {}",
                first.op, hold.op, hold.lock, hold.token
            ));
        }
    }
    violations
}

/// `holds` must be sorted by the time they were acquired.
fn out_of_order_tokens(holds: &[Hold]) -> Vec<String> {
    let mut by_start: Vec<&Hold> = holds.iter().collect();
    by_start.sort_by_key(|hold| hold.started);
    let mut by_completion = holds.iter().peekable();
    let mut highest: Option<&Hold> = None;
    let mut violations = Vec::new();
    for hold in by_start {
        while let Some(earlier) = by_completion.next_if(|earlier| earlier.acquired < hold.started) {
            if highest.is_none_or(|highest| highest.token < earlier.token) {
                highest = Some(earlier);
            }
        }
        if let Some(highest) = highest
            && hold.token <= highest.token
            && hold.holder != highest.holder
        {
            violations.push(format!(
                "{} requested {} after {} had acquired it, but its token {} is not greater than {}",
                hold.op, hold.lock, highest.op, hold.token, highest.token
            ));
        }
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::fixtures::{acquire, acquired, history_of};
    use crate::history::Event;

    #[test]
    fn accepts_increasing_tokens_and_overlapping_calls() {
        let history = history_of([
            (0, "1", acquire()),
            (1, "2", acquire()),
            // The two calls overlap, so either may get the smaller token.
            (5, "2", acquired(7, 6)),
            (9, "1", acquired(6, 10)),
            (11, "3", acquire()),
            (12, "3", acquired(9, 20)),
            (12, "4", acquire()),
            (13, "4", acquired(8, 20)),
        ]);
        assert_eq!(check(&history), Vec::<String>::new());
    }

    #[test]
    fn detects_a_token_below_the_highest_earlier_one() {
        let history = history_of([
            (0, "1", acquire()),
            (1, "1", acquired(7, 2)),
            (3, "2", acquire()),
            (4, "2", acquired(10, 5)),
            (6, "3", acquire()),
            (7, "3", acquired(8, 9)),
        ]);
        let violations = check(&history);
        assert_eq!(violations.len(), 1, "{violations:?}");
        assert!(violations[0].starts_with("3 requested"), "{violations:?}");
    }

    #[test]
    fn detects_a_duplicate_token_in_overlapping_calls() {
        let same_token = Event::Acquired { holder: "another".to_owned(), token: 5, until: 9 };
        let history = history_of([
            (0, "1", acquire()),
            (0, "2", acquire()),
            (1, "1", acquired(5, 2)),
            (3, "2", same_token),
        ]);
        assert_eq!(check(&history).len(), 1);
    }
}
