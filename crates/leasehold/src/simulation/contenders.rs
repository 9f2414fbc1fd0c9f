//! More callers than a primitive can serve. Each calls again as soon as it is done.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};

use super::history::{History, Share};
use super::world::Process;
use crate::{AnyClient, Client, Error, ErrorKind, Held};

pub(super) const NAME: &str = "crowd";

/// The other lock of a multi-lock.
const SECOND_NAME: &str = "second";

pub(super) const HOLD_TIME: Duration = Duration::from_millis(5);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Primitive {
    Lock,
    ConfirmedLock,
    Writer,
    Semaphore,
    NumberedPermit,
    MultiLock,
    Election,
}

/// What a caller does when its time is up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum GiveUp {
    Never,
    MaxWait,
    DropFuture,
}

/// A process and its client, which is also given as a `Client` unless it is a quorum.
pub(super) type Instance = (Process, AnyClient, Option<Client>);

#[derive(Debug, Clone, Copy)]
pub(super) struct Contenders {
    pub(super) primitive: Primitive,
    /// The callers are spread evenly over the instances, and their first calls over one `limit`.
    pub(super) callers: u32,
    pub(super) limit: Duration,
    pub(super) give_up: GiveUp,
    /// How long holds are counted, after two limits in which the queue builds up.
    pub(super) duration: Duration,
}

impl Contenders {
    /// Returns the start and the instance of each hold. Panics at any error except a true `Busy`.
    pub(super) async fn run(self, history: &History, instances: &[Instance]) -> Vec<(Duration, usize)> {
        let start = Instant::now() + self.limit * 2;
        let holds = Arc::new(Mutex::new(Vec::new()));
        let mut tasks = Vec::new();
        for (caller, (index, instance)) in (0..self.callers).zip(instances.iter().enumerate().cycle()) {
            let history = history.clone();
            let own = instance.clone();
            let holds = holds.clone();
            let calls = async move {
                sleep(self.limit * caller / self.callers).await;
                loop {
                    let held_at = self.call(&history, &own).await;
                    holds.lock().extend(held_at.filter(|at| *at >= start).map(|at| (at - start, index)));
                }
            };
            tasks.push(instance.0.spawn(async move {
                let _ = timeout(self.limit * 2 + self.duration, calls).await;
            }));
        }
        for task in tasks {
            task.await.unwrap();
        }
        holds.lock().clone()
    }

    /// Returns when the caller's hold began.
    async fn call(self, history: &History, instance: &Instance) -> Option<Instant> {
        let share = if matches!(self.primitive, Primitive::Semaphore | Primitive::NumberedPermit) {
            Share(1, 2)
        } else {
            Share::LOCK
        };
        let mut operation = history.begin(&instance.0, NAME, share);
        let limit_for = |give_up| if self.give_up == give_up { self.limit } else { Duration::MAX };
        let max_wait = limit_for(GiveUp::MaxWait);
        let check = history.busy_check(&instance.1, &[NAME, SECOND_NAME], share, max_wait);
        let acquire = Box::pin(check.run(self.primitive.acquire(instance, max_wait)));
        let (held, _guard) = match timeout(limit_for(GiveUp::DropFuture), acquire).await.ok()? {
            Err(error) if error.kind() == ErrorKind::Busy => return None,
            result => result.unwrap_or_else(|error| panic!("{self:?}: {error:?}")),
        };
        operation.acquired(&held);
        let _ends_before_the_release = operation;
        let held_at = Instant::now();
        sleep(HOLD_TIME).await;
        Some(held_at)
    }
}

impl Primitive {
    pub(super) const ALL: [Self; 7] = [
        Self::Lock,
        Self::ConfirmedLock,
        Self::Writer,
        Self::Semaphore,
        Self::NumberedPermit,
        Self::MultiLock,
        Self::Election,
    ];

    /// Returns the hold and its guard.
    pub(super) async fn acquire(
        self,
        (_, any, client): &Instance,
        limit: Duration,
    ) -> Result<(Held, Box<dyn Send>), Error> {
        let client = || client.as_ref().unwrap();
        let guard = match self {
            Self::Lock => any.lock(NAME)?.max_wait(limit).acquire().await?,
            Self::ConfirmedLock => any.lock(NAME)?.confirm_first().max_wait(limit).acquire().await?,
            Self::Writer => client().rw_lock(NAME)?.max_wait(limit).write().await?,
            Self::Semaphore => client().semaphore(NAME, 2)?.max_wait(limit).acquire().await?,
            Self::NumberedPermit => {
                client().numbered_permits(NAME, 2)?.max_wait(limit).acquire().await?.into_guard()
            }
            Self::MultiLock => {
                let all = client().all([NAME, SECOND_NAME])?.max_wait(limit).acquire().await?;
                let first = all.holds().next().unwrap().clone();
                return Ok((first, Box::new(all)));
            }
            Self::Election => {
                let leadership = client().election(NAME)?.max_wait(limit).campaign("value").await?;
                return Ok((Held::clone(&leadership), Box::new(leadership)));
            }
        };
        Ok((guard.held(), Box::new(guard)))
    }
}
