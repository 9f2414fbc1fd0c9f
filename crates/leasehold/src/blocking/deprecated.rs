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
    "use `no_wait().acquire()?`, which fails with `ErrorKind::Busy`"
    fn try_acquire() -> Attempt = no_wait().acquire(), Attempt::new;
    "use `max_wait(within).acquire()?`, which fails with `ErrorKind::Busy`"
    fn acquire_within(within: Duration) -> Attempt = max_wait(within).acquire(), Attempt::new;
    "use `no_wait().run(work)?`, which fails with `ErrorKind::Busy`"
    fn try_run[T](work: impl FnOnce(Held) -> T) -> Result<Done<T>, Busy> = no_wait().run(work), identity;
    "use `max_wait(within).run(work)?`, which fails with `ErrorKind::Busy`"
    fn run_within[T](within: Duration, work: impl FnOnce(Held) -> T) -> Result<Done<T>, Busy>
        = max_wait(within).run(work), identity;
    "use `no_wait().once(slot, work)?`, which fails with `ErrorKind::Busy`"
    fn try_once[T, E](slot: &Slot, work: impl FnOnce(Held) -> Result<T, E>) -> Once<T, E>
        = no_wait().once(slot, work), |once: Result<_, _>| once.unwrap_or_else(Once::Busy);
}

wrappers! { RwLock []
    "use `no_wait().read()?`, which fails with `ErrorKind::Busy`"
    fn try_read() -> Attempt = no_wait().read(), Attempt::new;
    "use `max_wait(within).read()?`, which fails with `ErrorKind::Busy`"
    fn read_within(within: Duration) -> Attempt = max_wait(within).read(), Attempt::new;
    "use `no_wait().write()?`, which fails with `ErrorKind::Busy`"
    fn try_write() -> Attempt = no_wait().write(), Attempt::new;
    "use `max_wait(within).write()?`, which fails with `ErrorKind::Busy`"
    fn write_within(within: Duration) -> Attempt = max_wait(within).write(), Attempt::new;
}

wrappers! { Semaphore []
    "use `no_wait().acquire()?`, which fails with `ErrorKind::Busy`"
    fn try_acquire() -> Attempt = no_wait().acquire(), Attempt::new;
    "use `max_wait(within).acquire()?`, which fails with `ErrorKind::Busy`"
    fn acquire_within(within: Duration) -> Attempt = max_wait(within).acquire(), Attempt::new;
    "use `no_wait().acquire_many(count)?`, which fails with `ErrorKind::Busy`"
    fn try_acquire_many(count: u32) -> Attempt = no_wait().acquire_many(count), Attempt::new;
    "use `max_wait(within).acquire_many(count)?`, which fails with `ErrorKind::Busy`"
    fn acquire_many_within(count: u32, within: Duration) -> Attempt
        = max_wait(within).acquire_many(count), Attempt::new;
    "use `no_wait().run(work)?`, which fails with `ErrorKind::Busy`"
    fn try_run[T](work: impl FnOnce(Held) -> T) -> Result<Done<T>, Busy> = no_wait().run(work), identity;
    "use `max_wait(within).run(work)?`, which fails with `ErrorKind::Busy`"
    fn run_within[T](within: Duration, work: impl FnOnce(Held) -> T) -> Result<Done<T>, Busy>
        = max_wait(within).run(work), identity;
}

wrappers! { NumberedPermits []
    "use `no_wait().acquire()?`, which fails with `ErrorKind::Busy`"
    fn try_acquire() -> Result<Permit, Busy> = no_wait().acquire(), identity;
    "use `max_wait(within).acquire()?`, which fails with `ErrorKind::Busy`"
    fn acquire_within(within: Duration) -> Result<Permit, Busy> = max_wait(within).acquire(), identity;
}

wrappers! { AllLocks []
    "use `no_wait().acquire()?`, which fails with `ErrorKind::Busy`"
    fn try_acquire() -> AllAttempt = no_wait().acquire(), AllAttempt::new;
    "use `max_wait(within).acquire()?`, which fails with `ErrorKind::Busy`"
    fn acquire_within(within: Duration) -> AllAttempt = max_wait(within).acquire(), AllAttempt::new;
    "use `no_wait().run(work)?`, which fails with `ErrorKind::Busy`"
    fn try_run[T](work: impl FnOnce(AllHeld) -> T) -> Result<Done<T>, Busy> = no_wait().run(work), identity;
    "use `max_wait(within).run(work)?`, which fails with `ErrorKind::Busy`"
    fn run_within[T](within: Duration, work: impl FnOnce(AllHeld) -> T) -> Result<Done<T>, Busy>
        = max_wait(within).run(work), identity;
}

wrappers! { Election []
    "use `no_wait().campaign(value)?`, which fails with `ErrorKind::Busy`"
    fn try_campaign(value: &str) -> Result<Leadership, Busy> = no_wait().campaign(value), identity;
    "use `max_wait(within).campaign(value)?`, which fails with `ErrorKind::Busy`"
    fn campaign_within(value: &str, within: Duration) -> Result<Leadership, Busy>
        = max_wait(within).campaign(value), identity;
}
