//! What a client's handles and tasks share, and how the tasks begin and end.

use std::any::Any;
use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Waker;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, OptionFuture};
use tokio::sync::{Notify, mpsc};
use tokio::task::{AbortHandle, JoinHandle};
use tokio_util::sync::CancellationToken;
use tracing::error;
use uuid::Uuid;

use super::janitor::{Janitor, janitor};
use super::pending::PendingReleases;
use super::release::Job;
use super::shutdown::ShutdownHooks;
use super::table::Table;
use super::{check, renew};
use crate::backend::api::{Backend, Call, PushHandler};
use crate::base::background::Background;
use crate::base::backoff::{Backoff, Rng};
use crate::base::clock::{self, Moment};
use crate::base::key::Keys;
use crate::base::owner::OwnerId;
use crate::lease::Margin;

/// What a client was configured with, as far as the life of a hold needs it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Settings {
    pub(crate) command_timeout: Duration,
    pub(crate) backoff: Backoff,
    /// The least that is taken off every deadline.
    pub(crate) margin: Duration,
}

/// Everything that outlives a call. The tasks hold this; the handles hold [`Driver`].
pub(crate) struct Context {
    pub(crate) backend: Arc<dyn Backend>,
    pub(crate) client: Uuid,
    pub(crate) settings: Settings,
    pub(crate) chance: Rng,
    /// Passes that nobody waits for. Sending never blocks and needs no runtime.
    pub(crate) jobs: mpsc::UnboundedSender<Job>,
    pub(crate) janitor: Janitor,
    pub(crate) releases: Arc<PendingReleases>,
    pub(crate) hooks: ShutdownHooks,
    /// A renewal, or a check, became due earlier than its task knows.
    pub(crate) renewals: Notify,
    pub(crate) checks: Notify,
    pub(crate) lateness: renew::Lateness,
    table: Mutex<Table>,
    owners: AtomicU64,
}

impl Context {
    #[inline]
    pub(crate) fn table(&self) -> MutexGuard<'_, Table> {
        // A panic between two changes of the table can at worst leave one owner unfinished; refusing
        // every other hold for it would be worse.
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether a wait can begin with its first command.
    #[inline]
    pub(crate) fn subscribe<'a>(&'a self, keys: &'a Keys) -> Option<Call<'a, ()>> {
        self.backend.subscribe(keys, self.settings.command_timeout)
    }

    #[inline]
    pub(crate) fn fresh_owner(&self) -> OwnerId {
        OwnerId { client: self.client, count: self.owners.fetch_add(1, Ordering::Relaxed) }
    }

    #[inline]
    pub(crate) fn margin(&self, now: Moment) -> Margin {
        Margin { safety: self.settings.margin.max(self.lateness.greatest(now)) }
    }

    /// Hands a pass to the janitor. When its task is gone, so is the client: the lease ends it.
    pub(crate) fn pass_later(&self, mut job: Job) {
        if job.pending.is_none() && job.after == Moment::default() {
            job.pending = Some(self.releases.register(&job.keys));
        }
        self.janitor.expect(1);
        if self.jobs.send(job).is_err() {
            self.janitor.done();
        }
        self.hooks.install();
    }

    /// Waits until the janitor has attempted the releases that are now pending for this name, for at most one
    /// command timeout. The janitor uses another connection, so the caller's next request could overtake them.
    #[inline]
    pub(crate) fn earlier_releases(&self, keys: &Keys) -> OptionFuture<BoxFuture<'static, ()>> {
        let wait = self.releases.of(keys).map(|attempted| {
            let limit = self.settings.command_timeout + self.backend.status(keys).round_trip * 2;
            tokio::time::timeout(limit, attempted.cancelled_owned()).map(drop).boxed()
        });
        wait.into()
    }
}

/// The handles' side of a client: when the last of them is gone, its tasks finish what is under way
/// and end.
pub(crate) struct Driver {
    pub(crate) context: Arc<Context>,
    /// Keeps the thread, whose timers the blocking API uses, running for as long as a handle exists.
    #[cfg_attr(not(feature = "blocking"), expect(dead_code, reason = "only kept alive"))]
    pub(crate) background: Background,
    stop: CancellationToken,
    aborts: Vec<AbortHandle>,
    tasks: tokio::sync::Mutex<Vec<JoinHandle<()>>>,
}

