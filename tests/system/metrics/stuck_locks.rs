//! What stuck and healthy programs show in `leasehold_long_holds` and in their logs, in virtual time.
#![allow(clippy::float_cmp, reason = "the gauge has whole numbers")]

use std::future::pending;
use std::io;
use std::time::Duration;

use leasehold::memory::Store;
use leasehold::{Client, Lock, Schedule, Slot};
use leasehold_tests::log::Log;
use leasehold_tests::{Limited, own_process};
use tokio::spawn;
use tokio::time::sleep;

use super::totals::Totals;

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(3_600);

struct Service {
    store: Store,
    log: Log,
    totals: Totals,
}

impl Service {
    fn start() -> Self {
        Self { log: Log::capture(), totals: Totals::install(), store: Store::new() }
    }

    fn instance(&self, label: &str) -> Client {
        self.store.builder().label(label).connect_lazy().unwrap()
    }

    /// Returns the lock `a` of a new instance.
    fn lock(&self, label: &str) -> Lock {
        self.instance(label).lock("a").unwrap()
    }

    fn long_holds(&mut self) -> [f64; 4] {
        ["1m", "10m", "1h", "1d"].map(|over| self.totals.get(&format!("leasehold_long_holds{{over={over}}}")))
    }

    /// Checks that `holds` are stuck after an hour, and returns the warnings.
    async fn assert_stuck(&mut self, holds: f64) -> Vec<String> {
        sleep(HOUR + MINUTE).await;
        assert_eq!(self.long_holds(), [holds, holds, holds, 0.0]);
        self.log.warnings()
    }

    /// Checks that three hours pass without an alert or a warning.
    async fn assert_healthy(&mut self) {
        sleep(HOUR * 3).await;
        assert!(self.totals.get("leasehold_acquisitions_total{outcome=acquired}") > 0.0);
        assert!(!self.totals.sums.contains_key("leasehold_long_holds{over=1h}"));
        assert_eq!(self.log.warnings(), [""; 0]);
    }
}

async fn start_work_that_hangs(lock: Lock) {
    spawn(async move { lock.run(|_| pending::<()>()).await });
    sleep(SECOND).await;
}

fn keep_trying(lock: Lock) {
    spawn(async move {
        while lock.acquire().await.is_busy() {
            sleep(SECOND * 10).await;
        }
    });
}

#[track_caller]
fn assert_names(warning: &str, lock: &str, holder: &str) {
    assert!(warning.contains(&format!("the lock is held by {holder} (process ")), "{warning}");
    assert!(warning.contains(&format!("lock={lock:?}")), "{warning}");
}

#[tokio::test(start_paused = true)]
async fn a_waiter_names_the_holder_whose_work_hangs() {
    own_process!();
    let mut service = Service::start();
    start_work_that_hangs(service.lock("web-1")).await;
    keep_trying(service.lock("web-2"));
    let [warning] = service.assert_stuck(1.0).await.try_into().unwrap();
    assert_names(&warning, "a", "web-1");
    assert!(!warning.contains("Held::scope"), "{warning}");
}

