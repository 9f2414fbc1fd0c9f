//! Lets the API suite run on the in-memory backend, with `LEASEHOLD_TEST_TOPOLOGY=memory`.
//!
//! The first use of a store pauses the test's clock. tokio cannot pause a multi-threaded runtime, so a test of races
//! between threads runs in real time.
//!
//! All tests measure time with `tokio::time::Instant`. A test that blocks its thread or uses several runtimes
//! calls `keep_real_time()`. A test about Redis itself starts with `redis_only!`, and a load test with
//! `slow_on_memory!`.

use std::cell::Cell;

use leasehold::Remaining;
use leasehold::memory::Store;
use leasehold_testkit::{Reply, Server, Simulator};
use tokio::runtime::{Handle, RuntimeFlavor};

thread_local! {
    /// Whether the next store of this test pauses the clock.
    static PAUSES: Cell<bool> = const { Cell::new(true) };
}

/// Returns from a test that is about Redis itself if it runs on the in-memory backend, and prints the reason.
///
/// Without it, a test that uses a relay, an address or an unsupported command fails there.
#[macro_export]
macro_rules! redis_only {
    ($reason:expr) => {
        if $crate::topology::skip_on($crate::topology::MEMORY, $reason) {
            return;
        }
    };
}

/// Returns from a load test on the in-memory backend, unless [`is_full_run`](crate::is_full_run).
#[macro_export]
macro_rules! slow_on_memory {
    () => {
        if !$crate::is_full_run() {
            $crate::redis_only!("a load test, which runs with CI_FULL=1");
        }
    };
}

/// Keeps this test in real time on the in-memory backend. Call it first, with a comment that says why.
pub fn keep_real_time() {
    PAUSES.set(false);
}

/// Returns the store that replaces `server` on the memory topology.
#[must_use]
pub fn store_of(server: &Server) -> Option<&Store> {
    server.simulator::<SimulatedServer>().map(|simulated| &simulated.0)
}

const SIDE_KEYS: [&str; 4] = [":fence", ":queue", ":waiters", ":permits"];

fn name_of_queue(key: &str) -> Option<&str> {
    let name = key.strip_suffix(":queue")?;
    Some(name.strip_prefix('{').and_then(|name| name.strip_suffix('}')).unwrap_or(name))
}

/// Translates the admin commands that count requests, read a record or a queue, or delete a record.
struct SimulatedServer(Store);

impl Default for SimulatedServer {
    fn default() -> Self {
        let flavor = Handle::try_current().map(|runtime| runtime.runtime_flavor());
        if matches!(flavor, Ok(RuntimeFlavor::CurrentThread)) && PAUSES.replace(false) {
            tokio::time::pause();
        }
        Self(Store::new())
    }
}

impl Simulator for SimulatedServer {
    fn call(&self, args: &[&str]) -> Option<Reply> {
        let store = &self.0;
        let int = |number: usize| i64::try_from(number).ok().map(Reply::Int);
        let text = |text: String| Reply::Bulk(text.into_bytes());
        match args {
            ["ZCARD", queue] => int(store.waiters(name_of_queue(queue)?)),
            ["EXISTS", queue] if queue.ends_with(":queue") => {
                int(store.waiters(name_of_queue(queue)?).min(1))
            }
            _ if args.iter().any(|key| SIDE_KEYS.iter().any(|suffix| key.contains(suffix))) => None,
            ["INFO", "commandstats"] => Some(text(format!("cmdstat_evalsha:calls={}", store.requests()))),
            ["SCAN", "0", "COUNT", _] => {
                Some(Reply::Array(vec![text("0".to_owned()), Reply::Array(self.keys().map(text).collect())]))
            }
            ["HGETALL", name] => {
                let fields = store.holds(name).into_iter().flat_map(|hold| {
                    [
                        hold.holder().owner().to_owned(),
                        format!("t{} {:?}", hold.holder().token(), hold.holder().since()),
                    ]
                });
                Some(Reply::Array(fields.map(text).collect()))
            }
            ["DEL", names @ ..] => int(names.iter().filter(|name| store.delete(name)).count()),
            ["EXISTS", name] => int(usize::from(self.pttl(name)? != -2)),
            ["PTTL", name] => self.pttl(name).map(Reply::Int),
            ["FLUSHALL" | "FLUSHDB", ..] => {
                store.clear();
                Some(Reply::Simple("OK".to_owned()))
            }
            _ => None,
        }
    }

    fn set_reachable(&self, reachable: bool) {
        if reachable { self.0.reconnect_all() } else { self.0.disconnect_all() }
    }

    fn clear(&self) {
        self.0.clear();
    }
}

impl SimulatedServer {
    /// Returns the names in use, and the keys of their queues.
    fn keys(&self) -> impl Iterator<Item = String> {
        self.0.names().into_iter().flat_map(|name| {
            let queue = (self.0.waiters(&name) > 0).then(|| format!("{{{name}}}:queue"));
            queue.into_iter().chain([name])
        })
    }

    /// Returns `None` if the name is in use without a holder, because the store does not show that record's expiry.
    fn pttl(&self, name: &str) -> Option<i64> {
        let is_used = || self.0.names().iter().any(|used| used == name);
        let was_used = is_used();
        let holds = self.0.holds(name);
        let millis = holds.iter().filter_map(|hold| match hold.remaining() {
            Remaining::For(remaining) => i64::try_from(remaining.as_millis()).ok(),
            _ => None,
        });
        millis.max().or_else(|| (!was_used || !is_used()).then_some(-2))
    }
}
