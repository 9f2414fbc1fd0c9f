//! Checks rule C6: no state is left behind at the end of a test.

use crate::history::{Event, History};

pub(super) fn check(history: &History) -> Vec<String> {
    let violations = history.lines().iter().filter_map(|line| match &line.event {
        Event::Leftover { what } => Some(format!("left behind: {what}")),
        _ => None,
    });
    violations.collect()
}
