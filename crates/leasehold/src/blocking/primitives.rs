//! Blocking locks, semaphores, latches and barriers.

use std::time::Duration;

use super::guard::{Guard, Held};
use crate::{Done, Error, Evicted, HandOff, Owner, Refused, Seen, SeenHold, SeenShares, StopOutcome};

/// Defines the options of [`HoldOptions`](crate::HoldOptions) for the wrapper of the async type of the same name.
macro_rules! hold_options {
    ($async:ident) => {
        impl crate::HoldOptions for $async {}

        impl crate::primitives::shared_options::MapLocks for $async {
            fn try_map_locks<E>(
                self,
                change: impl Fn(crate::Lock) -> Result<crate::Lock, E>,
            ) -> Result<Self, E> {
                self.0.try_map_locks(change).map(Self)
            }
        }

        impl $async {
            /// Returns a handle whose calls wait for at most `limit`, and then fail as busy. See
            /// [`Lock::max_wait`](crate::Lock::max_wait).
            #[must_use = "this returns a new handle and leaves the original unchanged"]
            pub fn max_wait(&self, limit: Duration) -> Self {
                Self(self.0.max_wait(limit))
            }

            /// Returns a handle whose calls fail as busy instead of waiting. See [`Lock::no_wait`](crate::Lock::no_wait).
            #[must_use = "this returns a new handle and leaves the original unchanged"]
            pub fn no_wait(&self) -> Self {
                Self(self.0.no_wait())
            }

            forward! { $async:
                /// Renews each hold while its guard lives. `lease` is how long it outlives a crashed holder.
                checked fn renewed(lease: Duration);
                /// Ends each hold after `lease`, without renewing it.
                checked fn fixed(lease: Duration);
                /// Limits how long a hold may last, which bounds the effect of a job that hangs.
                checked fn max_hold(limit: Duration);
                /// Ends a hold that reports no progress for `limit`.
                checked fn stall_after(limit: Duration);
                /// Limits the length of the queue.
                checked fn max_waiters(limit: u32);
                /// Sets the label that other clients see while a hold lasts.
                checked fn label(label: &str);
                /// Hides the holder's process, host and label from other clients.
                option fn anonymous();
                /// Calls `callback` on the waiting thread when an acquisition has to wait.
                option fn on_wait(callback: impl Fn(&crate::Busy) + Send + Sync + 'static);
                /// Sets the `class` label of this handle's metrics.
                #[cfg(feature = "metrics")]
                #[cfg_attr(docsrs, doc(cfg(feature = "metrics")))]
                option fn metrics_class(class: &str);
            }
        }
    };
}
pub(super) use hold_options;

/// The methods of every primitive that has one name and returns a [`Guard`].
macro_rules! named_lock {
    ($async:ident) => {
        forward! { $async:
            /// Returns the name, including the prefix.
            get fn name() -> &str;
        }

        /// Re-enters the hold of `owner`, without a command.
        ///
        /// # Errors
        ///
        /// See [`Lock::acquire_as`](crate::Lock::acquire_as).
        pub fn acquire_as(&self, owner: &Owner) -> Result<Guard, Error> {
            self.0.acquire_as(owner).map(Into::into)
        }
    };
}
pub(super) use named_lock;

/// Defines a method that calls `$acquire`, runs the work, and releases the guard.
macro_rules! run {
    ($(#[$doc:meta])* fn $name:ident($($arg:ident: $type:ty),*) with $acquire:ident -> $held:ty) => {
        $(#[$doc])*
        #[doc = concat!("\n# Errors\n\nSee [`Self::", stringify!($acquire), "`]. `work` has not run then.")]
        pub fn $name<T>(&self, $($arg: $type,)* work: impl FnOnce($held) -> T) -> Result<Done<T>, Error> {
            let start = crate::engine::CallStart::now();
            self.$acquire($($arg),*)?.run_if_held(start, work)
        }
    };
}

/// A blocking exclusive lock. Cheap to clone. See [`Lock`](crate::Lock).
#[derive(Debug, Clone)]
pub struct Lock(pub(super) crate::Lock);

impl Lock {
    run! {
        /// Waits for the lock, runs `work` and releases the lock, also if `work` panics.
        ///
        /// `work` is not interrupted if the lock is lost. [`Done::into_result`] and [`Done::into_output`] then fail.
        fn run() with acquire -> Held
    }

    forward! { Lock:
        /// Waits for the lock. Waiters are served in order of arrival.
        wait fn acquire() -> Guard;
    }
}

hold_options!(Lock);

impl Lock {
    named_lock!(Lock);

    forward! { Lock:
        /// Keeps the lock taken for at least `minimum`, even if it is released earlier.
        checked fn min_hold(minimum: Duration);
        /// Makes a waiter confirm its full lease with the server before it gets the guard.
        option fn confirm_first();
        /// Takes over a hold that another process has handed off.
        wait fn adopt(hand_off: &HandOff) -> Guard;
        /// Waits until the current holder and all earlier waiters are done.
        wait fn wait_until_free() -> ();
        /// Reads who holds the lock and how many wait for it.
        wait fn inspect() -> Seen;
        /// Asks the holder that was seen to finish.
        wait fn request_stop(seen: &Seen, reason: &str) -> StopOutcome;
        /// Ends the hold that was seen, unless the lock has changed hands since.
        wait fn force_release(seen: &Seen) -> Evicted;
    }
}

/// A blocking read-write lock. Cheap to clone. See [`RwLock`](crate::RwLock).
#[derive(Debug, Clone)]
pub struct RwLock(pub(super) crate::RwLock);

impl RwLock {
    run! {
        /// Runs `work` with shared access, like [`Lock::run`].
        fn run_reading() with read -> Held
    }

    run! {
        /// Runs `work` with exclusive access, like [`Lock::run`].
        fn run_writing() with write -> Held
    }

    forward! { RwLock:
        /// Waits for shared access.
        wait fn read() -> Guard;
        /// Waits for exclusive access.
        wait fn write() -> Guard;
    }
}

hold_options!(RwLock);

impl RwLock {
    named_lock!(RwLock);

    forward! { RwLock:
        /// Reads who holds the lock and how many wait for it.
        wait fn inspect() -> SeenShares;
        /// Asks the holder of one inspected hold to finish.
        wait fn request_stop(seen: &SeenHold, reason: &str) -> StopOutcome;
        /// Ends the one hold that was seen.
        wait fn force_release(seen: &SeenHold) -> Evicted;
    }
}

/// A blocking semaphore. Cheap to clone. See [`Semaphore`](crate::Semaphore).
#[derive(Debug, Clone)]
pub struct Semaphore(pub(super) crate::Semaphore);

impl Semaphore {
    run! {
        /// Runs `work` with one permit, like [`Lock::run`].
        fn run() with acquire -> Held
    }

    run! {
        /// Runs `work` with `count` permits, like [`Lock::run`].
        fn run_many(count: u32) with acquire_many -> Held
    }

    forward! { Semaphore:
        /// Waits for one permit.
        wait fn acquire() -> Guard;
        /// Waits for `count` permits.
        wait fn acquire_many(count: u32) -> Guard;
    }
}

hold_options!(Semaphore);

impl Semaphore {
    named_lock!(Semaphore);

    forward! { Semaphore:
        /// Returns the number of permits that this handle was created with.
        get fn size() -> u32;
        /// Sets the number of permits for all clients.
        wait fn resize(size: u32) -> ();
        /// Undoes [`resize`](Self::resize), so that each handle's own size counts again.
        wait fn unset_size() -> ();
        /// Returns the number of free permits.
        wait fn available() -> u64;
        /// Reads who holds permits and how many wait.
        wait fn inspect() -> SeenShares;
        /// Asks the holder of one inspected hold to finish.
        wait fn request_stop(seen: &SeenHold, reason: &str) -> StopOutcome;
        /// Ends the one hold that was seen.
        wait fn force_release(seen: &SeenHold) -> Evicted;
    }
}

/// A blocking countdown latch. Cheap to clone. See [`Latch`](crate::Latch).
#[derive(Debug, Clone)]
pub struct Latch(pub(super) crate::Latch);

impl Latch {
    forward! { Latch:
        /// Returns the name, including the prefix.
        get fn name() -> &str;
        /// Makes the latch open `life` after it was closed, whatever its count.
        checked fn opens_after(life: Duration);
        /// Closes the latch with `count`. The inner result is an error if it is closed already.
        wait fn try_close(count: u32) -> Result<(), Refused>;
        /// Counts down by one, and returns the remaining count.
        wait fn count_down() -> u64;
        /// Counts down by `count`, and returns the remaining count.
        wait fn count_down_by(count: u32) -> u64;
        /// Returns the remaining count, which is zero if the latch is open.
        wait fn count() -> u64;
        /// Waits until the latch is open.
        wait fn wait() -> ();
        /// Waits for at most `within`. The inner result is an error if the latch has not opened by then.
        wait fn wait_timeout(within: Duration) -> Result<(), Refused>;
    }
}

/// A blocking barrier. Cheap to clone. See [`Barrier`](crate::Barrier).
#[derive(Debug, Clone)]
pub struct Barrier(pub(super) crate::Barrier);

impl Barrier {
    forward! { Barrier:
        /// Returns the name, including the prefix.
        get fn name() -> &str;
        /// Waits until all parties reach the barrier.
        wait fn wait() -> ();
        /// Waits for at most `within`. The inner result is an error if the barrier has not opened by then.
        wait fn wait_timeout(within: Duration) -> Result<(), Refused>;
    }
}
