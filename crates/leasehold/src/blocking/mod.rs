//! A blocking API, for programs that do not use async. Requires the `blocking` feature.
//!
//! The types have the same names and behaviour as those in the crate root, and use the same locks.
//! Each call blocks the calling thread, and the background thread does the I/O. No tokio runtime is needed.
//!
//! ```no_run
//! use leasehold::blocking::Client;
//!
//! # fn write_page(_: u32, _: leasehold::Token) {}
//! # fn main() -> Result<(), leasehold::Error> {
//! let client = Client::connect("redis://127.0.0.1")?;
//! let done = client.lock("lock:daily-report")?.run(|held| {
//!     for page in (1..=100).take_while(|_| held.is_held()) {
//!         write_page(page, held.token());
//!     }
//! })?;
//! done.into_output()?; // fails if the lock was lost
//! # Ok(()) }
//! ```
//!
//! # Differences from the async API
//!
//! - **Some methods are missing**, such as `run_spawned`, `redis_fence` and `issuer`, which need a runtime.
//! - **Dropping a [`Guard`] waits for the release**, for at most 2 s. Otherwise a program without a runtime
//!   could exit before the release is sent.
//! - **[`Lock::run`] cannot interrupt its work.** The work should check [`Held::is_held`] between steps. If the
//!   lock was lost meanwhile, the [`Done`](crate::Done) reports it.
//! - **Closing ends the hold of a `run` or `once` at once,** unless its work or a running nested call has checked
//!   [`Held::is_stop_requested`].
//! - **A wait cannot be cancelled**, except by [`Client::close_within`] from another thread. Use
//!   [`Lock::max_wait`] to bound it.
//!
//! Calling this API from an async task does not panic, but it blocks that task's thread.

/// Defines methods that forward to the async type `$async`, which is the wrapper's first field.
///
/// The keyword before each `fn` selects how it is forwarded:
///
/// - `get` calls a synchronous method and returns its result.
/// - `option` consumes the handle, sets an option and returns the handle.
/// - `checked` is like `option`, but can fail.
/// - `handle` wraps the returned async handle in its blocking type.
/// - `wait` blocks on the future and converts its output with `Into`.
macro_rules! forward {
    ($async:ident: $($(#[$meta:meta])* $how:ident fn $name:ident($($arg:ident: $type:ty),*) $(-> $out:ty)?;)*) => {
        $(forward!(
            @$how concat!(
                "[`", stringify!($async), "::", stringify!($name), "`](crate::",
                stringify!($async), "::", stringify!($name), ")"
            ),
            $(#[$meta])* $name($($arg: $type),*) $($out)?
        );)*
    };
    (@get $link:expr, $(#[$meta:meta])* $name:ident($($arg:ident: $type:ty),*) $out:ty) => {
        $(#[$meta])*
        #[doc = concat!("\nSee ", $link, ".")]
        #[allow(clippy::must_use_candidate, clippy::missing_errors_doc, reason = "documented on the async method")]
        pub fn $name(&self, $($arg: $type),*) -> $out {
            self.0.$name($($arg),*)
        }
    };
    (@option $link:expr, $(#[$meta:meta])* $name:ident($($arg:ident: $type:ty),*)) => {
        $(#[$meta])*
        #[doc = concat!("\nSee ", $link, ".")]
        #[must_use]
        pub fn $name(self, $($arg: $type),*) -> Self {
            Self(self.0.$name($($arg),*))
        }
    };
    (@checked $link:expr, $(#[$meta:meta])* $name:ident($($arg:ident: $type:ty),*)) => {
        $(#[$meta])*
        #[doc = concat!("\n# Errors\n\nSee ", $link, ".")]
        pub fn $name(self, $($arg: $type),*) -> Result<Self, crate::Error> {
            self.0.$name($($arg),*).map(Self)
        }
    };
    (@handle $link:expr, $(#[$meta:meta])* $name:ident($($arg:ident: $type:ty),*) $out:ty) => {
        $(#[$meta])*
        #[doc = concat!("\n# Errors\n\nSee ", $link, ".")]
        pub fn $name(&self, $($arg: $type),*) -> Result<$out, crate::Error> {
            type Handle = $out;
            Ok(Handle { 0: self.0.$name($($arg),*)? })
        }
    };
    (@wait $link:expr, $(#[$meta:meta])* $name:ident($($arg:ident: $type:ty),*) $out:ty) => {
        $(#[$meta])*
        #[doc = concat!("\n# Errors\n\nSee ", $link, ".")]
        pub fn $name(&self, $($arg: $type),*) -> Result<$out, crate::Error> {
            crate::blocking::call::block_on(self.0.$name($($arg),*)).map(Into::into)
        }
    };
}

mod primitives;

mod call;
mod client;
mod election;
mod guard;
mod listing;
mod multi;
mod numbered;
mod once;
#[cfg(feature = "schedule")]
mod scheduler;
mod watch;

pub use client::{AnyClient, Client, QuorumClient};
pub use election::{Election, Leadership};
pub use guard::{Guard, Held, States};
pub use listing::{FoundKey, Listing, Scan};
pub use multi::{AllGuard, AllHeld, AllLocks};
pub use numbered::{NumberedPermits, Permit};
pub use primitives::{Barrier, Latch, Lock, RwLock, Semaphore};
#[cfg(feature = "schedule")]
#[cfg_attr(docsrs, doc(cfg(feature = "schedule")))]
pub use scheduler::Scheduler;
pub use watch::Watch;
