//! Checks that each metric changes when its event occurs, and that docs/reference/monitoring.md lists all metrics.
//!
//! The test has its own process, because only a global recorder receives the metrics of the background thread.

mod stuck_locks;
mod totals;

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::FutureExt as _;
use leasehold::{LostReason, Outcome};
use leasehold_fencing::Reissue;
use leasehold_testkit::{Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{Limited, acquire_free, client, own_process, until_push_works};

use self::totals::Totals;

/// Long enough to survive a stall on a busy machine. The test waits for a third of it.
const LEASE: Duration = Duration::from_secs(12);
/// Reached only if the test fails.
const SOON: Duration = Duration::from_secs(40);

#[tokio::test]
async fn each_metric_changes_and_is_documented() {
    own_process!();
    let mut totals = Totals::install();
    trigger_every_metric(&mut totals).await;
    tokio::task::spawn_blocking(hold_for_two_minutes).await.unwrap();
    totals.wait_for("leasehold_long_holds{over=1m}", 0.0).await;

    let page = include_str!("../../../docs/reference/monitoring.md");
    let rows = page.lines().filter_map(|line| line.strip_prefix("| `leasehold_")?.split('`').next());
    let listed: BTreeSet<String> = rows.map(|name| format!("leasehold_{name}")).collect();
    assert_eq!(totals.names(), listed.iter().map(String::as_str).collect());

    // The command's tests check the metrics of jobs.
    let words = include_str!("../../../docs/prometheus/alerts.yml")
        .split(|c: char| !c.is_ascii_lowercase() && c != '_');
    for name in words.filter(|word| word.starts_with("leasehold_") && !word.starts_with("leasehold_job")) {
        assert!(listed.contains(name), "the alerts use the unknown metric {name}");
    }
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn hold_for_two_minutes() {
    let lock = leasehold::memory::Store::new().client().lock("a").unwrap();
    lock.run(|_| tokio::time::sleep(Duration::from_secs(120))).await.unwrap().into_output().unwrap();
}

async fn trigger_every_metric(totals: &mut Totals) {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap().renewed(LEASE).unwrap().metrics_class("orders");
    let guard = acquire_free(&lock).await;
    totals.wait_for("leasehold_acquisitions_total{class=orders,outcome=acquired}", 1.0).await;
    totals.wait_for("leasehold_wait_seconds{class=orders}", 1.0).await;
    totals.wait_for("leasehold_holds{class=orders}", 1.0).await;
    totals.wait_for_nonzero("leasehold_script_calls_total{script=take,outcome=answered}").await;

    assert!(lock.no_wait().acquire().await.is_busy());
    totals.wait_for("leasehold_acquisitions_total{class=orders,outcome=busy}", 1.0).await;
    let waiter = tokio::spawn({
        let lock = lock.clone();
        async move { lock.acquire().await.map(drop) }
    });
    totals.wait_for("leasehold_waiters{class=orders}", 1.0).await;
    inspector.wait_for_queue_len("a", 1).await;
    waiter.abort();
    totals.wait_for("leasehold_waiters{class=orders}", 0.0).await;
    totals.wait_for("leasehold_acquisitions_total{class=orders,outcome=cancelled}", 1.0).await;

    let free = client.lock("free").unwrap().metrics_class("free");
    free.wait_until_free().await.unwrap();
    drop(free.acquire().await.unwrap());
    totals.wait_for("leasehold_wait_seconds{class=free}", 1.0).await;
    assert!(
        !totals.sums.contains_key("leasehold_waiters{class=free}"),
        "a call that did not wait must not count as a waiter"
    );
    tokio::select! {
        freed = lock.wait_until_free() => panic!("{freed:?}"),
        () = totals.wait_for("leasehold_waiters{class=orders}", 1.0) => {}
    }
    totals.wait_for("leasehold_waiters{class=orders}", 0.0).await;

    let dropped = client.lock("dropped").unwrap().metrics_class("dropped").acquire().await.unwrap();
    assert!(dropped.run(|_| std::future::pending::<()>()).now_or_never().is_none());
    totals.wait_for("leasehold_abandoned_work_total{class=dropped}", 1.0).await;

    admin.call(&["SET", &inspector.key("text"), "x"]).await;
    client.lock("text").unwrap().no_wait().acquire().await.unwrap_err();
    totals.wait_for("leasehold_acquisitions_total{outcome=failed}", 1.0).await;

    let newer = guard.reissue(&guard.token(), guard.token().mark()).await.unwrap();
    assert_eq!(newer, guard.token());
    totals.wait_for("leasehold_tokens_reissued_total{class=orders}", 1.0).await;

    until_push_works(&client).await;
    admin.call(&["CLIENT", "KILL", "TYPE", "normal"]).await;
    admin.call(&["CLIENT", "KILL", "TYPE", "pubsub"]).await;
    totals.wait_for_nonzero("leasehold_reconnects_total{connection=commands}").await;
    totals.wait_for_nonzero("leasehold_reconnects_total{connection=pushes}").await;

    let gone = acquire_free(&client.lock("b").unwrap().renewed(LEASE).unwrap()).await;
    admin.call(&["DEL", &inspector.key("b")]).await;
    totals.wait_for("leasehold_losses_total{reason=gone}", 1.0).await;
    totals.wait_for("leasehold_renewals_total{outcome=lost}", 1.0).await;
    totals.wait_for_nonzero("leasehold_renewals_total{outcome=renewed}").await;
    totals.wait_for_nonzero("leasehold_renewal_lateness_seconds{}").await;
    totals.wait_for_nonzero("leasehold_acquisitions_total{outcome=acquired}").await;
    drop(gone);
    // A hold is not tracked during its first second, so here the release detects the loss.
    for (n, dropped) in [(2.0, false), (3.0, true)] {
        let gone = acquire_free(&client.lock("b").unwrap()).await;
        admin.call(&["DEL", &inspector.key("b")]).await;
        if dropped {
            drop(gone);
        } else {
            assert_eq!(gone.release().await.unwrap(), Outcome::Lost(LostReason::Gone));
        }
        totals.wait_for("leasehold_losses_total{reason=gone}", n).await;
    }

    for script in ["take", "pass"] {
        totals
            .wait_for_nonzero(&format!("leasehold_script_calls_total{{script={script},outcome=answered}}"))
            .await;
    }

    server.pause().await;
    totals.wait_for("leasehold_holds_at_risk{class=orders}", 1.0).await;
    totals.wait_for_nonzero("leasehold_renewals_total{outcome=failed}").await;
    totals.wait_for_nonzero("leasehold_script_calls_total{script=renew,outcome=failed}").await;
    let unsent = client.lock("unsent").unwrap().metrics_class("unsent").max_wait(Duration::ZERO);
    eventually("a call is not sent", SOON, async || {
        unsent.acquire().await.unwrap_err().to_string().contains("overloaded")
    })
    .await;
    totals.wait_for("leasehold_unsent_calls_total{class=unsent}", 1.0).await;
    server.resume().await;
    totals.wait_for("leasehold_holds_at_risk{class=orders}", 0.0).await;
    let _ = guard.release().await;
    totals.wait_for("leasehold_hold_seconds{class=orders}", 1.0).await;
    totals.wait_for("leasehold_holds{class=orders}", 0.0).await;
}
