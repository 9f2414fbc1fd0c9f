//! The error for a request that did not get a majority.

use std::collections::BTreeMap;

use super::member::Member;
use super::votes::{Dissent, Votes, majority};
use crate::backend::api::{BackendError, BackendErrorKind};

/// Why servers are missing from the majority, in the order in which the message lists them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Problem {
    Unreachable,
    Refused,
    Settling,
    Busy,
    OwnerEnded,
    NotHeld,
}

impl Problem {
    fn predicate(self, servers: usize) -> &'static str {
        match (self, servers) {
            (Self::Unreachable, 1) => "is unreachable",
            (Self::Unreachable, _) => "are unreachable",
            (Self::Refused, _) => "refused the request",
            (Self::Settling, _) => "cannot vote yet",
            (Self::Busy, _) => "reported another holder",
            (Self::OwnerEnded, _) => "already cancelled this attempt",
            (Self::NotHeld, _) => "did not have the hold",
        }
    }
}

/// Returns an error that lists the servers by problem, followed by each distinct cause.
///
/// It is temporary, unless permanent errors alone leave no majority.
pub(super) fn no_majority(members: &[Member], votes: &Votes) -> BackendError {
    let kind = votes.refusal(members.len()).unwrap_or(BackendErrorKind::Unavailable);
    if kind == BackendErrorKind::Closed {
        return BackendError { may_have_run: true, ..BackendError::closed() };
    }
    let mut problems: BTreeMap<Problem, Vec<&str>> = BTreeMap::new();
    // The first message for each cause. Two messages have the same cause if they differ only in the address.
    let mut causes = BTreeMap::new();
    let mut detail = None;
    for (server, member) in members.iter().enumerate() {
        let Some((problem, cause)) = diagnose(server, member, votes) else { continue };
        problems.entry(problem).or_default().push(&member.address);
        if let Some(cause) = cause {
            // The detail must fit the kind: another primitive for `OtherKind`, and otherwise an I/O error.
            if (cause.kind == BackendErrorKind::OtherKind) == (kind == BackendErrorKind::OtherKind) {
                detail = detail.or(cause.detail);
            }
            causes.entry((problem, cause.message.replace(&member.address, ""))).or_insert(cause.message);
        }
    }
    let mut parts = Vec::new();
    for (problem, addresses) in problems {
        let total = if parts.is_empty() { format!(" of {} servers", members.len()) } else { String::new() };
        let count = addresses.len();
        parts.push(format!("{count}{total} {} ({})", problem.predicate(count), addresses.join(", ")));
    }
    if parts.is_empty() {
        parts.push(format!("{} of {} servers confirmed the request", votes.yes.len(), members.len()));
    }
    let summary = format!("{}, and {} are needed", parts.join(", "), majority(members.len()));
    let sentences: Vec<_> = std::iter::once(summary).chain(causes.into_values()).collect();
    BackendError::maybe_applied(kind, sentences.join("; ")).with_detail(detail)
}

fn diagnose(server: usize, member: &Member, votes: &Votes) -> Option<(Problem, Option<BackendError>)> {
    Some(match votes.dissent.get(&server) {
        Some(Dissent::Failed(error)) => {
            let unreachable =
                matches!(error.kind, BackendErrorKind::Unavailable | BackendErrorKind::TimedOut);
            (if unreachable { Problem::Unreachable } else { Problem::Refused }, Some(error.clone()))
        }
        Some(Dissent::Settling(wait)) => {
            let address = &member.address;
            let seconds = wait.as_millis().div_ceil(1_000);
            let cause = format!("{address} was started or emptied recently, so try again in {seconds} s");
            (Problem::Settling, Some(BackendError::not_applied(BackendErrorKind::Refusing, cause)))
        }
        Some(Dissent::OwnerEnded) => (Problem::OwnerEnded, None),
        Some(Dissent::NotHeld) => (Problem::NotHeld, None),
        None if votes.is_busy(server) => (Problem::Busy, None),
        // The request was not sent to this server, or did not wait for it.
        None if !votes.is_yes(server) && member.is_skipped(member.clock.now()) => {
            (Problem::Unreachable, Some(member.unavailable()))
        }
        None => return None,
    })
}

#[cfg(test)]
mod tests;
