//! The workload of the soak. Each scenario uses a new name.

use std::convert::Infallible;

use leasehold::{Error, Guard, Slot};
use leasehold_tests::rng::Rng;
use leasehold_tests::{builder_via, busy_as_none, ms};
use tokio::time::{sleep, timeout};
use tokio::try_join;

use super::{Soak, configure};

#[derive(Clone, Copy, Debug)]
pub(super) enum Scenario {
    Uncontended,
    Contended,
    DroppedGuard,
    CancelledWait,
    TimedOutWait,
    RenewedHold,
    ExpiredHold,
    ReadWrite,
    Semaphore,
    MultiLock,
    Election,
    Watch,
    Once,
    Health,
}

pub(super) const SCENARIOS: [Scenario; 14] = [
    Scenario::Uncontended,
    Scenario::Contended,
    Scenario::DroppedGuard,
    Scenario::CancelledWait,
    Scenario::TimedOutWait,
    Scenario::RenewedHold,
    Scenario::ExpiredHold,
    Scenario::ReadWrite,
    Scenario::Semaphore,
    Scenario::MultiLock,
    Scenario::Election,
    Scenario::Watch,
    Scenario::Once,
    Scenario::Health,
];

impl Scenario {
    /// Runs the scenario on two random clients. Sometimes the second one exists only for this scenario.
    pub(super) async fn run(self, soak: &Soak, name: &str, mut rng: Rng) -> Result<(), Error> {
        let first = rng.one_of(&soak.clients);
        if !rng.once_in(50) {
            let second = rng.one_of(&soak.clients);
            return self.run_on(soak, [first, second], name, &mut rng).await;
        }
        let second = configure(builder_via(&soak.relay, &soak.server)).connect().await?;
        soak.count("short-lived clients");
        self.run_on(soak, [first, &second], name, &mut rng).await?;
        if rng.once_in(2) {
            second.close_within(ms(500)).await;
        }
        Ok(())
    }

    async fn run_on(
        self,
        soak: &Soak,
        [a, b]: [&leasehold::Client; 2],
        name: &str,
        rng: &mut Rng,
    ) -> Result<(), Error> {
        let first = a.lock(name)?;
        let second = b.lock(name)?;
        let pause = ms(rng.below(40));
        let hold = async |guard: Result<Guard, Error>, time| {
            let guard = guard?;
            if timeout(time, guard.lost()).await.is_ok() {
                soak.count("lost holds");
            }
            guard.release().await.map(drop)
        };
        match self {
            Self::Uncontended => _ = second.acquire().await?.release().await?,
            Self::Contended => {
                let contend = async |lock: &leasehold::Lock| hold(lock.acquire().await, pause).await;
                try_join!(contend(&first), contend(&second), contend(&second))?;
            }
            Self::DroppedGuard => drop(second.acquire().await?),
            Self::CancelledWait => {
                let guard = first.acquire().await?;
                drop(timeout(pause, second.acquire()).await);
                let _ = guard.release().await?;
            }
            Self::TimedOutWait => {
                let guard = first.acquire().await?;
                let _ = busy_as_none(second.max_wait(pause + ms(20)).acquire().await)?;
                let _ = guard.release().await?;
            }
            Self::RenewedHold => hold(second.acquire().await, ms(1_200)).await?,
            Self::ExpiredHold => {
                let guard = first.fixed(ms(300))?.acquire().await?;
                hold(second.acquire().await, pause).await?;
                guard.lost().await;
            }
            Self::ReadWrite => {
                let first = a.rw_lock(name)?;
                let second = b.rw_lock(name)?;
                try_join!(
                    async { hold(first.read().await, pause).await },
                    async { hold(second.read().await, pause).await },
                    async { hold(second.write().await, pause).await },
                )?;
            }
            Self::Semaphore => {
                let first = a.semaphore(name, 2)?;
                let second = b.semaphore(name, 2)?;
                try_join!(async { hold(first.acquire().await, pause).await }, async {
                    hold(second.acquire_many(2).await, pause).await
                },)?;
            }
            Self::MultiLock => {
                let all = b.all([name, &format!("{name}b")])?;
                try_join!(async { hold(first.acquire().await, pause).await }, async {
                    all.run(|_| sleep(pause)).await?.into_output()
                })?;
            }
            Self::Election => {
                let first = a.election(name)?;
                let second = b.election(name)?;
                let mut observer = second.observe();
                let leadership = first.campaign("first").await?;
                observer.next().await.transpose()?;
                let _ = try_join!(second.campaign("second"), async {
                    sleep(pause).await;
                    leadership.resign().await
                })?;
            }
            Self::Watch => {
                let mut watch = second.watch();
                watch.next().await.transpose()?;
                let guard = first.acquire().await?;
                drop(timeout(ms(200), watch.next()).await);
                let _ = guard.release().await?;
            }
            Self::Once => {
                let slot = Slot::named("slot", ms(10_000))?;
                let work = |_| async { Ok::<_, Infallible>(()) };
                let _outcomes = try_join!(first.once(&slot, work), second.once(&slot, work))?;
            }
            Self::Health => _ = b.health().await,
        }
        Ok(())
    }
}
