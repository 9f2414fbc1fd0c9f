//! Evaluates the configuration of one server. Performs no I/O.

use super::finding::Finding;
use super::marks;
use super::server_info::{Offset, Replica, ServerInfo};

/// The largest acceptable offset between the clocks of two servers that can hold the same lock.
pub(super) const REPLICA_TOLERANCE_MS: f64 = 100.0;

/// The largest acceptable offset between the clocks of the server and this machine.
const LOCAL_TOLERANCE_MS: f64 = 1_000.0;

/// The default retention of fence counters. Setting a clock back by more can make tokens decrease.
const KEEP_COUNTERS_MS: f64 = 60_000.0;

pub(super) fn check_all(server_info: &ServerInfo) -> Vec<Finding> {
    let mut findings = vec![version(server_info), role(server_info)];
    findings.extend(atomicity(server_info));
    findings.push(eviction(server_info));
    findings.extend(marks::check(server_info.is_field_expiry_denied, server_info.eviction_policy()));
    findings.push(persistence(server_info));
    findings.extend(server_info.default_user.check(None));
    for Replica { address, server, .. } in &server_info.replicas {
        findings.extend(server.as_ref().and_then(|server| server.default_user.check(Some(address))));
    }
    findings.extend(disk(server_info));
    findings.extend(replica_clocks(server_info));
    findings.extend(clock(server_info));
    findings.extend((!server_info.is_kvrocks()).then(|| buffers(server_info)));
    findings
}

fn version(server_info: &ServerInfo) -> Finding {
    const WHAT: &str = "version";
    // The Redis version that these report says little about their features.
    match (server_info.info("kvrocks_version"), server_info.info("garnet_version")) {
        ("", "") => {}
        ("", version) => {
            return Finding::warn(WHAT, format!("Garnet {version}"), "leasehold is not tested on Garnet");
        }
        (version, _) => return Finding::ok(WHAT, format!("Kvrocks {version}")),
    }
    let (name, version, minimum) = match server_info.info("valkey_version") {
        "" => ("Redis", server_info.info("redis_version"), (6, 0)),
        version => ("Valkey", version, (7, 2)),
    };
    let mut parts = version.split('.').map_while(|part| part.parse::<u32>().ok());
    let found = format!("{name} {version}");
    let numbers = (parts.next(), parts.next());
    // valkey-io/valkey#5191
    let can_fail_every_script = name == "Valkey"
        && server_info.info("cluster_enabled") == "1"
        && matches!(
            (numbers, parts.next()),
            ((Some(9), Some(0)), Some(..=7)) | ((Some(9), Some(1)), Some(..=3))
        );
    match numbers {
        _ if can_fail_every_script => Finding::warn(
            WHAT,
            found,
            "after any script has used keys of two hash slots, every lock on this node fails until it is restarted: \
             upgrade to a release after 9.0.7 or 9.1.3",
        ),
        (Some(major), Some(minor)) if (major, minor) < minimum => {
            Finding::fail(WHAT, found, format!("locks need {name} {}.{} or later", minimum.0, minimum.1))
        }
        (Some(6), Some(_)) => Finding::warn(
            WHAT,
            found,
            "locks work, but scripts can write despite min-replicas-to-write: use --replicas N, or Redis 7.0 or later",
        ),
        (Some(_), Some(_)) => Finding::ok(WHAT, found),
        _ => Finding::warn(WHAT, found, "unknown version; locks need the features of Redis 6.0"),
    }
}

fn role(server_info: &ServerInfo) -> Finding {
    const WHAT: &str = "role";
    match server_info.info("role") {
        "master" => Finding::ok(WHAT, "primary"),
        // Envoy omits the section.
        "" => Finding::warn(WHAT, "unknown", "check that the address leads only to primaries"),
        _ => Finding::fail(
            WHAT,
            "replica",
            format!(
                "connect to its primary: {}:{}",
                server_info.info("master_host"),
                server_info.info("master_port")
            ),
        ),
    }
}

/// Reports a server on which two clients can both find a lock free.
fn atomicity(server_info: &ServerInfo) -> Option<Finding> {
    const WHAT: &str = "atomicity";
    if server_info.info.contains_key("crdt_config_version") {
        return Some(Finding::warn(
            WHAT,
            "Active-Active database",
            "each region grants a lock on its own: connect all clients to one region, or use another database",
        ));
    }
    server_info.info.contains_key("garnet_version").then(|| {
        Finding::warn(
            WHAT,
            "Garnet does not report whether its scripts are atomic",
            "check that it runs with --lua --lua-transaction-mode, or a lock can have two holders",
        )
    })
}

fn eviction(server_info: &ServerInfo) -> Finding {
    const WHAT: &str = "eviction";
    let policy = server_info.eviction_policy();
    let limit = server_info.info("maxmemory");
    let found = match limit {
        "0" => format!("{policy}, no memory limit"),
        _ => format!("{policy}, memory limit of {limit} bytes"),
    };
    match (policy, limit) {
        _ if server_info.is_kvrocks() => Finding::ok(WHAT, "none, because the keys are on disk"),
        ("noeviction", _) => Finding::ok(WHAT, found),
        ("", _) => Finding::warn(WHAT, "unknown", "check that maxmemory-policy is noeviction"),
        (_, "0") => Finding::warn(
            WHAT,
            found,
            "set maxmemory-policy noeviction before you set a memory limit, or held locks can be evicted",
        ),
        _ => Finding::fail(
            WHAT,
            found,
            "a lock can be evicted while it is held: set maxmemory-policy noeviction, or use another server",
        ),
    }
}

