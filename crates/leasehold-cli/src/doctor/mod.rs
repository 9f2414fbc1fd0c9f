//! `doctor`: checks the server for settings that can break locks, and suggests fixes.
//!
//! `server_info` queries each primary, and `test_write` finds the replicas that acknowledge its writes. `checks`
//! evaluates one server, `replication` the wait for its replicas, `acknowledgement` the conditions on restarts and lag,
//! `topology` what is specific to Sentinel and clusters, `migrations` a cluster's open slot migrations, `marks` the
//! expiry of fencing marks, and `default_user` the permissions with which a server replays its append-only file.
//! A final check acquires and releases a lock, which proves that the credentials and permissions are sufficient.

mod acknowledgement;
mod checks;
mod default_user;
mod finding;
mod marks;
mod migrations;
mod replication;
mod server_info;
mod test_write;
mod topology;

use std::time::Duration;

use futures_util::future::join_all;
use leasehold::__command::{DEFAULT_LEASE, Detector};
use leasehold::{Outcome, Topology};
use tokio::time::Instant;

use self::finding::{Finding, Grade};
use self::replication::Witnesses;
use self::server_info::{SentinelInfo, ServerInfo};
use crate::args::Doctor;
use crate::connect;
use crate::exit::{self, ExitResult, Failure};
use crate::settings::{Location, Settings};
use crate::text::{json, print_line};

pub(crate) async fn doctor(settings: &Settings, doctor: &Doctor) -> ExitResult {
    // These come first, because they also explain a failure to connect.
    print(&sources(settings), doctor.json)?;
    // The default lease of a lock that is shared with Redisson does not grow.
    let lease = settings.chosen_lease(doctor.ttl).or(settings.redisson.then_some(DEFAULT_LEASE));
    let mut findings = check_servers(settings, lease).await?;
    findings.push(test_lock(settings).await);
    print(&findings, doctor.json)?;
    let worst = findings.iter().map(|finding| finding.grade).max();
    Ok(if worst == Some(Grade::Fail) { exit::NO } else { exit::OK })
}

/// Names the server and the configuration file in use.
fn sources(settings: &Settings) -> [Finding; 2] {
    let file = settings.config_path().map_or_else(|| "none".to_owned(), |path| path.display().to_string());
    [Finding::ok("server", Location::of(settings.url()).to_string()), Finding::ok("config file", file)]
}

fn print(findings: &[Finding], as_json: bool) -> Result<(), Failure> {
    let mut shard = &None;
    for finding in findings {
        if as_json {
            print_line(&json(finding))?;
            continue;
        }
        if std::mem::replace(&mut shard, &finding.shard) != &finding.shard {
            print_line("")?;
            if let Some(address) = shard {
                print_line(&format!("shard {address}"))?;
            }
        }
        let grade = format!("{:?}", finding.grade).to_lowercase();
        print_line(&format!("{grade:4}  {:13}  {}", finding.title(), finding.found))?;
        if let Some(advice) = &finding.advice {
            print_line(&format!("{:21}  > {advice}", ""))?;
        }
    }
    Ok(())
}

/// `lease` is `None` for the default lease, which can grow.
async fn check_servers(settings: &Settings, lease: Option<Duration>) -> Result<Vec<Finding>, Failure> {
    let (topology, primaries) = connect::discover(settings).await?;
    let mut findings = Vec::from_iter(topology::describe(topology, &primaries));
    let sentinels = SentinelInfo::query(settings).await.unwrap_or_default();
    let witnesses = match topology {
        Topology::Sentinel if sentinels.listed < sentinels.known => Witnesses::SomeSentinels,
        Topology::Sentinel => Witnesses::Sentinels(sentinels.listed),
        Topology::Cluster => Witnesses::Primaries(primaries.len()),
        _ => Witnesses::None,
    };
    let check_replication = |primary: &ServerInfo| {
        replication::check(primary, settings.acknowledgement, witnesses, lease.unwrap_or(DEFAULT_LEASE))
    };
    let is_strict = settings.acknowledgement.is_strict();
    let queried =
        join_all(primaries.iter().map(|primary| ServerInfo::query(settings, primary, &sentinels))).await;
    let mut clocks = Vec::new();
    for (primary, server_info) in primaries.iter().zip(queried) {
        let shard = (topology == Topology::Cluster).then(|| primary.address().to_owned());
        let checked = match server_info {
            Ok(server_info) => {
                clocks.extend(server_info.clock);
                let mut checked = checks::check_all(&server_info);
                checked.extend(check_replication(&server_info));
                checked.extend(acknowledgement::check(&server_info, settings.acknowledgement));
                if topology == Topology::Cluster {
                    checked.extend(topology::check_shard(&server_info, lease, is_strict));
                } else if topology == Topology::Sentinel {
                    checked.extend(topology::check_outage(
                        &server_info,
                        Detector::Sentinel,
                        sentinels.down_after,
                        lease,
                        is_strict,
                    ));
                }
                checked
            }
            Err(failure) if topology == Topology::Cluster => {
                vec![Finding::fail(
                    "connection",
                    failure.text,
                    "this shard cannot be checked until this is fixed",
                )]
            }
            Err(_) if topology == Topology::Proxy => {
                let mut checked = vec![Finding::warn(
                    "connection",
                    "the proxy does not report the settings of its servers",
                    "run doctor against each server behind the proxy",
                )];
                if let Some(server_info) = ServerInfo::query_without_info(settings, primary).await {
                    checked.extend(check_replication(&server_info));
                }
                checked
            }
            Err(failure) => return Err(failure),
        };
        findings.extend(checked.into_iter().map(|finding| finding.on_shard(shard.clone())));
    }
    findings.extend(topology::shard_clocks(&clocks));
    Ok(findings)
}

/// Acquires and releases a lock.
async fn test_lock(settings: &Settings) -> Finding {
    const WHAT: &str = "a lock";
    // Redisson's counters never expire, so with that option every run uses the same one.
    let name = format!("leasehold-doctor-{}", if settings.redisson { 0 } else { std::process::id() });
    let lock = async {
        // With a renewed lease, the client would warn that this lock does not survive a failover.
        let lock = connect::client(settings).await?.lock(&name)?.fixed(Duration::from_secs(30))?;
        let started = Instant::now();
        // Do not wait: `acquire` would retry forever on a server that cannot grant locks.
        let guard = match lock.no_wait().acquire().await {
            Err(error) if error.busy().is_some() => {
                return Err(Failure::new(exit::BUSY, format!("{name} is held by another client")));
            }
            guard => guard?,
        };
        let elapsed = started.elapsed();
        match guard.release().await? {
            Outcome::Released => Ok(elapsed),
            Outcome::Lost(reason) => {
                Err(Failure::new(exit::UNAVAILABLE, format!("acquired, then lost: {reason}")))
            }
            _ => Err(Failure::new(exit::UNAVAILABLE, "acquired, but the release was not confirmed")),
        }
    };
    match lock.await {
        Ok(elapsed) => {
            Finding::ok(WHAT, format!("acquired in {:.1} ms, and released", elapsed.as_secs_f64() * 1e3))
        }
        Err(failure) if failure.code == exit::DENIED => {
            Finding::fail(WHAT, failure.text, "grant these permissions, or select another user with --user")
        }
        Err(failure) => Finding::fail(WHAT, failure.text, "locks cannot be used until this is fixed"),
    }
}
