//! Evaluates the conditions under which an acknowledged lock survives a failure. Performs no I/O.

use super::finding::Finding;
use super::server_info::{Replica, ServerInfo};
use crate::settings::Acknowledgement;

/// A replica reports its position once a second, and the primary rounds the lag.
const MAX_LAG_SECONDS: u64 = 2;

pub(super) fn check(primary: &ServerInfo, acknowledgement: Acknowledgement) -> Vec<Finding> {
    let is_in_use = match acknowledgement {
        Acknowledgement::Automatic => primary.replica_count() > 0,
        Acknowledgement::Off => false,
        Acknowledgement::Strict(_) => true,
    };
    // Kvrocks has other settings, and counts the lag in writes.
    if !is_in_use || primary.is_kvrocks() {
        return Vec::new();
    }
    let mut findings = vec![primary_restart(primary, acknowledgement)];
    for replica in &primary.replicas {
        findings.push(replica_restart(replica, acknowledgement));
        findings.extend(replica_lag(replica));
    }
    findings
}

/// Returns how a server can restart without writes that it has confirmed.
fn data_loss(server: &ServerInfo) -> Option<&'static str> {
    match (server.has_append_only_file(), server.config("appendfsync"), server.config("save")) {
        (true, Some("always"), _) => None,
        (true, ..) => Some("can restart without its last writes after a power failure"),
        (false, _, Some("")) => Some("can restart empty"),
        (false, ..) => Some("can restart from an older snapshot"),
    }
}

/// By default, the risk of a power failure is stated without a warning, as in the check of persistence.
fn is_loss_acceptable(server: &ServerInfo, acknowledgement: Acknowledgement) -> bool {
    server.has_append_only_file() && !acknowledgement.is_strict()
}

fn primary_restart(primary: &ServerInfo, acknowledgement: Acknowledgement) -> Finding {
    const WHAT: &str = "restart";
    let Some(loss) = data_loss(primary) else {
        return Finding::ok(WHAT, "the primary restarts with all its writes");
    };
    let found = format!("the primary {loss}");
    if is_loss_acceptable(primary, acknowledgement) {
        return Finding::ok(WHAT, found);
    }
    Finding::warn(
        WHAT,
        found,
        "its replicas then drop acknowledged locks too: set appendonly yes and appendfsync always, or restart it \
         only after a failover",
    )
}

fn replica_restart(Replica { address, server, .. }: &Replica, acknowledgement: Acknowledgement) -> Finding {
    const WHAT: &str = "its restart";
    const ADVICE: &str = "acknowledged locks are lost if it is promoted before it has synchronised again: set \
        appendonly yes and appendfsync always, or prevent its promotion until then";
    let Some(server) = server else {
        return Finding::warn(WHAT, format!("cannot read the settings of {address}"), ADVICE);
    };
    let is_never_promoted = match server.info("cluster_enabled") {
        "1" => server.config("cluster-replica-no-failover") == Some("yes"),
        _ => server.config("replica-priority") == Some("0"),
    };
    match data_loss(server) {
        _ if is_never_promoted => Finding::ok(WHAT, format!("{address} is never promoted")),
        None => Finding::ok(WHAT, format!("{address} restarts with its data")),
        Some(loss) if is_loss_acceptable(server, acknowledgement) => {
            Finding::ok(WHAT, format!("{address} {loss}"))
        }
        Some(loss) => Finding::warn(WHAT, format!("{address} {loss}"), ADVICE),
    }
}

fn replica_lag(Replica { address, is_online, lag, .. }: &Replica) -> Option<Finding> {
    let found = match (is_online, *lag) {
        (false, _) => format!("{address} has not finished its synchronisation"),
        (true, ..=MAX_LAG_SECONDS) => return None,
        (true, lag) => format!("{address} has not confirmed any write for {lag} s"),
    };
    let advice =
        "it may lack acknowledged or migrated locks: do not fail over or move slots until it has caught up";
    Some(Finding::warn("its lag", found, advice))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_a_replica_that_is_behind() {
        let warns = |is_online, lag| replica_lag(&Replica { is_online, lag, ..Replica::default() }).is_some();
        assert_eq!([warns(true, 1), warns(true, 5), warns(false, 0)], [false, true, true]);
    }
}
