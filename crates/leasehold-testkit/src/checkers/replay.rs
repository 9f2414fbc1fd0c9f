//! Checks rule C4: at the end of a test, the store contains each accepted write exactly once, and no rejected write.
//!
//! Each write reads the stored list, appends its own ID and writes the list back, so a lost update shows as a missing ID.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{Event, History};

pub(super) fn check(history: &History) -> Vec<String> {
    let locks: BTreeMap<String, String> =
        history.holds().into_iter().map(|hold| (hold.op, hold.lock)).collect();
    let writes = history.writes();
    let mut violations = Vec::new();
    for line in history.lines() {
        let Event::Stored { lock, writes: stored } = &line.event else { continue };
        let mut seen = BTreeSet::new();
        for id in stored {
            if !seen.insert(id) {
                violations.push(format!("{lock} stored {id} twice"));
            }
        }
        for write in writes.iter().filter(|write| locks.get(&write.op) == Some(lock)) {
            match (write.accepted, seen.remove(&write.id)) {
                (Some(true), false) => {
                    violations.push(format!("{lock} lost the accepted write {}", write.id));
                }
                (Some(false), true) => {
                    violations.push(format!("{lock} stored the rejected write {}", write.id));
                }
                _ => {}
            }
        }
        violations.extend(seen.iter().map(|id| format!("{lock} stored {id}, which was never written")));
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::fixtures::{acquire, acquired, history_of, stored, write, wrote};

    fn check_write(accepted: Option<bool>, stored: Event) -> Vec<String> {
        check(&history_of([
            (0, "1", acquire()),
            (1, "1", acquired(1, 50)),
            (2, "1", write("x")),
            (3, "1", wrote("x", accepted)),
            (4, "1", write("y")),
            (5, "1", wrote("y", Some(true))),
            (9, "", stored),
        ]))
    }

    #[test]
    fn accepts_contents_that_match_the_replies() {
        for (accepted, stored) in [
            (Some(true), stored(["x", "y"])),
            (Some(false), stored(["y"])),
            (None, stored(["x", "y"])),
            (None, stored(["y"])),
        ] {
            assert_eq!(check_write(accepted, stored), Vec::<String>::new());
        }
    }

    #[test]
    fn detects_missing_rejected_duplicate_and_unknown_writes() {
        for (accepted, stored) in [
            (Some(true), stored(["y"])),
            (Some(false), stored(["x", "y"])),
            (None, stored(["x", "x", "y"])),
            (Some(true), stored(["x", "y", "z"])),
        ] {
            assert_eq!(check_write(accepted, stored.clone()).len(), 1, "{stored:?}");
        }
    }
}