fn persistence(server_info: &ServerInfo) -> Finding {
    const WHAT: &str = "persistence";
    if server_info.is_kvrocks() {
        return match server_info.config("rocksdb.write_options.disable_wal") {
            Some("no") => {
                Finding::ok(WHAT, "write-ahead log; a power failure can lose writes that are not synced")
            }
            disabled => Finding::warn(
                WHAT,
                if disabled.is_some() { "no write-ahead log" } else { "unknown" },
                "a crash loses held locks unless rocksdb.write_options.disable_wal is no",
            ),
        };
    }
    match (server_info.has_append_only_file(), server_info.config("appendfsync")) {
        (true, Some("always")) => Finding::ok(WHAT, "append-only file, synced on every write"),
        (true, Some("no")) => Finding::warn(
            WHAT,
            "append-only file, synced only by the operating system",
            "a power failure can lose held locks: set appendfsync to everysec or always",
        ),
        (true, _) => {
            Finding::ok(WHAT, "append-only file; a power failure can lose the last second of writes")
        }
        (false, _) => Finding::warn(
            WHAT,
            match server_info.config("save") {
                Some("") => "none",
                _ => "no append-only file",
            },
            "a restart loses held locks: set appendonly yes, or check fencing tokens in your stores",
        ),
    }
}

/// Reports a failed write to disk, after which the server replies `MISCONF` to all writes.
fn disk(server_info: &ServerInfo) -> Option<Finding> {
    const WHAT: &str = "disk";
    const FIX: &str = "check the server's log, its free disk space and the permissions of its directory";
    let refusing = format!("the server refuses writes (MISCONF): {FIX}");
    if server_info.info("aof_enabled") == "1" && server_info.info("aof_last_write_status") == "err" {
        return Some(Finding::fail(WHAT, "the append-only file cannot be written", refusing));
    }
    (server_info.info("rdb_last_bgsave_status") == "err").then(|| {
        let found = "the last snapshot failed";
        if server_info.misconfigured {
            Finding::fail(WHAT, found, refusing)
        } else {
            Finding::warn(WHAT, found, FIX)
        }
    })
}

fn replica_clocks(server_info: &ServerInfo) -> Vec<Finding> {
    let mut findings = Vec::new();
    for Replica { address, clock, .. } in &server_info.replicas {
        let Some(clock) = clock else {
            findings.push(Finding::warn(
                "its clock",
                format!("cannot read the clock of {address}"),
                "check that it matches the primary's clock: it determines lease expiry after a failover",
            ));
            continue;
        };
        let found = format!("{address} is {}", describe_offset(*clock));
        findings.push(if clock.ms.abs() <= REPLICA_TOLERANCE_MS + clock.error_ms {
            Finding::ok("its clock", found)
        } else if clock.ms < -KEEP_COUNTERS_MS {
            Finding::fail(
                "its clock",
                found,
                "after a failover, leases expire late and fencing tokens can decrease: run NTP on both servers",
            )
        } else {
            Finding::fail("its clock", found, "after a failover, leases expire early or late: run NTP on both servers")
        });
    }
    findings
}

/// Compares the server's clock with this machine's. Locks do not depend on the local wall clock.
fn clock(server_info: &ServerInfo) -> Option<Finding> {
    let clock = server_info.clock?;
    let found = format!("compared with this machine, the server is {}", describe_offset(clock));
    Some(if clock.ms.abs() <= LOCAL_TOLERANCE_MS + clock.error_ms {
        Finding::ok("clock", found)
    } else if clock.ms > KEEP_COUNTERS_MS {
        Finding::warn(
            "clock",
            found,
            "if the server's clock is wrong, correct it gradually: fencing tokens can decrease when it is set \
             back by more than keep_counters (1 min by default)",
        )
    } else {
        Finding::warn("clock", found, "this does not affect locks, but makes logs hard to compare: run NTP")
    })
}

fn describe_offset(clock: Offset) -> String {
    let side = if clock.ms < 0.0 { "behind" } else { "ahead" };
    format!("{:.1} ms {side} (\u{b1}{:.1})", clock.ms.abs(), clock.error_ms)
}

