//! Small building blocks that depend on nothing else in the crate.

pub(crate) mod alert;
pub(crate) mod background;
pub(crate) mod backoff;
pub(crate) mod backstop;
pub(crate) mod clock;
mod executor;
pub(crate) mod glob;
pub(crate) mod holder_info;
pub(crate) mod key;
pub(crate) mod key_names;
mod local_queue;
pub(crate) mod metrics;
mod observable;
pub(crate) mod outcome;
#[cfg(test)]
pub(crate) mod overload_control;
pub(crate) mod owner;
pub(crate) mod panic;
#[cfg(test)]
pub(crate) mod seed;
mod subscriber;
#[cfg(test)]
pub(crate) mod test_size;
pub(crate) mod text;
pub(crate) mod warning_limit;

pub(crate) use background::Background;
pub(crate) use backoff::{Backoff, Rng};
pub(crate) use clock::{Clock, Moment, ServerTime};
pub(crate) use executor::Executor;
pub(crate) use holder_info::MAX_LABEL_BYTES;
pub use key::Kind;
pub(crate) use key::{Keys, MAX_NAME_BYTES, Side};
pub(crate) use local_queue::{Arrival, LocalQueue};
pub(crate) use metrics::{AcquireTimer, Class};
pub(crate) use observable::Observable;
pub use outcome::{HoldEnd, HoldState, LostReason, Outcome, States};
pub(crate) use owner::OwnerId;
pub(crate) use subscriber::Subscriber;
