//! Checks rule C3: the tokens of a fenced store's accepted writes never decrease, and the store accepts no write that
//! an older holder sent after a newer holder's claim.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{Event, History, Hold};

pub(super) fn check(history: &History) -> Vec<String> {
    let holds: BTreeMap<String, Hold> =
        history.holds().into_iter().map(|hold| (hold.op.clone(), hold)).collect();
    let writes = history.writes();
    let mut violations = Vec::new();

    let tokens: BTreeMap<&str, &Hold> =
        writes.iter().filter_map(|write| Some((write.id.as_str(), holds.get(&write.op)?))).collect();
    for line in history.lines() {
        let Event::Stored { lock, writes } = &line.event else { continue };
        let known: Vec<_> =
            writes.iter().filter_map(|id| Some((id, tokens.get(id.as_str())?.token))).collect();
        for pair in known.windows(2) {
            let [(first, first_token), (second, second_token)] = pair else { continue };
            if second_token < first_token {
                violations.push(format!(
                    "{lock} stored {second} (token {second_token}) after {first} (token {first_token})"
                ));
            }
        }
    }

    let accepted: BTreeSet<&str> =
        writes.iter().filter(|write| write.accepted == Some(true)).map(|write| write.id.as_str()).collect();
    // For each lock, the hold with the highest token claimed so far.
    let mut highest_claims: BTreeMap<&str, &Hold> = BTreeMap::new();
    for line in history.lines() {
        let Some(hold) = holds.get(&line.op) else { continue };
        match &line.event {
            Event::Claimed => {
                let highest = highest_claims.entry(&hold.lock).or_insert(hold);
                if highest.token < hold.token {
                    *highest = hold;
                }
            }
            Event::Write { id } => {
                if let Some(highest) = highest_claims.get(hold.lock.as_str())
                    && accepted.contains(id.as_str())
                    && hold.token < highest.token
                {
                    violations.push(format!(
                        "{id} (token {}) was accepted after {} had claimed {} with token {}",
                        hold.token, highest.op, hold.lock, highest.token
                    ));
                }
            }
            _ => {}
        }
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::fixtures::{acquire, acquired, history_of, stored, write, wrote};

    #[test]
    fn accepts_writes_in_token_order_and_rejected_writes() {
        let history = history_of([
            (0, "1", acquire()),
            (1, "1", acquired(1, 50)),
            (2, "1", Event::Claimed),
            (3, "1", write("x")),
            (4, "2", acquire()),
            (5, "2", acquired(2, 50)),
            (6, "2", Event::Claimed),
            // This write was sent before the claim, so it is valid even though its reply came later.
            (7, "1", wrote("x", Some(true))),
            (8, "1", write("late")),
            (9, "1", wrote("late", Some(false))),
            (10, "2", write("y")),
            (11, "2", wrote("y", None)),
            (12, "2", write("z")),
            (13, "2", wrote("z", Some(true))),
            (14, "", stored(["x", "y", "z"])),
        ]);
        assert_eq!(check(&history), Vec::<String>::new());
    }

    #[test]
    fn detects_a_write_after_a_newer_claim() {
        let history = history_of([
            (0, "1", acquire()),
            (1, "1", acquired(1, 50)),
            (2, "1", Event::Claimed),
            (4, "2", acquire()),
            (5, "2", acquired(2, 50)),
            (6, "2", Event::Claimed),
            (8, "1", write("late")),
            (9, "1", wrote("late", Some(true))),
        ]);
        assert_eq!(check(&history).len(), 1);
    }

    #[test]
    fn detects_decreasing_tokens_in_the_store() {
        let history = history_of([
            (0, "1", acquire()),
            (1, "1", acquired(1, 50)),
            (2, "1", write("x")),
            (4, "2", acquire()),
            (5, "2", acquired(2, 50)),
            (6, "2", write("y")),
            (12, "", stored(["y", "x"])),
        ]);
        assert_eq!(check(&history).len(), 1);
    }
}