/// Checks the Pub/Sub output buffer limit. The setting looks like
/// `normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60`.
fn buffers(server_info: &ServerInfo) -> Finding {
    const WHAT: &str = "push buffer";
    /// A grant message is a few hundred bytes, and all waiters of a client share one connection.
    const MINIMUM: u64 = 1 << 20;
    let limits = server_info.config("client-output-buffer-limit").unwrap_or_default();
    let pubsub_limit = limits.split("pubsub ").nth(1).and_then(|rest| rest.split(' ').next()?.parse().ok());
    match pubsub_limit {
        None => Finding::warn(
            WHAT,
            "unknown",
            "check that client-output-buffer-limit for pubsub is at least 1 MiB",
        ),
        Some(0) => Finding::ok(WHAT, "no limit"),
        Some(limit) if limit >= MINIMUM => Finding::ok(WHAT, format!("{} MiB", limit >> 20)),
        Some(limit) => Finding::warn(
            WHAT,
            format!("{limit} bytes"),
            "a short network stall can disconnect a waiter: set client-output-buffer-limit \"pubsub 32mb 8mb 60\"",
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::super::finding::Grade;
    use super::*;

    fn server_info(info: &[(&str, &str)], config: &[(&str, &str)]) -> ServerInfo {
        let map = |pairs: &[(&str, &str)]| {
            pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
        };
        ServerInfo { info: map(info), config: map(config), ..ServerInfo::default() }
    }

    #[test]
    fn warns_of_the_valkey_versions_whose_cluster_nodes_can_fail_every_script() {
        let grade = |number, is_cluster| {
            version(&server_info(&[("valkey_version", number), ("cluster_enabled", is_cluster)], &[])).grade
        };
        for number in ["9.0.0", "9.0.7", "9.1.0", "9.1.3"] {
            assert_eq!([grade(number, "1"), grade(number, "0")], [Grade::Warn, Grade::Ok], "{number}");
        }
        for number in ["8.1.3", "9.0.8", "9.1.4", "9.2.0"] {
            assert_eq!(grade(number, "1"), Grade::Ok, "{number}");
        }
    }

    #[test]
    fn grades_each_setting() {
        use Grade::{Fail, Ok, Warn};
        for (grade, finding) in [
            (Ok, version(&server_info(&[("redis_version", "7.0.15")], &[]))),
            (Warn, version(&server_info(&[("redis_version", "6.2.1")], &[]))),
            (Warn, version(&server_info(&[("redis_version", "6.0.16")], &[]))),
            (Fail, version(&server_info(&[("redis_version", "5.0.14")], &[]))),
            (Ok, version(&server_info(&[("redis_version", "7.2.4"), ("valkey_version", "8.1.0")], &[]))),
            (Ok, role(&server_info(&[("role", "master")], &[]))),
            (Ok, role(&server_info(&[("role", "master"), ("cluster_enabled", "1")], &[]))),
            (Fail, role(&server_info(&[("role", "slave")], &[]))),
            (Ok, eviction(&server_info(&[("maxmemory", "5")], &[("maxmemory-policy", "noeviction")]))),
            (Fail, eviction(&server_info(&[("maxmemory", "5"), ("maxmemory_policy", "volatile-ttl")], &[]))),
            (Warn, eviction(&server_info(&[("maxmemory", "0"), ("maxmemory_policy", "allkeys-lru")], &[]))),
            (Ok, persistence(&server_info(&[], &[("appendonly", "yes"), ("appendfsync", "everysec")]))),
            (Warn, persistence(&server_info(&[], &[("appendonly", "yes"), ("appendfsync", "no")]))),
            (Warn, persistence(&server_info(&[("aof_enabled", "0")], &[]))),
            (
                Ok,
                buffers(&server_info(
                    &[],
                    &[("client-output-buffer-limit", "normal 0 0 0 pubsub 33554432 8388608 60")],
                )),
            ),
            (Warn, buffers(&server_info(&[], &[("client-output-buffer-limit", "pubsub 100 100 60")]))),
        ] {
            assert_eq!(finding.grade, grade, "{finding:?}");
            assert_eq!(finding.advice.is_some(), grade != Ok, "{finding:?}");
        }
    }

    #[test]
    fn recognises_other_servers() {
        let problems = |info, config| {
            let findings = check_all(&server_info(info, config)).into_iter();
            findings
                .filter(|finding| finding.grade != Grade::Ok)
                .map(|finding| finding.title())
                .collect::<Vec<_>>()
        };
        let kvrocks = [("redis_version", "4.0.0"), ("kvrocks_version", "2.14.0"), ("role", "master")];
        assert_eq!(problems(&kvrocks, &[("rocksdb.write_options.disable_wal", "no")]), [""; 0]);
        assert!(problems(&[("garnet_version", "2.1.5")], &[]).contains(&"atomicity"));
        assert!(problems(&[("crdt_config_version", "1")], &[]).contains(&"atomicity"));
        assert!(!problems(&[("redis_version", "7.0.15")], &[]).contains(&"atomicity"));
    }

    #[test]
    fn replica_clock_fails_only_beyond_the_measurement_error() {
        let grades = |ms, error_ms| {
            let clock = Offset { ms, error_ms };
            let server_info = ServerInfo {
                replicas: vec![Replica { clock: Some(clock), ..Replica::default() }],
                ..ServerInfo::default()
            };
            replica_clocks(&server_info).last().unwrap().grade
        };
        assert_eq!((grades(-20.0, 1.0), grades(-20_000.0, 1.0)), (Grade::Ok, Grade::Fail));
        assert_eq!(grades(900.0, 1_000.0), Grade::Ok);
    }
}
