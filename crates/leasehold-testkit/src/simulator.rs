//! The stand-in for a server on [`TestTopology::Memory`](crate::TestTopology::Memory).

use std::any::Any;
use std::sync::{Arc, OnceLock};

use crate::reply::Reply;

/// Replaces a server process. The tests implement it, because this crate does not depend on leasehold.
pub trait Simulator: Any + Send + Sync {
    /// Runs an admin command, or returns `None` if it has no equivalent.
    fn call(&self, args: &[&str]) -> Option<Reply>;

    /// Makes the server reachable or unreachable.
    fn set_reachable(&self, reachable: bool);

    /// Deletes all data.
    fn clear(&self);
}

/// The simulator of one server, which is set when it is first used.
#[derive(Clone, Default)]
pub(crate) struct Slot(pub(crate) Arc<OnceLock<Box<dyn Simulator>>>);

impl Slot {
    pub(crate) fn get(&self) -> &dyn Simulator {
        &**self.0.get().unwrap_or_else(|| needs_redis("a server without a client or inspector"))
    }

    pub(crate) fn call<A: AsRef<[u8]>>(&self, args: &[A]) -> Reply {
        let args: Vec<_> = args.iter().map(|arg| str::from_utf8(arg.as_ref()).unwrap_or("?")).collect();
        self.get().call(&args).unwrap_or_else(|| needs_redis(&format!("{:.60}", args.join(" "))))
    }
}

/// Fails a test that uses something that only a real server has, so that no test is skipped by accident.
pub(crate) fn needs_redis(what: &str) -> ! {
    panic!("the memory topology does not support {what}; if the test needs it, start it with `redis_only!`")
}
