//! Evaluates what is specific to Sentinel and clusters. Performs no I/O.

use std::time::Duration;

use leasehold::__command::{Detector, GROWN_LEASE, HeldBy};
use leasehold::{ConnectionInfo, Topology};

use super::checks::REPLICA_TOLERANCE_MS;
use super::finding::Finding;
use super::migrations;
use super::server_info::{Offset, ServerInfo};
use crate::text::format_duration;

/// Returns `None` if the topology could not be detected.
pub(super) fn describe(topology: Topology, primaries: &[ConnectionInfo]) -> Option<Finding> {
    let addresses = primaries.iter().map(ConnectionInfo::address).collect::<Vec<_>>().join(", ");
    let found = match topology {
        Topology::Standalone => format!("standalone server at {addresses}"),
        Topology::Sentinel => format!("Sentinel, with the primary at {addresses}"),
        Topology::Cluster if primaries.len() == 1 => "cluster of 1 shard".to_owned(),
        Topology::Cluster => format!("cluster of {} shards", primaries.len()),
        Topology::Proxy => format!("proxy at {addresses}"),
        _ => return None,
    };
    Some(Finding::ok("topology", found))
}

/// Checks the primary of one shard of a cluster.
pub(super) fn check_shard(primary: &ServerInfo, lease: Option<Duration>, is_strict: bool) -> Vec<Finding> {
    let timeout = primary.config(Detector::Cluster.setting()).and_then(|ms| ms.parse().ok());
    let timeout = timeout.map(Duration::from_millis);
    let mut findings = vec![migrations::check(primary)];
    findings.extend(check_outage(primary, Detector::Cluster, timeout, lease, is_strict));
    if primary.config("cluster-require-full-coverage") == Some("yes") {
        findings.push(Finding::warn(
            "coverage",
            "this shard stops while any other shard is down",
            "set cluster-require-full-coverage no, so that a failed shard affects only its own locks",
        ));
    }
    findings
}

/// Checks how long a crash of `primary` stops its locks. `timeout` is the value of the detector's setting.
/// `is_strict` is whether locks need a fixed number of replicas.
pub(super) fn check_outage(
    primary: &ServerInfo,
    detector: Detector,
    timeout: Option<Duration>,
    lease: Option<Duration>,
    is_strict: bool,
) -> Vec<Finding> {
    let sync_delay = primary.config("repl-diskless-sync-delay").and_then(|seconds| seconds.parse().ok());
    let rejoin = is_strict.then(|| detector.rejoin(sync_delay.map(Duration::from_secs)));
    let outage = detector.outage(timeout.unwrap_or_default(), rejoin);
    let mut findings = vec![failover(primary, detector, timeout, outage, lease)];
    if is_strict {
        findings.extend(pause(primary, outage));
    }
    findings
}

/// States the price of a strict count: the outage lasts until the old primary is the replica that the new one lacks.
fn pause(primary: &ServerInfo, outage: Duration) -> Option<Finding> {
    (primary.replica_count() > 0).then(|| {
        Finding::warn(
            "pause",
            format!(
                "a crash stops acknowledged locks for about {} s, if the server restarts at once",
                outage.as_secs()
            ),
            "after any failover, no lock is acquired or renewed until the old primary is a replica again",
        )
    })
}

/// Checks that a job with this `lease` survives the `outage`. `None` is the default lease, which can grow.
fn failover(
    primary: &ServerInfo,
    detector: Detector,
    timeout: Option<Duration>,
    outage: Duration,
    lease: Option<Duration>,
) -> Finding {
    const WHAT: &str = "failover";
    let setting = detector.setting();
    if primary.replica_count() == 0 {
        return Finding::warn(
            WHAT,
            "impossible without a replica",
            "add a replica, or a failure stops these locks",
        );
    }
    let Some(timeout) = timeout else {
        let limit = if detector == Detector::Cluster { "a fifth" } else { "a third" };
        return Finding::warn(
            WHAT,
            "unknown",
            format!("check that {setting} is well below {limit} of the lease"),
        );
    };
    let needed = HeldBy::Command.lease(outage);
    let (length, is_enough) = match lease {
        Some(lease) => (format!("the lease is {}", format_duration(lease)), lease >= needed),
        None => (
            format!("the default lease can grow to {}", format_duration(GROWN_LEASE)),
            outage <= HeldBy::Command.outage_with_grown_lease(),
        ),
    };
    let found =
        format!("a failure is detected in {}; {length}", format_duration(detector.detection(timeout)));
    if is_enough {
        return Finding::ok(WHAT, found);
    }
    let seconds = needed.as_secs();
    let advice =
        format!("a job can lose its lock during a failover: lower {setting}, or use --ttl {seconds}s");
    Finding::warn(WHAT, found, advice)
}

/// Compares the clocks of the primaries, between which resharding moves locks.
pub(super) fn shard_clocks(clocks: &[Offset]) -> Option<Finding> {
    const WHAT: &str = "shard clocks";
    let by_offset = |a: &&Offset, b: &&Offset| a.ms.total_cmp(&b.ms);
    let first = clocks.iter().min_by(by_offset)?;
    let last = clocks.iter().max_by(by_offset)?;
    let spread = last.ms - first.ms;
    let error = first.error_ms + last.error_ms;
    let found = format!("the primaries differ by up to {spread:.1} ms (\u{b1}{error:.1})");
    (clocks.len() > 1).then(|| {
        if spread <= REPLICA_TOLERANCE_MS + error {
            Finding::ok(WHAT, found)
        } else {
            Finding::fail(
                WHAT,
                found,
                "after resharding, leases can expire early or late: run NTP on all servers",
            )
        }
    })
}

#[cfg(test)]
mod tests {
    use super::super::finding::Grade;
    use super::*;

    #[test]
    fn advises_a_lease_that_outlasts_a_failover() {
        let primary = ServerInfo { known_replicas: 1, ..ServerInfo::default() };
        let sentinel = |primary: &ServerInfo, timeout, lease, is_strict| {
            check_outage(primary, Detector::Sentinel, timeout, lease, is_strict)
        };
        let check = |seconds, lease, is_strict| {
            let detection = Some(Duration::from_secs(seconds));
            sentinel(&primary, detection, Some(Duration::from_secs(lease)), is_strict).remove(0)
        };
        assert!(check(30, 95, false).advice.unwrap().ends_with("--ttl 96s"));
        assert_eq!(check(30, 96, false).grade, Grade::Ok);
        let by_default =
            |seconds| sentinel(&primary, Some(Duration::from_secs(seconds)), None, false).remove(0);
        assert_eq!(by_default(30).grade, Grade::Ok);
        assert!(by_default(40).advice.unwrap().ends_with("--ttl 126s"));
        assert!(check(5, 30, true).advice.unwrap().ends_with("--ttl 72s"));
        assert_eq!(sentinel(&primary, None, None, false)[0].grade, Grade::Warn);
        assert_eq!(sentinel(&ServerInfo::default(), Some(Duration::ZERO), None, false)[0].grade, Grade::Warn);
    }

    #[test]
    fn shard_clocks_fail_only_beyond_the_measurement_error() {
        let grade = |ms, error_ms| {
            shard_clocks(&[Offset { ms: 5_000.0, error_ms }, Offset { ms, error_ms }]).unwrap().grade
        };
        assert_eq!(
            [grade(5_050.0, 1.0), grade(4_000.0, 1.0), grade(4_000.0, 600.0)],
            [Grade::Ok, Grade::Fail, Grade::Ok]
        );
        assert_eq!(shard_clocks(&[Offset { ms: 0.0, error_ms: 0.0 }]), None);
    }
}
