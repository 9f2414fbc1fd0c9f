//! Checks rule C5: every acquisition returns in time, every loss is reported in time, and a lost hold stays lost.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::history::{Event, History};

pub(super) fn check(history: &History, bound: Duration) -> Vec<String> {
    let bound = u64::try_from(bound.as_micros()).unwrap_or(u64::MAX);
    let mut violations = slow_acquisitions(history, bound);
    violations.extend(unreported_losses(history, bound));
    violations.extend(revived_holds(history));
    violations
}

/// Finds acquisitions that never returned, or returned more than `bound` after both their start and the last fault.
fn slow_acquisitions(history: &History, bound: u64) -> Vec<String> {
    let faults_ended =
        history.lines().iter().rfind(|line| line.event == Event::FaultsEnded).map_or(0, |line| line.at);
    let mut pending = BTreeMap::new();
    let mut violations = Vec::new();
    for line in history.lines() {
        match &line.event {
            Event::Acquire { lock, .. } => {
                pending.insert(line.op.as_str(), (line.at, lock));
            }
            Event::Acquired { .. } | Event::GaveUp { .. } => {
                let Some((started, lock)) = pending.remove(line.op.as_str()) else { continue };
                let waited = line.at.saturating_sub(started.max(faults_ended));
                if waited > bound {
                    violations
                        .push(format!("{} waited {waited} us for {lock} while no fault was active", line.op));
                }
            }
            Event::Died { process } => {
                pending.retain(|op, _| op.rsplit_once('.').is_none_or(|(prefix, _)| prefix != process));
            }
            _ => {}
        }
    }
    violations
        .extend(pending.iter().map(|(op, (_, lock))| format!("{op} waits for {lock} and never returned")));
    violations
}

/// Finds holds that were still considered valid more than `bound` after their record was deleted.
fn unreported_losses(history: &History, bound: u64) -> Vec<String> {
    let holds = history.holds();
    let mut violations = Vec::new();
    for line in history.lines() {
        let Event::Removed { lock } = &line.event else { continue };
        let valid_too_long = |until: u64| until.saturating_sub(line.at) > bound;
        let affected = holds.iter().filter(|hold| hold.lock == *lock && hold.acquired < line.at);
        for hold in affected.filter(|hold| valid_too_long(hold.until)) {
            violations.push(format!("{} was not notified in time that it lost {lock}", hold.op));
        }
    }
    violations
}

/// Finds holds that were reported as held after they were reported as lost.
fn revived_holds(history: &History) -> Vec<String> {
    let mut lost = BTreeSet::new();
    let mut violations = Vec::new();
    for line in history.lines() {
        match &line.event {
            Event::Lost { .. } => {
                lost.insert(line.op.as_str());
            }
            Event::Held { .. } if lost.contains(line.op.as_str()) => {
                violations.push(format!("{} was reported as held after it was lost", line.op));
            }
            _ => {}
        }
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::fixtures::{acquire, acquired, history_of};

    const BOUND: Duration = Duration::from_micros(100);

    fn gone() -> Event {
        Event::Lost { reason: "gone".to_owned() }
    }

    fn removed() -> Event {
        Event::Removed { lock: "a".to_owned() }
    }

    #[test]
    fn measures_from_the_last_fault_and_ignores_killed_processes() {
        let history = history_of([
            (0, "1.1", acquire()),
            (1, "1.2", acquire()),
            (2, "2.1", acquire()),
            (1_000, "", Event::FaultsEnded),
            (1_099, "1.2", acquired(1, 2_000)),
            (1_100, "1.1", Event::GaveUp { why: "busy".to_owned() }),
            (1_100, "", removed()),
            (1_200, "1.2", gone()),
            (1_200, "", Event::Died { process: "2".to_owned() }),
        ]);
        assert_eq!(check(&history, BOUND), Vec::<String>::new());
    }

    #[test]
    fn a_deleted_record_affects_only_its_holder() {
        let history = history_of([
            (0, "1", Event::acquire("b")),
            (1, "1", acquired(1, 900)),
            (2, "1", Event::Held { until: 990 }),
            (3, "", removed()),
            (3, "2", acquire()),
            (3, "2", acquired(1, 900)),
        ]);
        assert_eq!(check(&history, BOUND), Vec::<String>::new());
    }

    #[test]
    fn detects_slow_and_unfinished_acquisitions() {
        let history = history_of([(0, "1", acquire()), (0, "2", acquire()), (101, "1", acquired(1, 200))]);
        assert_eq!(check(&history, BOUND).len(), 2);
    }

    #[test]
    fn detects_an_unreported_loss() {
        let history = history_of([(0, "1", acquire()), (1, "1", acquired(1, 900)), (2, "", removed())]);
        assert_eq!(check(&history, BOUND).len(), 1);
    }

    #[test]
    fn detects_a_lost_hold_reported_as_held() {
        let history = history_of([
            (0, "1", acquire()),
            (1, "1", acquired(1, 50)),
            (2, "1", gone()),
            (3, "1", Event::Held { until: 90 }),
        ]);
        assert_eq!(check(&history, BOUND).len(), 1);
    }
}
