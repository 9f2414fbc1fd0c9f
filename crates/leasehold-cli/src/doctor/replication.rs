//! Evaluates whether locks wait for all replicas of a primary, and what a failover then guarantees. Performs no I/O.

use std::time::Duration;

use leasehold::__command::{COSTLY_WAIT, SLOW_WAIT};
use leasehold::__command::{HeldBy, LOST_REPLICA_PAUSE};

use super::finding::{Finding, Grade};
use super::server_info::ServerInfo;
use super::test_write::TestWrite;
use crate::settings::Acknowledgement;
use crate::text::format_duration;

/// The servers that a client asks before it stops waiting for a replica.
#[derive(Debug, Clone, Copy)]
pub(super) enum Witnesses {
    None,
    /// The number of Sentinels in the URL.
    Sentinels(usize),
    /// The URL omits a Sentinel, which could lead a failover unnoticed.
    SomeSentinels,
    Primaries(usize),
}

pub(super) fn check(
    primary: &ServerInfo,
    acknowledgement: Acknowledgement,
    witnesses: Witnesses,
    lease: Duration,
) -> Vec<Finding> {
    let replicas = replicas(primary, acknowledgement);
    if replicas.grade == Grade::Fail {
        // No lock can be acquired, so the other checks do not apply.
        return vec![replicas];
    }
    let waits_for_all = replicas.grade == Grade::Ok;
    let mut findings = vec![replicas];
    if let TestWrite::Acknowledged { count: 1.., delay } = primary.test_write {
        if acknowledgement != Acknowledgement::Off {
            findings.push(replica_delay(delay));
        }
        if acknowledgement == Acknowledgement::Automatic {
            findings.push(lease_length(lease));
        }
    }
    if primary.replica_count() > 0 || !waits_for_all {
        findings.push(guarantee(primary, waits_for_all, acknowledgement, witnesses));
    }
    findings
}

fn replicas(primary: &ServerInfo, acknowledgement: Acknowledgement) -> Finding {
    const WHAT: &str = "replicas";
    const RESTORE: &str = "a failover to a replica that is behind can lose locks: restore it, or remove it; \
        Sentinels remember a removed one until SENTINEL RESET, and a cluster until CLUSTER FORGET";
    let all = primary.replica_count();
    let acknowledged = primary.test_write.count();
    match (acknowledgement, &primary.test_write) {
        (Acknowledgement::Off, _) if all > 0 => Finding::warn(
            WHAT,
            format!("{all}, but acknowledgement is off"),
            "a failover can lose recently acquired locks: remove --replicas 0, or the setting replicas=0",
        ),
        (_, TestWrite::WriteFailed(error)) => Finding::warn(
            WHAT,
            format!("unknown, because a test write failed: {error}"),
            "check that all replicas are connected and up to date",
        ),
        (Acknowledgement::Strict(_), TestWrite::WaitFailed(error)) => Finding::fail(
            WHAT,
            format!("WAIT failed: {error}"),
            "no lock can be acquired or renewed: allow WAIT, or remove --replicas",
        ),
        (_, TestWrite::WaitFailed(error)) => Finding::warn(
            WHAT,
            format!("WAIT failed: {error}"),
            "locks do not wait for any replica if the server refuses the command, and can fail after another error: \
             allow WAIT, with +wait in an ACL, or use --replicas 0",
        ),
        (Acknowledgement::Strict(required), _) if acknowledged < required => Finding::fail(
            WHAT,
            format!("{acknowledged}, and {required} must acknowledge a lock"),
            "no lock can be acquired or renewed: restore the missing replicas, or lower or remove --replicas",
        ),
        _ if acknowledged < all => {
            Finding::warn(WHAT, format!("{acknowledged} of {all} acknowledged a test write"), RESTORE)
        }
        (Acknowledgement::Strict(required), _) => {
            let found = format!("{all}, and {required} must acknowledge a lock");
            let advice = format!(
                "a failover can lose recently acquired locks: use --replicas {all}, or remove --replicas"
            );
            if required < all { Finding::warn(WHAT, found, advice) } else { Finding::ok(WHAT, found) }
        }
        (_, TestWrite::Skipped) => Finding::ok(WHAT, "none connected"),
        _ if all == 0 => Finding::ok(WHAT, "none visible, and none acknowledged a test write"),
        _ => Finding::ok(WHAT, format!("{all}, and locks wait for every replica")),
    }
}