#[tokio::test(start_paused = true)]
async fn work_that_hangs_raises_the_gauge_while_requests_give_up() {
    own_process!();
    let mut service = Service::start();
    start_work_that_hangs(service.lock("web-1")).await;
    keep_trying(service.lock("web-2").max_wait(SECOND * 2));
    assert_eq!(service.assert_stuck(1.0).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_forgotten_guard_raises_the_gauge_while_others_skip_their_job() {
    own_process!();
    let mut service = Service::start();
    let _guard = service.lock("web-1").acquire().await.unwrap();
    keep_trying(service.lock("web-2").no_wait());
    assert_eq!(service.assert_stuck(1.0).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn transfers_in_opposite_orders_name_each_other() {
    own_process!();
    let mut service = Service::start();
    for (label, names) in [("web-1", ["a", "b"]), ("web-2", ["b", "a"])] {
        let client = service.instance(label);
        let [from, to] = names.map(|name| client.lock(name).unwrap());
        let transfer = async move |_| {
            sleep(SECOND).await;
            to.acquire().await
        };
        spawn(async move { from.run(transfer).await });
    }
    let mut warnings: [_; 2] = service.assert_stuck(2.0).await.try_into().unwrap();
    warnings.sort();
    assert_names(&warnings[0], "a", "web-1");
    assert_names(&warnings[1], "b", "web-2");
}

#[tokio::test(start_paused = true)]
async fn a_task_that_the_holder_awaits_advises_a_scope() {
    own_process!();
    let mut service = Service::start();
    let lock = service.lock("web-1");
    let inner = lock.clone();
    spawn(async move { lock.run(|_| spawn(async move { inner.acquire().await })).await });
    let [warning] = service.assert_stuck(1.0).await.try_into().unwrap();
    assert_names(&warning, "a", "web-1");
    assert!(warning.contains("Held::scope"), "{warning}");
}

#[tokio::test(start_paused = true)]
async fn a_nested_call_warns_at_once_and_after_a_minute() {
    own_process!();
    let mut service = Service::start();
    let lock = service.lock("web-1");
    spawn(async move { lock.run(|_| lock.acquire()).await });
    let [immediate, late] = service.assert_stuck(1.0).await.try_into().unwrap();
    assert!(immediate.contains("this can deadlock"), "{immediate}");
    assert_names(&late, "a", "web-1");
}

#[tokio::test(start_paused = true)]
async fn a_leader_and_its_standbys_are_healthy() {
    own_process!();
    let mut service = Service::start();
    let [leader, standby, direct] =
        ["1", "2", "3"].map(|label| service.instance(label).election("a").unwrap());
    for election in [leader, standby] {
        spawn(async move { election.run("me", |_| pending::<io::Result<()>>()).await });
    }
    spawn(async move { direct.campaign("me").await });
    service.assert_healthy().await;
    assert_eq!(service.store.waiters("a"), 2);
}

#[tokio::test(start_paused = true)]
async fn an_hourly_job_of_twenty_minutes_is_healthy() {
    own_process!();
    let mut service = Service::start();
    for label in ["web-1", "web-2"] {
        let hourly = Slot::cron(Schedule::new("@hourly", "UTC").unwrap());
        spawn(service.lock(label).scheduler(hourly).unwrap().run(async |_, _| {
            sleep(MINUTE * 20).await;
            io::Result::Ok(())
        }));
    }
    service.assert_healthy().await;
}

#[tokio::test(start_paused = true)]
async fn a_long_queue_of_short_holds_is_healthy() {
    own_process!();
    let mut service = Service::start();
    for lock in vec![service.lock("web-1"); 40] {
        spawn(async move { while lock.run(|_| sleep(SECOND * 5)).await.is_ok() {} });
    }
    service.assert_healthy().await;
    assert!(service.store.waiters("a") >= 38);
}

#[tokio::test(start_paused = true)]
async fn a_hold_counts_for_each_age_under_its_class() {
    own_process!();
    let mut service = Service::start();
    let lock = service.lock("web-1").metrics_class("orders");
    for (over, age) in [("1m", MINUTE), ("10m", MINUTE * 10), ("1h", HOUR), ("1d", HOUR * 24)] {
        let series = format!("leasehold_long_holds{{class=orders,over={over}}}");
        let _guard = lock.clone().renewed(age / 10).unwrap().acquire().await.unwrap();
        sleep(age.saturating_sub(SECOND)).await;
        assert_eq!(service.totals.get(&series), 0.0, "{over}");
        sleep(age / 10).await;
        assert_eq!(service.totals.get(&series), 1.0, "{over}");
    }
}

#[tokio::test(start_paused = true)]
async fn limited_holds_and_numbered_permits_do_not_count() -> anyhow::Result<()> {
    own_process!(Ok(()));
    let mut service = Service::start();
    let client = service.instance("web-1");
    let _left_out = (
        client.lock("max_hold")?.max_hold(HOUR * 2)?.acquire().await?,
        client.lock("stall_after")?.stall_after(HOUR * 2)?.acquire().await?,
        client.lock("fixed")?.fixed(HOUR * 2)?.acquire().await?,
        client.numbered_permits("number", 2)?.acquire().await?,
    );
    let _counted = (client.rw_lock("reader")?.read().await?, client.semaphore("permit", 2)?.acquire().await?);
    service.assert_stuck(2.0).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_gauge_returns_to_zero_however_a_hold_ends() -> anyhow::Result<()> {
    own_process!(Ok(()));
    let mut service = Service::start();
    for end in [
        "release",
        "drop",
        "hand off",
        "delete",
        "expire",
        "steal",
        "outage",
        "close",
        "cancel",
        "panic",
        "outlast close",
    ] {
        let client = service.instance("web-1");
        let guard = client.lock(end)?.acquire().await?;
        sleep(MINUTE * 11).await;
        assert_eq!(service.long_holds(), [1.0, 1.0, 0.0, 0.0], "{end}");
        match end {
            "release" => guard.release().await?.into_result()?,
            "drop" => drop(guard),
            "hand off" => assert!(guard.hand_off().is_ok()),
            "delete" => assert!(service.store.delete(end)),
            "expire" => assert!(service.store.expire(end)),
            "steal" => assert!(service.store.steal(end, MINUTE).is_some()),
            "outage" => assert!(service.store.disconnect(&client)),
            "close" => client.close_within(SECOND).await,
            "cancel" => assert!(tokio::time::timeout(SECOND, guard.run(|_| pending::<()>())).await.is_err()),
            "panic" => assert!(spawn(guard.run(async |_| panic!("expected"))).await.is_err()),
            "outlast close" => {
                spawn(guard.run_spawned(|_| pending::<()>()));
                sleep(SECOND).await;
                client.close_within(SECOND).await;
            }
            _ => unreachable!(),
        }
        sleep(MINUTE).await;
        assert_eq!(service.long_holds(), [0.0; 4], "{end}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_multi_lock_counts_only_until_it_gets_its_limits() -> anyhow::Result<()> {
    own_process!(Ok(()));
    let mut service = Service::start();
    let both = service.instance("web-1").all(["a", "b"])?;
    for both in [both.clone().max_hold(MINUTE)?, both.clone().stall_after(MINUTE)?, both.fixed(MINUTE)?] {
        let blocker = service.instance("web-2").lock("b")?.max_hold(HOUR)?.acquire().await?;
        let call = spawn(async move { both.acquire().await });
        sleep(MINUTE * 2).await;
        assert_eq!(service.long_holds(), [1.0, 0.0, 0.0, 0.0]);
        drop(blocker);
        let guard = call.await??;
        assert_eq!(service.long_holds(), [0.0; 4]);
        guard.lost().await;
        assert_eq!(service.long_holds(), [0.0; 4]);
    }
    Ok(())
}
