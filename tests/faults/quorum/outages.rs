//! Injects each outage into a minority and then a majority of the servers, while locks are in every phase.

use leasehold_testkit::checkers::{Rule, assert_rules};
use leasehold_testkit::{Event, Recorder, scale_timeout};
use leasehold_tests::is_full_run;
use leasehold_tests::kinds::{Handle, Kind};
use tokio::time::{Duration, sleep, timeout};

use super::servers::{Outage, Servers, heal_all, inject_all};
use crate::TIMEOUT;
use crate::summary::report;
use crate::workload::{PHASES, PhaseLoad, Workload};

/// Long enough for a busy machine to renew it while a minority of the servers is down.
const LEASE: Duration = Duration::from_secs(3);

async fn run(count: usize, outage: Outage) {
    let servers = Servers::start(count, false).await.unwrap();
    let clients = [servers.client(LEASE).await, servers.client(LEASE).await];
    let idle = servers.client(LEASE).await.lock("idle").unwrap();
    let mut workload = Workload::new("q").await;
    let mut names = vec!["idle".to_owned()];
    for phase in PHASES {
        let PhaseLoad { locks, tasks, hold_time, .. } = phase.load();
        for lock in 0..locks {
            let name = format!("{phase:?}{lock}");
            for task in 0..tasks {
                workload.spawn(Handle::Lock(clients[task % 2].lock(&name).unwrap()), Kind::Lock, hold_time);
            }
            names.push(name);
        }
    }
    workload.wait_for_progress().await;

    // The minority includes the first server, which has the queue. No hold is lost and no call fails.
    let (minority, majority) = servers.0.split_at(count / 2);
    inject_all(minority, outage).await;
    sleep(LEASE * 5 / 4).await;
    workload.wait_for_progress().await;
    let guard =
        timeout(scale_timeout(TIMEOUT), idle.acquire()).await.expect("cannot acquire a free lock").unwrap();
    let _ = guard.release().await.unwrap();
    let lost = |line: &&leasehold_testkit::Line| matches!(line.event, Event::Lost { .. });
    assert_eq!(workload.recorder.history().lines().iter().find(lost), None, "{outage:?}");
    assert!(workload.errors().is_empty(), "{outage:?}: {:?}", workload.errors());
    heal_all(minority, outage).await;
    if outage.loses_data() {
        sleep(LEASE).await;
    }
    workload.wait_for_progress().await;

    // Without a majority, every hold ends within one lease, and errors report the server count.
    let outage_start = Recorder::now();
    inject_all(majority, outage).await;
    let outage_complete = Recorder::now();
    let error = idle.try_acquire().await.unwrap_err().to_string();
    assert!(error.contains(&format!("of {count} servers")), "{outage:?}: {error}");
    sleep(LEASE * 3 / 2).await;
    let lease = u64::try_from(LEASE.as_micros()).unwrap();
    // Restarted servers vote again after the settle time, which is one lease.
    let outage_end = if outage == Outage::Restarted { outage_start + lease } else { Recorder::now() };
    heal_all(majority, outage).await;
    workload.recorder.record("", Event::FaultsEnded);
    workload.wait_for_progress().await;
    workload.stop().await;
    let history = workload.recorder.history();
    for hold in history.holds().iter().filter(|hold| hold.acquired < outage_end) {
        assert!(hold.until <= outage_complete + lease, "{outage:?} at {outage_complete}: {hold:?}");
    }
    for error in workload.errors().iter().map(ToString::to_string) {
        assert!(error.contains(&format!("of {count} servers")), "{outage:?}: {error}");
    }
    servers.wait_until_clean(&names).await;
    assert_rules(&history, &[Rule::Exclusion, Rule::Tokens, Rule::Progress(scale_timeout(TIMEOUT))]);
    report(&format!("{outage:?}, of {count} servers"), count, history.holds().len(), 0);
}

/// Defines one test per outage. It uses three servers, and with `CI_FULL=1` also five.
macro_rules! outage_tests {
    ($($name:ident: $outage:ident,)+) => {$(
        #[tokio::test]
        async fn $name() {
            run(3, Outage::$outage).await;
            if is_full_run() {
                run(5, Outage::$outage).await;
            }
        }
    )+};
}

outage_tests! {
    servers_are_killed: Killed,
    servers_restart_without_data: Restarted,
    servers_are_suspended: Suspended,
    servers_are_partitioned: Partitioned,
    servers_are_slow: Slow,
}