fn replica_delay(delay: Duration) -> Finding {
    const WHAT: &str = "replica delay";
    let found = format!("the replicas acknowledge a write in {:.1} ms", delay.as_secs_f64() * 1e3);
    if delay <= COSTLY_WAIT {
        return Finding::ok(WHAT, found);
    }
    let advice = format!(
        "each acquisition and fenced call waits for the slowest replica, so a contended lock serves at most {:.0} holds \
         per second, or half as many with a fenced call in each: move a distant replica closer or detach it, set \
         repl-disable-tcp-nodelay no, or use --replicas 0 and check fencing tokens in your stores; \
         on Redis 8.6 or 8.8, set io-threads 1, because with more threads a quiet server can take 50 to 90 ms for \
         each WAIT",
        delay.as_secs_f64().recip().ceil()
    );
    Finding::warn(WHAT, found, advice)
}

fn lease_length(lease: Duration) -> Finding {
    const WHAT: &str = "lease";
    let length = format_duration(lease);
    let needed = HeldBy::Command.lease(LOST_REPLICA_PAUSE);
    if lease >= needed {
        return Finding::ok(WHAT, format!("{length}, which outlasts the wait for a failed replica"));
    }
    let advice = format!("a job can lose its lock when a replica fails: use --ttl {}s", needed.as_secs());
    Finding::warn(WHAT, length, advice)
}

/// States what a failover guarantees. `waits_for_all` is whether a lock now waits for every replica.
fn guarantee(
    primary: &ServerInfo,
    waits_for_all: bool,
    acknowledgement: Acknowledgement,
    witnesses: Witnesses,
) -> Finding {
    const WHAT: &str = "guarantee";
    const BY_DEFAULT: &str =
        "a failover gives no second holder if all replicas have kept up for the last 10 s";
    let is_strict = acknowledgement.is_strict();
    let is_too_slow =
        matches!(primary.test_write, TestWrite::Acknowledged { delay, .. } if delay > SLOW_WAIT);
    if !waits_for_all || (is_too_slow && !is_strict) {
        return Finding::warn(
            WHAT,
            "none: a failover can give a second holder",
            "follow the advice on the replicas above, or check fencing tokens in your stores",
        );
    }
    if is_strict {
        return Finding::ok(
            WHAT,
            "a failover gives no second holder, because every replica must acknowledge a lock",
        );
    }
    let limitation = match witnesses {
        Witnesses::Sentinels(3..) | Witnesses::Primaries(3..) => {
            return Finding::ok(WHAT, BY_DEFAULT);
        }
        Witnesses::Sentinels(_) => "with fewer than three Sentinels in the URL",
        Witnesses::SomeSentinels => "with only some of the Sentinels in the URL",
        Witnesses::Primaries(_) => "with fewer than three primaries",
        Witnesses::None => "behind one address",
    };
    // Each command is a new client, which cannot notice that a replica has just been promoted.
    Finding::ok(WHAT, format!("{limitation}, {BY_DEFAULT}, and the old primary stops its writes first"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the grades of `replicas` and `guarantee` for a primary with two replicas.
    fn grades(acknowledgement: Acknowledgement, count: u32, delay: Duration) -> [Grade; 2] {
        let test_write = TestWrite::Acknowledged { count, delay };
        let primary = ServerInfo { known_replicas: 2, test_write, ..ServerInfo::default() };
        let findings = check(&primary, acknowledgement, Witnesses::None, Duration::from_secs(30));
        [findings[0].grade, findings[findings.len() - 1].grade]
    }

    #[test]
    fn a_guarantee_needs_a_wait_for_every_replica() {
        use Acknowledgement::{Automatic, Strict};
        use Grade::{Ok, Warn};
        assert_eq!(grades(Strict(2), 2, Duration::ZERO), [Ok, Ok]);
        assert_eq!(grades(Strict(1), 2, Duration::ZERO), [Warn, Warn]);
        assert_eq!(grades(Strict(1), 1, Duration::ZERO), [Warn, Warn]);
        assert_eq!(grades(Automatic, 1, Duration::ZERO), [Warn, Warn]);
        let slow = Duration::from_millis(700);
        assert_eq!(grades(Automatic, 2, slow), [Ok, Warn]);
        assert_eq!(grades(Strict(2), 2, slow), [Ok, Ok]);
    }
}
