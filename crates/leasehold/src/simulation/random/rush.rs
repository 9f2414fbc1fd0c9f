//! Many calls of one client for one name. Their waits end at about the time of their turn, by a limit or by being
//! dropped.

use futures_util::future::join_all;
use tokio::time::{sleep, timeout};

use crate::simulation::history::{History, Share, tolerate};
use crate::simulation::world::{Process, World};
use crate::simulation::{contenders, ms};
use crate::{AnyClient, Client, Error, Guard};

const SEMAPHORE: &str = "crowded semaphore";
const RW_LOCK: &str = "crowded rw";
const PERMITS: u32 = 3;

/// Enough calls that the later ones wait in the client, behind delegates.
const CROWD: usize = 220;

pub(super) struct Rush<'a> {
    pub(super) world: &'a World,
    pub(super) history: &'a History,
    pub(super) process: &'a Process,
    pub(super) any: &'a AnyClient,
    /// The longest time that a packet takes without a fault, in milliseconds.
    pub(super) max_latency: u64,
}

impl Rush<'_> {
    /// `client` is `None` for a quorum, which has only exclusive locks.
    pub(super) async fn run(&self, client: Option<&Client>) {
        let mut rng = self.world.rng();
        let (name, calls) = match client {
            Some(_) if rng.u8(..3) == 0 => {
                (rng.choice([contenders::NAME, SEMAPHORE, RW_LOCK]).unwrap(), CROWD)
            }
            _ => (contenders::NAME, 12),
        };
        // The first half arrives at once and forms the crowd. The second arrives while the first gives up.
        let arrivals = (0..calls).map(|call| if call < calls / 2 || calls < CROWD { 3 } else { 40 });
        join_all(arrivals.map(|spread| self.call(client, name, spread))).await;
    }

    /// The call starts within `spread` times the latency.
    async fn call(&self, client: Option<&Client>, name: &str, spread: u64) -> Option<()> {
        let mut rng = self.world.rng();
        sleep(ms(rng.u64(..spread * self.max_latency))).await;
        let [limit, dropped_after] = [(); 2].map(|()| ms(rng.u64(1..30 * self.max_latency)));
        let max_waiters = if rng.u8(..8) == 0 { 100 } else { u32::MAX };
        let share = match name {
            SEMAPHORE => Share(rng.u32(1..=2).into(), PERMITS.into()),
            RW_LOCK if rng.bool() => Share::READER,
            RW_LOCK => Share::WRITER,
            _ => Share::LOCK,
        };
        let acquire = async || -> Result<Guard, Error> {
            match (client, name) {
                (Some(client), SEMAPHORE) => {
                    let semaphore = client.semaphore(name, PERMITS)?.max_waiters(max_waiters)?;
                    semaphore.max_wait(limit).acquire_many(share.0.try_into().unwrap()).await
                }
                (Some(client), RW_LOCK) if share == Share::READER => {
                    client.rw_lock(name)?.max_wait(limit).read().await
                }
                (Some(client), RW_LOCK) => client.rw_lock(name)?.max_wait(limit).write().await,
                _ => self.any.lock(name)?.max_wait(limit).acquire().await,
            }
        };
        let mut operation = self.history.begin(self.process, name, share);
        let check = self.history.busy_check(self.any, &[name], share, limit);
        let guard = tolerate(timeout(dropped_after, Box::pin(check.run(acquire()))).await.ok()?)?;
        operation.acquired(&guard);
        operation.work_for(ms(2)).await;
        drop(operation);
        tolerate(guard.release().await).map(drop)
    }
}
