//! The methods that return a busy lock inside `Ok`, where it can be mistaken for a guard.

use std::convert::identity;
use std::time::Duration;

use super::election::Election;
use super::lock::Lock;
use super::multi::AllLocks;
use super::numbered::NumberedPermits;
use super::rw_lock::RwLock;
use super::semaphore::Semaphore;
use crate::guard::{AllAttempt, AllHeld, Attempt, Held, Leadership, Permit};
use crate::job_records::{Once, Slot};
use crate::types::{Busy, Done, Error};

/// Defines deprecated methods. Each has its note, its signature, the call that replaces it, and a conversion from
/// `Result<_, Busy>` to its output.
macro_rules! wrappers {
    ($handle:ident $mode:tt $(
        $note:literal
        fn $name:ident $([$($generics:tt)*])? ($($parameters:tt)*) -> $out:ty
            = $option:ident $limit:tt . $new:ident $arguments:tt, $convert:expr;
    )*) => {
        impl $handle {
            $(wrappers! {
                @method $note $mode $name [$($($generics)*)?] ($($parameters)*) $out, $convert,
                $option $limit $new $arguments
            })*
        }
    };
    (
        @method $note:literal [$($async:tt $await:tt)?]
        $name:ident [$($generics:tt)*] ($($parameters:tt)*) $out:ty, $convert:expr,
        $option:ident $limit:tt $new:ident $arguments:tt
    ) => {
        #[doc = concat!("Like [`Self::", stringify!($new), "`] with [`Self::", stringify!($option), "`], but a busy lock is `Ok`.")]
        #[doc = concat!("\n# Errors\n\nSee [`Self::", stringify!($new), "`].")]
        #[deprecated(since = "0.4.0", note = $note)]
        #[doc(hidden)]
        pub $($async)? fn $name<$($generics)*>(&self, $($parameters)*) -> Result<$out, Error> {
            match self.$option $limit.$new $arguments $(.$await)? {
                Ok(output) => Ok(Ok(output)),
                Err(error) => error.busy().cloned().map(Err).ok_or(error),
            }
            .map($convert)
        }
    };
}
#[cfg(feature = "blocking")]
pub(crate) use wrappers;

wrappers! { Lock [async await]
    "use `no_wait().acquire().await?`, which fails with `ErrorKind::Busy`"
    fn try_acquire() -> Attempt = no_wait().acquire(), Attempt::new;
    "use `max_wait(within).acquire().await?`, which fails with `ErrorKind::Busy`"
    fn acquire_within(within: Duration) -> Attempt = max_wait(within).acquire(), Attempt::new;
    "use `no_wait().run(work).await?`, which fails with `ErrorKind::Busy`"
    fn try_run[F: FnOnce(Held) -> W, W: Future](work: F) -> Result<Done<W::Output>, Busy>
        = no_wait().run(work), identity;
    "use `max_wait(within).run(work).await?`, which fails with `ErrorKind::Busy`"
    fn run_within[F: FnOnce(Held) -> W, W: Future](within: Duration, work: F) -> Result<Done<W::Output>, Busy>
        = max_wait(within).run(work), identity;
    "use `no_wait().once(slot, work).await?`, which fails with `ErrorKind::Busy`"
    fn try_once[T, E, F: FnOnce(Held) -> W, W: Future<Output = Result<T, E>>](slot: &Slot, work: F) -> Once<T, E>
        = no_wait().once(slot, work), |once: Result<_, _>| once.unwrap_or_else(Once::Busy);
}

wrappers! { RwLock [async await]
    "use `no_wait().read().await?`, which fails with `ErrorKind::Busy`"
    fn try_read() -> Attempt = no_wait().read(), Attempt::new;
    "use `max_wait(within).read().await?`, which fails with `ErrorKind::Busy`"
    fn read_within(within: Duration) -> Attempt = max_wait(within).read(), Attempt::new;
    "use `no_wait().write().await?`, which fails with `ErrorKind::Busy`"
    fn try_write() -> Attempt = no_wait().write(), Attempt::new;
    "use `max_wait(within).write().await?`, which fails with `ErrorKind::Busy`"
    fn write_within(within: Duration) -> Attempt = max_wait(within).write(), Attempt::new;
}

wrappers! { Semaphore [async await]
    "use `no_wait().acquire().await?`, which fails with `ErrorKind::Busy`"
    fn try_acquire() -> Attempt = no_wait().acquire(), Attempt::new;
    "use `max_wait(within).acquire().await?`, which fails with `ErrorKind::Busy`"
    fn acquire_within(within: Duration) -> Attempt = max_wait(within).acquire(), Attempt::new;
    "use `no_wait().acquire_many(count).await?`, which fails with `ErrorKind::Busy`"
    fn try_acquire_many(count: u32) -> Attempt = no_wait().acquire_many(count), Attempt::new;
    "use `max_wait(within).acquire_many(count).await?`, which fails with `ErrorKind::Busy`"
    fn acquire_many_within(count: u32, within: Duration) -> Attempt
        = max_wait(within).acquire_many(count), Attempt::new;
    "use `no_wait().run(work).await?`, which fails with `ErrorKind::Busy`"
    fn try_run[F: FnOnce(Held) -> W, W: Future](work: F) -> Result<Done<W::Output>, Busy>
        = no_wait().run(work), identity;
    "use `max_wait(within).run(work).await?`, which fails with `ErrorKind::Busy`"
    fn run_within[F: FnOnce(Held) -> W, W: Future](within: Duration, work: F) -> Result<Done<W::Output>, Busy>
        = max_wait(within).run(work), identity;
}

wrappers! { NumberedPermits [async await]
    "use `no_wait().acquire().await?`, which fails with `ErrorKind::Busy`"
    fn try_acquire() -> Result<Permit, Busy> = no_wait().acquire(), identity;
    "use `max_wait(within).acquire().await?`, which fails with `ErrorKind::Busy`"
    fn acquire_within(within: Duration) -> Result<Permit, Busy> = max_wait(within).acquire(), identity;
}

wrappers! { AllLocks [async await]
    "use `no_wait().acquire().await?`, which fails with `ErrorKind::Busy`"
    fn try_acquire() -> AllAttempt = no_wait().acquire(), AllAttempt::new;
    "use `max_wait(within).acquire().await?`, which fails with `ErrorKind::Busy`"
    fn acquire_within(within: Duration) -> AllAttempt = max_wait(within).acquire(), AllAttempt::new;
    "use `no_wait().run(work).await?`, which fails with `ErrorKind::Busy`"
    fn try_run[F: FnOnce(AllHeld) -> W, W: Future](work: F) -> Result<Done<W::Output>, Busy>
        = no_wait().run(work), identity;
    "use `max_wait(within).run(work).await?`, which fails with `ErrorKind::Busy`"
    fn run_within[F: FnOnce(AllHeld) -> W, W: Future](within: Duration, work: F) -> Result<Done<W::Output>, Busy>
        = max_wait(within).run(work), identity;
}

wrappers! { Election [async await]
    "use `no_wait().campaign(value).await?`, which fails with `ErrorKind::Busy`"
    fn try_campaign(value: &str) -> Result<Leadership, Busy> = no_wait().campaign(value), identity;
    "use `max_wait(within).campaign(value).await?`, which fails with `ErrorKind::Busy`"
    fn campaign_within(value: &str, within: Duration) -> Result<Leadership, Busy>
        = max_wait(within).campaign(value), identity;
}
