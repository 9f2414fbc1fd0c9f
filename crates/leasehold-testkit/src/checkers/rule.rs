//! The list of rules, and the assertion that runs their checkers.

use std::fmt;
use std::time::Duration;

use super::{exclusion, fence, leftovers, progress, replay, tokens};
use crate::history::History;
use crate::random::random_id;

/// A property that a history must satisfy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    /// C1: the holds of a lock that are valid at the same time never exceed its capacity, and the calls in a scope
    /// never exceed what the scope holds. This relies on the lock's assumptions: clocks run at the right rate, and the
    /// server does not lose keys.
    Exclusion,
    /// C2: tokens increase from one hold to the next, and no token has two holders.
    Tokens,
    /// C3: a store accepts no write from an older holder after a newer holder's claim.
    Fence,
    /// C4: a store contains exactly the writes that it accepted.
    Replay,
    /// C5: once faults have ended, every acquisition returns and every loss is reported within this time.
    Progress(Duration),
    /// C6: no state is left behind at the end of the test.
    Leftovers,
}

impl Rule {
    /// Returns one message for each violation of this rule in `history`.
    #[must_use]
    pub fn check(self, history: &History) -> Vec<String> {
        match self {
            Self::Exclusion => exclusion::check(history),
            Self::Tokens => tokens::check(history),
            Self::Fence => fence::check(history),
            Self::Replay => replay::check(history),
            Self::Progress(bound) => progress::check(history, bound),
            Self::Leftovers => leftovers::check(history),
        }
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Exclusion => "C1 exclusion",
            Self::Tokens => "C2 tokens",
            Self::Fence => "C3 fence",
            Self::Replay => "C4 replay",
            Self::Progress(_) => "C5 progress",
            Self::Leftovers => "C6 leftovers",
        })
    }
}

/// Asserts that `history` satisfies `rules`.
///
/// # Panics
/// If a rule is violated. The message lists the violations and names the file in which the history was saved.
#[track_caller]
pub fn assert_rules(history: &History, rules: &[Rule]) {
    let violations = rules.iter().flat_map(|rule| {
        // Limit the output per rule, so that one rule cannot hide the others.
        rule.check(history).into_iter().take(10).map(move |message| format!("{rule}: {message}"))
    });
    let violations: Vec<String> = violations.collect();
    if violations.is_empty() {
        return;
    }
    let path = std::env::temp_dir().join(format!("leasehold-history-{}.jsonl", random_id()));
    let saved = match history.save(&path) {
        Ok(()) => path.display().to_string(),
        Err(error) => format!("not saved: {error}"),
    };
    panic!("{}\nhistory: {saved}", violations.join("\n"));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::fixtures::{acquire, acquired, history_of, stored, write};
    use crate::history::{Event, Line};

    #[test]
    fn reports_every_violated_rule_and_saves_the_history() {
        let same_token = Event::Acquired { holder: "another".to_owned(), token: 5, until: 60 };
        let history = history_of([
            (0, "1", acquire()),
            (0, "2", acquire()),
            (0, "4", acquire()),
            (1, "1", acquired(5, 50)),
            (2, "2", same_token),
            (61, "3", acquire()),
            (62, "3", acquired(4, 90)),
            (63, "1", write("x")),
            (64, "3", write("y")),
            (70, "", stored(["x", "y", "z"])),
            (71, "", Event::Leftover { what: "a key".to_owned() }),
        ]);
        let all = [
            (Rule::Exclusion, "C1 exclusion: 2 holds a with token 5, and so does 1"),
            (Rule::Tokens, "C2 tokens: 1 and 2 got the same token for a: 5"),
            (Rule::Fence, "C3 fence: a stored y (token 4) after x (token 5)"),
            (Rule::Replay, "C4 replay: a stored z, which was never written"),
            (Rule::Progress(Duration::from_secs(1)), "C5 progress: 4 waits for a"),
            (Rule::Leftovers, "C6 leftovers: left behind: a key"),
        ];
        let outcome = std::panic::catch_unwind(|| assert_rules(&history, &all.map(|(rule, _)| rule)));
        let message = *outcome.unwrap_err().downcast::<String>().unwrap();
        for (_, expected) in all {
            assert!(message.contains(expected), "{message}");
        }
        let (_, path) = message.rsplit_once("history: ").unwrap();
        let saved = std::fs::read_to_string(path).unwrap();
        let saved: Vec<Line> = saved.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        std::fs::remove_file(path).unwrap();
        assert_eq!(saved, history.lines());
        assert_rules(&History::default(), &all.map(|(rule, _)| rule));
    }
}
