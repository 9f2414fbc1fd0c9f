//! The methods that return a busy lock inside `Ok`, where it can be mistaken for a guard.

use std::convert::identity;
use std::time::Duration;

use super::election::{Election, Leadership};
use super::guard::{Attempt, Held};
use super::multi::{AllAttempt, AllHeld, AllLocks};
use super::numbered::{NumberedPermits, Permit};
use super::primitives::{Lock, RwLock, Semaphore};
use crate::primitives::deprecated::wrappers;
use crate::{Busy, Done, Error, Once, Slot};

wrappers! { Lock []
    fn try_acquire() -> Attempt = no_wait().acquire(), Attempt::new;
    fn acquire_within(within: Duration) -> Attempt = max_wait(within).acquire(), Attempt::new;
    fn try_run[T](work: impl FnOnce(Held) -> T) -> Result<Done<T>, Busy> = no_wait().run(work), identity;
    fn run_within[T](within: Duration, work: impl FnOnce(Held) -> T) -> Result<Done<T>, Busy>
        = max_wait(within).run(work), identity;
    fn try_once[T, E](slot: &Slot, work: impl FnOnce(Held) -> Result<T, E>) -> Once<T, E>
        = no_wait().once(slot, work), |once: Result<_, _>| once.unwrap_or_else(Once::Busy);
}

wrappers! { RwLock []
    fn try_read() -> Attempt = no_wait().read(), Attempt::new;
    fn read_within(within: Duration) -> Attempt = max_wait(within).read(), Attempt::new;
    fn try_write() -> Attempt = no_wait().write(), Attempt::new;
    fn write_within(within: Duration) -> Attempt = max_wait(within).write(), Attempt::new;
}

wrappers! { Semaphore []
    fn try_acquire() -> Attempt = no_wait().acquire(), Attempt::new;
    fn acquire_within(within: Duration) -> Attempt = max_wait(within).acquire(), Attempt::new;
    fn try_acquire_many(count: u32) -> Attempt = no_wait().acquire_many(count), Attempt::new;
    fn acquire_many_within(count: u32, within: Duration) -> Attempt
        = max_wait(within).acquire_many(count), Attempt::new;
    fn try_run[T](work: impl FnOnce(Held) -> T) -> Result<Done<T>, Busy> = no_wait().run(work), identity;
    fn run_within[T](within: Duration, work: impl FnOnce(Held) -> T) -> Result<Done<T>, Busy>
        = max_wait(within).run(work), identity;
}

wrappers! { NumberedPermits []
    fn try_acquire() -> Result<Permit, Busy> = no_wait().acquire(), identity;
    fn acquire_within(within: Duration) -> Result<Permit, Busy> = max_wait(within).acquire(), identity;
}

wrappers! { AllLocks []
    fn try_acquire() -> AllAttempt = no_wait().acquire(), AllAttempt::new;
    fn acquire_within(within: Duration) -> AllAttempt = max_wait(within).acquire(), AllAttempt::new;
    fn try_run[T](work: impl FnOnce(AllHeld) -> T) -> Result<Done<T>, Busy> = no_wait().run(work), identity;
    fn run_within[T](within: Duration, work: impl FnOnce(AllHeld) -> T) -> Result<Done<T>, Busy>
        = max_wait(within).run(work), identity;
}

wrappers! { Election []
    fn try_campaign(value: &str) -> Result<Leadership, Busy> = no_wait().campaign(value), identity;
    fn campaign_within(value: &str, within: Duration) -> Result<Leadership, Busy>
        = max_wait(within).campaign(value), identity;
}
