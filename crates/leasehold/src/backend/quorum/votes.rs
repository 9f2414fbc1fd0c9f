//! What the servers of a quorum have answered, and what that makes.

use std::fmt::Write as _;
use std::time::Duration;

use crate::backend::api::{BackendError, BackendErrorKind, Contention, ServerTime, VoteReply};

/// One server's yes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Yes {
    pub(super) server: usize,
    pub(super) token: u64,
    pub(super) remaining: Duration,
}

/// The answers to one ballot.
#[derive(Debug, Default)]
pub(super) struct Votes {
    pub(super) yes: Vec<Yes>,
    /// They said yes, and count as a no: what they have forgotten may still be held.
    pub(super) young: Vec<usize>,
    /// They said no because somebody has it there.
    pub(super) busy: Vec<(usize, Contention)>,
    /// They have no vote, or could not be asked, or refused: for people.
    pub(super) others: Vec<(usize, String)>,
    /// The owner was ended before at one of them: it can never win there.
    pub(super) void: bool,
    /// When the last of them said so, by its clock.
    pub(super) at: ServerTime,
    /// Who refused for good, a bit each, and why the last of them did.
    refused: u64,
    refusal: Option<BackendErrorKind>,
}

impl Votes {
    /// A server whose process has had its data for less than `settle` has no vote.
    pub(super) fn take_in(&mut self, server: usize, answer: VoteReply, settle: Duration) {
        match answer {
            VoteReply::Yes { token, remaining, age } if age >= settle => {
                self.yes.push(Yes { server, token, remaining });
            }
            VoteReply::Yes { age, .. } => {
                let left = settle.saturating_sub(age);
                let text =
                    format!("was started or emptied a while ago, and counts as a no for another {left:.1?}");
                self.young.push(server);
                self.others.push((server, text));
            }
            VoteReply::Busy(seen) => self.busy.push((server, seen)),
            VoteReply::Void => {
                self.void = true;
                self.others.push((server, "has ended this owner".to_owned()));
            }
        }
    }

    pub(super) fn failed(&mut self, server: usize, fault: BackendError) {
        if !fault.is_temporary() {
            self.refused |= 1 << server;
            self.refusal = Some(fault.kind);
        }
        self.others.push((server, fault.text));
    }

    pub(super) fn has(&self, server: usize) -> bool {
        self.yes.iter().any(|yes| yes.server == server)
    }

    /// Whether that server has answered.
    pub(super) fn knows(&self, server: usize) -> bool {
        self.has(server)
            || self.busy.iter().any(|(busy, _)| *busy == server)
            || self.others.iter().any(|(other, _)| *other == server)
    }

    /// The largest token: the hold's, once a majority will give none below it.
    pub(super) fn token(&self) -> u64 {
        self.yes.iter().map(|yes| yes.token).max().unwrap_or(0)
    }

    /// How long a majority keeps it.
    pub(super) fn remaining(&self, majority: usize) -> Duration {
        nth(self.yes.iter().map(|yes| yes.remaining).collect(), majority)
    }

    /// Why there is no majority. Counts the votes.
    pub(super) fn fault(
        &self,
        servers: usize,
        majority: usize,
        address: impl Fn(usize) -> String,
    ) -> BackendError {
        let mut text = format!("{} of {servers} servers agree, {majority} are needed", self.yes.len());
        for (server, _) in &self.busy {
            let _always = write!(text, "; {}: somebody has it", address(*server));
        }
        for (server, why) in &self.others {
            let _always = write!(text, "; {}: {why}", address(*server));
        }
        let why = self.refusal(servers, majority).unwrap_or(BackendErrorKind::Unavailable);
        BackendError { kind: why, text, may_have_run: true }
    }

    /// Why there can be no majority before somebody sees to it. A few that refuse are no reason: the others may agree
    /// in a moment.
    pub(super) fn refusal(&self, servers: usize, majority: usize) -> Option<BackendErrorKind> {
        self.refusal.filter(|_| servers - (self.refused.count_ones() as usize) < majority)
    }
}

/// How many of so many servers hold a lock.
pub(super) fn majority(servers: usize) -> usize {
    servers / 2 + 1
}

/// The `majority`-th largest: so long, or so much, has a majority.
pub(super) fn nth(mut all: Vec<Duration>, majority: usize) -> Duration {
    all.sort_unstable_by(|a, b| b.cmp(a));
    all.get(majority - 1).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SETTLE: Duration = Duration::from_secs(5);

    fn yes(token: u64, remaining: u64, age: u64) -> VoteReply {
        let (remaining, age) = (Duration::from_secs(remaining), Duration::from_secs(age));
        VoteReply::Yes { token, remaining, age }
    }

    #[test]
    fn a_hold_lasts_as_long_as_a_majority_keeps_it() {
        let mut votes = Votes::default();
        for (server, remaining) in [(0, 9), (1, 3), (2, 5)] {
            votes.take_in(usize::try_from(server).unwrap(), yes(10 + server, remaining, 9), SETTLE);
        }
        assert_eq!(votes.remaining(2), Duration::from_secs(5));
        assert_eq!(votes.token(), 12);
        assert_eq!(votes.remaining(4), Duration::ZERO, "there is none");
    }

    #[test]
    fn two_majorities_have_a_server_in_common() {
        assert!((3..=64).all(|servers| 2 * majority(servers) > servers));
    }

    #[test]
    fn an_error_counts_the_votes() {
        let mut votes = Votes::default();
        votes.take_in(0, yes(1, 1, 5), SETTLE);
        votes.failed(
            1,
            BackendError {
                kind: BackendErrorKind::TimedOut,
                text: "no reply in time".into(),
                may_have_run: true,
            },
        );
        votes.take_in(2, yes(2, 1, 3), SETTLE);
        let fault = votes.fault(3, 2, |server| format!("s{server}"));
        assert!(
            fault.text.starts_with("1 of 3 servers agree, 2 are needed; s1: no reply in time"),
            "{}",
            fault.text
        );
        assert!(fault.text.ends_with("counts as a no for another 2.0s"), "{}", fault.text);
        assert!(fault.is_temporary() && votes.knows(1) && !votes.has(1) && !votes.has(2));
    }

    #[test]
    fn a_refusal_counts_when_no_majority_is_left_without_it() {
        let mut votes = Votes::default();
        let full = || BackendError { kind: BackendErrorKind::Full, text: "OOM".into(), may_have_run: false };
        let why = |votes: &Votes| votes.fault(5, 3, |server| format!("s{server}")).kind;
        for server in [0, 1, 1] {
            votes.failed(server, full());
            assert_eq!(why(&votes), BackendErrorKind::Unavailable);
        }
        votes.failed(2, full());
        assert_eq!(why(&votes), BackendErrorKind::Full);
    }
}
