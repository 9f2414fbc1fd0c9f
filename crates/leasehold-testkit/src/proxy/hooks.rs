//! Counts a proxy's traffic and calls the test's hooks.

use std::sync::{Mutex, MutexGuard, PoisonError};

use super::fault::{Fault, PushFault};

/// A request on its way to the server.
#[derive(Debug)]
pub struct Request<'a> {
    /// The index of its connection, counted from 0 in the order of acceptance.
    pub conn: usize,
    /// Its index among all of this proxy's requests.
    pub nth: usize,
    /// Its index among the script calls, or `None` for other commands such as `AUTH` and `PING`.
    pub script: Option<usize>,
    /// The command and its arguments.
    pub args: &'a [Vec<u8>],
}

/// A message on its way to a subscriber.
#[derive(Debug)]
pub struct Push<'a> {
    /// The index of its connection, as in [`Request::conn`].
    pub conn: usize,
    /// Its index among all of this proxy's pushes.
    pub nth: usize,
    /// The message payload.
    pub payload: &'a [u8],
}

/// A proxy's traffic since it started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ProxyCounts {
    /// The number of requests.
    pub requests: usize,
    /// The number of requests that were script calls.
    pub scripts: usize,
    /// The number of pushes.
    pub pushes: usize,
    /// The number of faults injected into requests and pushes.
    pub faults: usize,
}

type RequestHook = Box<dyn FnMut(&Request<'_>) -> Option<Fault> + Send>;
type PushHook = Box<dyn FnMut(&Push<'_>) -> Option<PushFault> + Send>;

/// The counters and hooks share one mutex, so that hooks see the indexes in order.
#[derive(Default)]
pub(super) struct Hooks(Mutex<Inner>);

#[derive(Default)]
struct Inner {
    counts: ProxyCounts,
    on_request: Option<RequestHook>,
    on_push: Option<PushHook>,
}

impl Hooks {
    pub(super) fn set_request_hook(&self, hook: RequestHook) {
        self.lock().on_request = Some(hook);
    }

    pub(super) fn set_push_hook(&self, hook: PushHook) {
        self.lock().on_push = Some(hook);
    }

    pub(super) fn counts(&self) -> ProxyCounts {
        self.lock().counts
    }

    pub(super) fn fault_for_request(&self, conn: usize, args: &[Vec<u8>]) -> Option<Fault> {
        let mut inner = self.lock();
        let script = is_script(args).then_some(inner.counts.scripts);
        let request = Request { conn, nth: inner.counts.requests, script, args };
        inner.counts.requests += 1;
        inner.counts.scripts += usize::from(script.is_some());
        let fault = inner.on_request.as_mut().and_then(|hook| hook(&request));
        inner.counts.faults += usize::from(fault.is_some());
        fault
    }

    pub(super) fn fault_for_push(&self, conn: usize, payload: &[u8]) -> Option<PushFault> {
        let mut inner = self.lock();
        let push = Push { conn, nth: inner.counts.pushes, payload };
        inner.counts.pushes += 1;
        let fault = inner.on_push.as_mut().and_then(|hook| hook(&push));
        inner.counts.faults += usize::from(fault.is_some());
        fault
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn is_script(args: &[Vec<u8>]) -> bool {
    let scripts = ["EVALSHA", "EVAL", "FCALL"];
    args.first()
        .is_some_and(|command| scripts.iter().any(|name| command.eq_ignore_ascii_case(name.as_bytes())))
}