impl Driver {
    pub(crate) fn start(
        backend: Arc<dyn Backend>,
        pushes: &PushHandler,
        client: Uuid,
        settings: Settings,
        background: Background,
    ) -> Arc<Self> {
        let (jobs, inbox) = mpsc::unbounded_channel();
        let context = Arc::new_cyclic(|this| Context {
            backend,
            client,
            settings,
            chance: Rng::new(client.as_u64_pair().1),
            jobs,
            janitor: Janitor::default(),
            releases: Arc::default(),
            hooks: ShutdownHooks::new(this.clone(), background.runtime().id()),
            renewals: Notify::new(),
            checks: Notify::new(),
            lateness: renew::Lateness::default(),
            table: Mutex::default(),
            owners: AtomicU64::new(1),
        });
        context.hear(pushes);
        context.hooks.install();
        let stop = CancellationToken::new();
        let tasks = vec![
            background.spawn({
                let (context, stop) = (context.clone(), stop.clone());
                async move {
                    undying("watchdog", || {
                        context.table().forget_asking(clock::now());
                        renew::watchdog(&context, &stop)
                    })
                    .await;
                }
            }),
            background.spawn({
                let (context, stop) = (context.clone(), stop.clone());
                async move {
                    undying("waits", || {
                        let wakers = context.table().forget_checks();
                        wakers.into_iter().for_each(Waker::wake);
                        check::waits(&context, &stop)
                    })
                    .await;
                }
            }),
            background.spawn({
                let (context, stop) = (context.clone(), stop.clone());
                let finished = context.hooks.finished.clone().drop_guard();
                async move {
                    let inbox = Arc::new(tokio::sync::Mutex::new(inbox));
                    undying("janitor", || janitor(&context, &inbox, &stop)).await;
                    drop(finished);
                    // Last of the tasks: what was dropped with the last handle has been passed.
                    context.backend.close(context.settings.command_timeout).await;
                }
            }),
        ];
        let aborts = tasks.iter().map(JoinHandle::abort_handle).collect();
        Arc::new(Self { context, background, stop, aborts, tasks: tokio::sync::Mutex::new(tasks) })
    }

    /// Lets the tasks end.
    pub(crate) fn stop(&self) {
        self.stop.cancel();
    }

    /// Waits until they have ended. Whoever comes second waits as long; dropped, it changes nothing.
    pub(crate) async fn stopped(&self) {
        let mut tasks = self.tasks.lock().await;
        while let Some(task) = tasks.last_mut() {
            let _ = task.await;
            tasks.pop();
        }
    }

    /// Ends what is left of tasks and connections at once.
    pub(crate) async fn cut(&self) {
        self.stop();
        self.aborts.iter().for_each(AbortHandle::abort);
        self.context.janitor.abandon();
        // The janitor did not come to it.
        self.context.backend.close(Duration::ZERO).await;
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

/// Runs a task's loop to its end. After a panic the loop is begun again: one bad hold must not end
/// the renewal of all others.
async fn undying<F: Future<Output = ()>>(task: &'static str, mut run: impl FnMut() -> F) {
    while contained(task, run()).await.is_none() {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Contains and tells a panic of `work`: `None`.
pub(super) async fn contained<T>(task: &'static str, work: impl Future<Output = T>) -> Option<T> {
    survived(task, AssertUnwindSafe(work).catch_unwind().await)
}

/// Tells a panic that was caught: `None`.
pub(super) fn survived<T>(task: &'static str, ended: Result<T, Box<dyn Any + Send>>) -> Option<T> {
    let panic = match ended {
        Ok(done) => return Some(done),
        Err(panic) => panic,
    };
    let text = panic.downcast_ref::<&str>().copied();
    let text = text.or_else(|| panic.downcast_ref::<String>().map(String::as_str)).unwrap_or("?");
    // Whoever listens may have been the one that panicked.
    let _ = catch_unwind(AssertUnwindSafe(|| {
        error!(task, panic = text, "a background task panicked; it goes on");
    }));
    None
}

#[cfg(test)]
mod tests;
