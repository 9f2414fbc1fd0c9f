//! What the facts mean for locks. No I/O.

use super::Finding;
use super::facts::{Facts, Offset};

/// Clocks that are as near as this are as good as equal.
const NEAR_MS: f64 = 100.0;

/// A clock that is so far off has no time service.
const FAR_MS: f64 = 1_000.0;

/// The default retention of fence counters. Setting a clock back by more can make tokens fall.
const KEEP_COUNTERS_MS: f64 = 60_000.0;

pub(super) fn judge(facts: &Facts) -> Vec<Finding> {
    let mut findings = vec![version(facts), role(facts), eviction(facts), persistence(facts)];
    findings.extend(replicas(facts));
    findings.extend(clock(facts));
    findings.push(buffers(facts));
    findings
}

fn version(facts: &Facts) -> Finding {
    const WHAT: &str = "version";
    let (name, version, least) = match facts.info("valkey_version") {
        "" => ("Redis", facts.info("redis_version"), (7, 0)),
        version => ("Valkey", version, (7, 2)),
    };
    let mut parts = version.split('.').map_while(|part| part.parse::<u32>().ok());
    let found = format!("{name} {version}");
    match (parts.next(), parts.next()) {
        (Some(major), Some(minor)) if (major, minor) < least => {
            Finding::fail(WHAT, found, format!("locks need {name} {}.{} or later", least.0, least.1))
        }
        (Some(_), Some(_)) => Finding::ok(WHAT, found),
        _ => Finding::warn(WHAT, found, "this version is not known; locks need what Redis 7.0 has"),
    }
}

fn role(facts: &Facts) -> Finding {
    const WHAT: &str = "role";
    match facts.info("role") {
        "master" if facts.info("cluster_enabled") == "1" => {
            Finding::fail(WHAT, "a node of a cluster", "clusters are not supported yet: use a single server")
        }
        "master" => Finding::ok(WHAT, "a primary, which takes writes"),
        _ => Finding::fail(
            WHAT,
            "a replica",
            format!("name its primary: {}:{}", facts.info("master_host"), facts.info("master_port")),
        ),
    }
}

fn eviction(facts: &Facts) -> Finding {
    const WHAT: &str = "eviction";
    let policy = facts.config("maxmemory-policy").unwrap_or(facts.info("maxmemory_policy"));
    let limit = facts.info("maxmemory");
    let found = format!("{policy}, with {} of memory", if limit == "0" { "any amount" } else { limit });
    match (policy, limit) {
        ("noeviction", _) => Finding::ok(WHAT, found),
        ("", _) => Finding::warn(WHAT, "not told", "see that maxmemory-policy is noeviction"),
        (_, "0") => Finding::warn(
            WHAT,
            found,
            "nothing is evicted while there is no limit; set maxmemory-policy noeviction before there is one",
        ),
        _ => Finding::fail(
            WHAT,
            found,
            "a lock can be evicted while it is held: set maxmemory-policy noeviction, or use another server",
        ),
    }
}

fn persistence(facts: &Facts) -> Finding {
    const WHAT: &str = "persistence";
    let log = match facts.config("appendonly") {
        Some(log) => log == "yes",
        None => facts.info("aof_enabled") == "1",
    };
    match (log, facts.config("appendfsync")) {
        (true, Some("always")) => Finding::ok(WHAT, "each write is on the disk before it is answered"),
        (true, Some("no")) => Finding::warn(
            WHAT,
            "an append-only file, written to the disk now and then",
            "a power loss loses locks that are held: set appendfsync everysec, or always",
        ),
        (true, _) => Finding::ok(WHAT, "an append-only file; a power loss can lose the last second"),
        (false, _) => Finding::warn(
            WHAT,
            match facts.config("save") {
                Some("") => "none",
                _ => "snapshots at the most",
            },
            "a restart loses locks that are held: set appendonly yes, or have stores check fencing tokens",
        ),
    }
}

fn replicas(facts: &Facts) -> Vec<Finding> {
    const WHAT: &str = "replicas";
    if facts.replicas.is_empty() {
        return vec![Finding::ok(WHAT, "none, so that no fail-over can lose a lock")];
    }
    let count = facts.replicas.len();
    let mut findings = vec![Finding::warn(
        WHAT,
        format!("{count}"),
        "a fail-over can lose the last writes, and a lock with them: have stores check fencing tokens",
    )];
    for (address, clock) in &facts.replicas {
        let Some(clock) = clock else {
            findings.push(Finding::warn(
                "its clock",
                format!("{address} could not be asked"),
                "see that it keeps the primary's time: locks end by its clock after a fail-over",
            ));
            continue;
        };
        let found = format!("{address} is {}", ahead(*clock));
        findings.push(if clock.ms.abs() <= NEAR_MS + clock.error_ms {
            Finding::ok("its clock", found)
        } else if clock.ms < -KEEP_COUNTERS_MS {
            Finding::fail(
                "its clock",
                found,
                "after a failover, locks expire by it and fencing tokens can fall: run a time service on both",
            )
        } else {
            Finding::fail("its clock", found, "locks end by it after a fail-over: run a time service on both")
        });
    }
    findings
}

