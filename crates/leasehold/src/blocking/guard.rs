//! Blocking guards.

use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::call::block_on;
use crate::engine::{CallStart, Delayed, Driver, IfAbandoned, RunningCall, SHUTDOWN_WAIT, WorkKind};
use crate::guard::fencing::impl_holding;
use crate::guard::scope::Scope;
use crate::guard::work::Executing;
use crate::{Error, HandOff, HoldEnd, HoldState, LostReason, Owner, Refused, Token};

/// Defines a blocking guard, given the names of the async types.
macro_rules! guard {
    ($(#[$doc:meta])* $guard:ident, $held:ident, $name:ident, |$inner:ident| $driver:expr) => {
        $(#[$doc])*
        #[must_use = "a guard that is dropped releases its lock at once"]
        pub struct $guard(crate::$guard, $held, #[expect(dead_code, reason = "only dropped")] AwaitRelease);

        impl $guard {
            /// Returns a view of the hold that does not keep it alive.
            #[must_use]
            pub fn held(&self) -> $held {
                self.1.clone()
            }

            /// Returns another guard of the same hold. The last guard releases it.
            pub fn reenter(&self) -> Self {
                self.0.reenter().into()
            }

            /// Runs `work` as [`Lock::run`](super::Lock::run) does, and then releases this guard.
            pub fn run<T>(mut self, work: impl FnOnce($held) -> T) -> crate::Done<T> {
                // This method has no error to return, so it cannot give up.
                if let Err(error) = block_on(self.0.take_turn_without_limit()) {
                    tracing::warn!("the work runs beside concurrent calls in its scope: {error}");
                }
                let call = self.0.begin_call(WorkKind::Blocking);
                self.1 = $held(self.0.held());
                let output = self.0.execute_blocking(&call, self.0.begin_work(IfAbandoned::Release), || work(self.held()));
                self.into_done(&call, output)
            }

            /// Like [`run`](Self::run), but fails instead of starting `work` without the lock.
            pub(super) fn run_if_held<T>(mut self, start: CallStart, work: impl FnOnce($held) -> T) -> Result<crate::Done<T>, Error> {
                self.0.set_call_start(start);
                block_on(self.0.take_turn())?;
                let call = self.0.begin_call(WorkKind::Blocking);
                self.1 = $held(self.0.held());
                let output = self.run_work(&call, || work(self.held()))?;
                Ok(self.into_done(&call, output))
            }

            /// Calls `work`, unless the hold is already lost. The guard must have its turn.
            pub(super) fn run_work<T>(&self, call: &RunningCall, work: impl FnOnce() -> T) -> Result<T, Error> {
                self.0.run_blocking(call, work).map_err(|reason| Error::lost(reason).with_lock(self.0.$name()))
            }

            fn into_done<T>(self, call: &RunningCall, output: T) -> crate::Done<T> {
                let stopped = call.stop_error();
                let lock = self.0.$name().to_owned();
                crate::Done { output, stopped, lock, release: self.release() }
            }

            /// Releases the hold, and reports whether it lasted to the end.
            #[doc = concat!("\n# Errors\n\nSee [the async method](crate::", stringify!($guard), "::release).")]
            pub fn release(self) -> Result<crate::Outcome, Error> {
                block_on(self.0.release())
            }
        }

        impl crate::$guard {
            /// Calls `work`, unless the hold is already lost. The guard must have its turn.
            pub(super) fn run_blocking<T>(&self, call: &RunningCall, work: impl FnOnce() -> T) -> Result<T, LostReason> {
                let executing = self.begin_work(IfAbandoned::Release);
                // Another thread may have closed the client, and released the lock, since it was acquired.
                if let HoldState::Lost(reason) = self.state() {
                    return Err(reason);
                }
                Ok(self.execute_blocking(call, executing, work))
            }

            fn execute_blocking<T>(&self, call: &RunningCall, executing: Executing, work: impl FnOnce() -> T) -> T {
                let output = self.scope_of_work(call).enter(|| self.span().in_scope(work));
                executing.finish();
                output
            }
        }

        impl From<crate::$guard> for $guard {
            fn from($inner: crate::$guard) -> Self {
                let held = $held($inner.held());
                let await_release = AwaitRelease($driver.clone());
                Self($inner, held, await_release)
            }
        }

        impl std::ops::Deref for $guard {
            type Target = $held;

            fn deref(&self) -> &$held {
                &self.1
            }
        }

        impl std::fmt::Debug for $guard {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}
pub(super) use guard;

/// A view of one hold that does not keep it alive. [`Guard`] dereferences to it. See [`Held`](crate::Held).
#[derive(Debug, Clone)]
pub struct Held(crate::Held);

impl From<crate::Held> for Held {
    fn from(inner: crate::Held) -> Self {
        Self(inner)
    }
}

impl Held {
    forward! { Held:
        /// Returns the lock's name, including the prefix.
        get fn lock() -> &str;
        /// Returns the owner ID that other clients see.
        get fn owner_id() -> String;
        /// Returns the fencing token, which is larger than that of every earlier holder.
        get fn token() -> Token;
        /// Returns `true` while the lock is certain to be held. Sends nothing.
        get fn is_held() -> bool;
        /// Reports that the work is still advancing, which `stall_after` requires.
        get fn progress() -> ();
        /// Returns the slot and the number of the attempt, in the work of a slot.
        get fn slot_attempt() -> Option<&crate::SlotAttempt>;
        /// Sets the description that is recorded if the work of a slot returns an error.
        get fn describe_failure(error: impl std::fmt::Display) -> ();
        /// Returns the number of guards that share this hold.
        get fn hold_count() -> u32;
        /// Returns how long the hold is certain to last if it is not renewed.
        get fn remaining() -> Duration;
        /// Returns the current state of the hold.
        get fn state() -> HoldState;
        /// Returns a token that is cancelled when the hold is lost, or ends after work under it has panicked.
        get fn cancellation_token() -> CancellationToken;
        /// Returns the number if this is a numbered permit.
        get fn permit_number() -> Option<u32>;
        /// Returns `true` if there is a request to stop. Sends nothing.
        get fn is_stop_requested() -> bool;
        /// Returns the reason if there is a request to stop.
        get fn stop_reason() -> Option<&str>;
        /// Checks with the server that the lock is still held, and returns the remaining time.
        wait fn confirm() -> Duration;
    }

    /// Returns a watch on [`state`](Self::state).
    #[must_use]
    pub fn states(&self) -> States {
        States(self.0.states())
    }

    /// Blocks until the hold ends, and returns why. Unlike the async method it also returns after a release,
    /// with [`LostReason::Released`], so that a thread that watches the hold can end.
    #[must_use]
    pub fn lost(&self) -> LostReason {
        lost_reason(self.ended())
    }

    /// Blocks until the hold ends, and returns how it has ended. See [`Held::ended`](crate::Held::ended).
    #[must_use]
    pub fn ended(&self) -> HoldEnd {
        block_on(self.0.ended())
    }

    /// Blocks until there is a request to stop, and returns its reason. Returns `None` if the hold ends
    /// first, so that a watching thread can end. See [`Held::stop_requested`](crate::Held::stop_requested).
    #[must_use]
    pub fn stop_requested(&self) -> Option<String> {
        block_on(stop_or_end(&self.0))
    }

    /// Runs `work`, in which this client re-enters the hold instead of waiting for its lock. The scope covers
    /// the calling thread only. See [`Held::scope`](crate::Held::scope).
    pub fn scope<T>(&self, work: impl FnOnce() -> T) -> T {
        Scope::with(std::slice::from_ref(&self.0)).enter(work)
    }

    /// Returns the async view of this hold, for example to repair its token with
    /// [`claim_or_repair`](leasehold_fencing::claim_or_repair).
    #[must_use]
    pub fn as_async(&self) -> &crate::Held {
        &self.0
    }
}

/// Returns what the blocking `lost` reports for an end.
pub(super) fn lost_reason(end: HoldEnd) -> LostReason {
    match end {
        HoldEnd::Lost(reason) => reason,
        HoldEnd::Released | HoldEnd::HandedOff => LostReason::Released,
    }
}

/// Completes with the reason of a request to stop, or with `None` when the hold ends.
pub(super) async fn stop_or_end(held: &crate::Held) -> Option<String> {
    tokio::select! {
        biased;
        reason = held.stop_requested() => Some(reason),
        _ = held.ended() => None,
    }
}

/// A watch on the state of a hold. See [`States`](crate::States).
#[derive(Debug, Clone)]
pub struct States(crate::States);

impl States {
    forward! { States:
        /// Returns the latest state.
        get fn get() -> HoldState;
        /// Returns `true` if [`changed`](Self::changed) has a change to report.
        get fn has_changed() -> bool;
    }

    /// Blocks until the state changes and returns it. Returns `None` once the end of the hold has been reported.
    pub fn changed(&mut self) -> Option<HoldState> {
        block_on(self.0.changed())
    }
}

/// Waits for the client's background releases when it is dropped. Declared after the guards of a struct, it is
/// dropped after them.
pub(super) struct AwaitRelease(pub(super) Arc<Driver>);

impl Drop for AwaitRelease {
    fn drop(&mut self) {
        if !self.0.context.is_forked() {
            self.0.context.releases.block_until_attempted(SHUTDOWN_WAIT, Delayed::Ignore);
        }
    }
}

guard! {
    /// A held lock. See [`Guard`](crate::Guard).
    ///
    /// Dropping it releases the lock and waits for the server's reply, for at most 2 s. Prefer
    /// [`release`](Self::release), which reports whether the lock was held to the end.
    Guard, Held, lock, |guard| guard.driver
}

impl_holding!(Held: Held, Guard);

impl Guard {
    forward! { Guard:
        /// Returns a handle with which other code can re-enter this hold.
        get fn owner() -> Owner;
        /// Gives the hold to another process, which adopts it. Sends nothing.
        get fn hand_off() -> Result<HandOff, Error>;
        /// Moves the end of the lease to `duration` from now, if that is later.
        wait fn extend_to(duration: Duration) -> Duration;
        /// Turns a writer into a reader.
        wait fn downgrade() -> ();
        /// Turns the only reader into the writer. The inner result is an error if there are other readers.
        wait fn try_upgrade() -> Result<(), Refused>;
    }
}
