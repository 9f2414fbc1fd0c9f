//! Forwards the options and methods of [`Lock`] to the primitives that are built from it.

use std::convert::Infallible;
use std::time::Duration;

use super::lock::Lock;
use crate::types::Error;

/// Defines the common options for a type that implements [`MapLocks`].
macro_rules! shared_options {
    (@fallible $visibility:vis fn $name:ident($argument:ident: $type:ty), $summary:literal) => {
        #[doc = concat!($summary, "\n\n# Errors\n\nSee [`Lock::", stringify!($name), "`].")]
        $visibility fn $name(self, $argument: $type) -> Result<Self, Error> {
            self.try_map_locks(|lock| lock.$name($argument))
        }
    };
    ($($visibility:ident)?) => {
        /// Returns a handle whose calls wait for at most `limit`, and then fail as busy. See [`Lock::max_wait`].
        #[must_use = "this returns a new handle and leaves the original unchanged"]
        $($visibility)? fn max_wait(&self, limit: Duration) -> Self {
            self.clone().map_locks(|lock| lock.max_wait(limit))
        }

        /// Returns a handle whose calls fail as busy instead of waiting. See [`Lock::no_wait`].
        #[must_use = "this returns a new handle and leaves the original unchanged"]
        $($visibility)? fn no_wait(&self) -> Self {
            self.clone().map_locks(|lock| lock.no_wait())
        }

        shared_options!(@fallible $($visibility)? fn renewed(lease: Duration), "Renews each hold while its guard lives.");
        shared_options!(@fallible $($visibility)? fn fixed(lease: Duration), "Ends each hold after `lease`, without renewing it.");
        shared_options!(@fallible $($visibility)? fn max_hold(limit: Duration), "Limits how long a hold may last.");
        shared_options!(@fallible $($visibility)? fn stall_after(limit: Duration), "Ends a hold that reports no progress for `limit`.");
        shared_options!(@fallible $($visibility)? fn max_waiters(limit: u32), "Limits the length of the queue.");
        shared_options!(@fallible $($visibility)? fn label(label: &str), "Sets the label that other clients see while a hold lasts.");

        /// Hides the holder's process, host and label from other clients. See [`Lock::anonymous`].
        #[must_use]
        $($visibility)? fn anonymous(self) -> Self {
            self.map_locks(Lock::anonymous)
        }

        /// Calls `callback` when an acquisition has to wait. See [`Lock::on_wait`].
        #[must_use]
        $($visibility)? fn on_wait(self, callback: impl Fn(&crate::types::busy::Busy) + Send + Sync + 'static) -> Self {
            let callback: std::sync::Arc<crate::engine::OnWait> = std::sync::Arc::new(callback);
            self.map_locks(|lock| Lock { on_wait: Some(callback.clone()), ..lock })
        }

        /// Sets the `class` label of this handle's metrics. See [`Lock::metrics_class`].
        #[cfg(feature = "metrics")]
        #[cfg_attr(docsrs, doc(cfg(feature = "metrics")))]
        #[must_use]
        $($visibility)? fn metrics_class(self, class: &str) -> Self {
            self.map_locks(|lock| lock.metrics_class(class))
        }
    };
}
pub(super) use shared_options;

/// The options of every primitive that can be held, async or blocking, for code that configures several kinds.
///
/// Each primitive also has these methods itself, so only generic code needs the trait. It is sealed.
///
/// ```
/// use std::time::Duration;
///
/// use leasehold::{Error, HoldOptions};
///
/// fn for_batch_job<P: HoldOptions>(primitive: P) -> Result<P, Error> {
///     primitive.renewed(Duration::from_secs(60))?.max_hold(Duration::from_secs(3600))?.label("batch")
/// }
///
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let client = leasehold::memory::Store::new().client();
/// let report = for_batch_job(client.lock("lock:report")?)?;
/// let scrapers = for_batch_job(client.semaphore("lock:scrapers", 10)?)?;
/// # Ok(()) }
/// ```
pub trait HoldOptions: MapLocks {
    shared_options!();
}

/// Gives access to the locks from which a primitive is built. Other crates cannot name it, which seals
/// [`HoldOptions`].
pub trait MapLocks: Clone {
    #[doc(hidden)]
    fn try_map_locks<E>(self, change: impl Fn(Lock) -> Result<Lock, E>) -> Result<Self, E>;

    #[doc(hidden)]
    #[must_use]
    fn map_locks(self, change: impl Fn(Lock) -> Lock) -> Self {
        let Ok(changed) = self.try_map_locks(|lock| Ok::<_, Infallible>(change(lock)));
        changed
    }
}

impl HoldOptions for Lock {}

impl MapLocks for Lock {
    fn try_map_locks<E>(self, change: impl Fn(Lock) -> Result<Lock, E>) -> Result<Self, E> {
        change(self)
    }
}

/// Defines the common methods for a primitive that can have several holders and keeps a `Lock` in its field `lock`.
macro_rules! shared_holds {
    () => {
        /// Returns the name, including the prefix.
        #[must_use]
        pub fn name(&self) -> &str {
            self.lock.name()
        }

        /// Reads the holders and the length of the queue. Fails with
        /// [`ErrorKind::WrongKind`](crate::ErrorKind::WrongKind) if another primitive uses the name.
        #[doc = behaves_like!("Lock::inspect")]
        pub async fn inspect(&self) -> Result<SeenShares, Error> {
            engine::inspect_shared(&self.lock.driver.context, &self.lock.spec.keys).await
        }

        /// Asks the holder of one inspected hold to finish.
        #[doc = behaves_like!("Lock::request_stop")]
        pub async fn request_stop(&self, seen: &SeenHold, reason: &str) -> Result<StopOutcome, Error> {
            self.lock.ask_to_stop(seen.holder(), reason).await
        }

        /// Ends one inspected hold and leaves the others.
        #[doc = behaves_like!("Lock::force_release")]
        pub async fn force_release(&self, seen: &SeenHold) -> Result<Evicted, Error> {
            engine::evict_hold(&self.lock.driver.context, &self.lock.spec.keys, seen).await
        }

        /// Re-enters the hold of `owner`, with the same share and token, without a command.
        ///
        /// # Errors
        ///
        /// See [`Lock::acquire_as`].
        pub fn acquire_as(&self, owner: &Owner) -> Result<Guard, Error> {
            self.lock.acquire_as(owner)
        }
    };
}
pub(super) use shared_holds;