/// No lock depends on this machine's wall clock. People who compare logs do.
fn clock(facts: &Facts) -> Option<Finding> {
    let clock = facts.clock?;
    let found = format!("the server is {} of this machine", ahead(clock));
    Some(if clock.ms.abs() <= FAR_MS + clock.error_ms {
        Finding::ok("clock", found)
    } else if clock.ms > KEEP_COUNTERS_MS {
        Finding::warn(
            "clock",
            found,
            "if the server's clock is wrong, correct it gradually: fencing tokens can fall when it is set \
             back by more than keep_counters (1 min by default)",
        )
    } else {
        Finding::warn("clock", found, "locks do not mind, people who compare logs do: run a time service")
    })
}

fn ahead(clock: Offset) -> String {
    let side = if clock.ms < 0.0 { "behind" } else { "ahead" };
    format!("{:.1} ms {side} (\u{b1}{:.1})", clock.ms.abs(), clock.error_ms)
}

/// `normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60`
fn buffers(facts: &Facts) -> Finding {
    const WHAT: &str = "push buffer";
    /// A grant has some hundred bytes, and a client has one connection for all.
    const ENOUGH: u64 = 1 << 20;
    let limits = facts.config("client-output-buffer-limit").unwrap_or_default();
    let pushed = limits.split("pubsub ").nth(1).and_then(|rest| rest.split(' ').next()?.parse().ok());
    match pushed {
        None => Finding::warn(WHAT, "not told", "see that the limit for pubsub is 1 MiB or more"),
        Some(0) => Finding::ok(WHAT, "no limit"),
        Some(limit) if limit >= ENOUGH => Finding::ok(WHAT, format!("{} MiB", limit >> 20)),
        Some(limit) => Finding::warn(
            WHAT,
            format!("{limit} bytes"),
            "a waiter whose network stalls is cut off soon: set client-output-buffer-limit \"pubsub 32mb 8mb 60\"",
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::super::Grade;
    use super::*;

    fn facts(info: &[(&str, &str)], config: &[(&str, &str)]) -> Facts {
        let map = |pairs: &[(&str, &str)]| {
            pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
        };
        Facts { info: map(info), config: map(config), ..Facts::default() }
    }

    #[test]
    fn each_danger_is_told_and_how_grave_it_is() {
        use Grade::{Fail, Ok, Warn};
        for (grade, finding) in [
            (Ok, version(&facts(&[("redis_version", "7.0.15")], &[]))),
            (Fail, version(&facts(&[("redis_version", "6.2.1")], &[]))),
            (Ok, version(&facts(&[("redis_version", "7.2.4"), ("valkey_version", "8.1.0")], &[]))),
            (Ok, role(&facts(&[("role", "master")], &[]))),
            (Fail, role(&facts(&[("role", "master"), ("cluster_enabled", "1")], &[]))),
            (Fail, role(&facts(&[("role", "slave")], &[]))),
            (Ok, eviction(&facts(&[("maxmemory", "5")], &[("maxmemory-policy", "noeviction")]))),
            (Fail, eviction(&facts(&[("maxmemory", "5"), ("maxmemory_policy", "volatile-ttl")], &[]))),
            (Warn, eviction(&facts(&[("maxmemory", "0"), ("maxmemory_policy", "allkeys-lru")], &[]))),
            (Ok, persistence(&facts(&[], &[("appendonly", "yes"), ("appendfsync", "everysec")]))),
            (Warn, persistence(&facts(&[], &[("appendonly", "yes"), ("appendfsync", "no")]))),
            (Warn, persistence(&facts(&[("aof_enabled", "0")], &[]))),
            (
                Ok,
                buffers(&facts(
                    &[],
                    &[("client-output-buffer-limit", "normal 0 0 0 pubsub 33554432 8388608 60")],
                )),
            ),
            (Warn, buffers(&facts(&[], &[("client-output-buffer-limit", "pubsub 100 100 60")]))),
        ] {
            assert_eq!(finding.grade, grade, "{finding:?}");
            assert_eq!(finding.advice.is_some(), grade != Ok, "{finding:?}");
        }
    }

    #[test]
    fn a_replica_whose_clock_is_off_fails_and_one_in_doubt_does_not() {
        let grades = |ms, error_ms| {
            let clock = Offset { ms, error_ms };
            let facts = Facts { replicas: vec![("r:1".to_owned(), Some(clock))], ..Facts::default() };
            replicas(&facts).last().unwrap().grade
        };
        assert_eq!((grades(-20.0, 1.0), grades(-20_000.0, 1.0)), (Grade::Ok, Grade::Fail));
        assert_eq!(grades(900.0, 1_000.0), Grade::Ok);
    }
}
