//! Writes through `Client::redis_fence`, and the checks of their results.

use std::ops::RangeInclusive;
use std::time::Duration;

use fred::error::{Error, ErrorKind};
use leasehold_fencing::{FenceError, FencedCommand, Token};
use parking_lot::Mutex;

use super::plan::{Plan, Severity};
use crate::Client;
use crate::simulation::world::{Executions, Process, World};

/// The only lock whose mark never expires.
const WITH_PERMANENT_MARK: &str = "{a}1";
const KEEP_MARKS: Duration = Duration::from_secs(120);

type Result<T> = std::result::Result<T, FenceError<Error>>;

pub(super) struct FencedWrites {
    world: World,
    plan: Plan,
    /// How often each write may run, according to its result. The index is its ID.
    allowed_runs: Mutex<Vec<RangeInclusive<u32>>>,
    /// The key and the ID of each write that has succeeded.
    confirmed: Mutex<Vec<(String, String)>>,
}

/// Returns a key in the cluster slot of `lock`.
pub(super) fn key(kind: &str, lock: &str) -> String {
    if lock.contains('{') { format!("{kind}:{lock}") } else { format!("{kind}:{{{lock}}}") }
}

/// Returns `true` for the keys of fenced writes that have no expiry.
pub(super) fn is_permanent(name: &str) -> bool {
    name.starts_with("data:") || name == key("mark", WITH_PERMANENT_MARK)
}

impl FencedWrites {
    pub(super) fn new(world: &World, plan: Plan) -> Self {
        Self { world: world.clone(), plan, allowed_runs: Mutex::default(), confirmed: Mutex::default() }
    }

    /// Writes as a holder does. Without faults, only a rejected token or a closed client may fail that.
    pub(super) async fn claim_and_write(&self, client: &Client, process: &Process, token: &Token) {
        let Err(error) = self.write(client, token, 1).await else { return };
        let is_closed = process.is_closing()
            && matches!(&error, FenceError::Store(error) if *error.kind() == ErrorKind::Canceled);
        let may_fail = self.plan.severity != Severity::None || error.is_refused() || is_closed;
        assert!(may_fail, "a fenced call of {} failed without any fault: {error}", process.name);
    }

    /// Writes once with the claim, and `further` times under it. The fence has its default timeout.
    pub(super) async fn write(&self, client: &Client, token: &Token, further: usize) -> Result<()> {
        let lock = token.resource();
        let fence = client.redis_fence(lock).unwrap();
        let fence = if lock == WITH_PERMANENT_MARK { fence } else { fence.keep_marks(KEEP_MARKS) };
        let (claim, _) =
            self.record(lock, |write| fence.claim_and_call(token, key("mark", lock), write)).await?;
        for _ in 0..further {
            self.record(lock, |write| claim.call(write)).await?;
        }
        Ok(())
    }

    /// Gives `call` a new write, and records what its result says about that write.
    async fn record<T, F: Future<Output = Result<T>>>(
        &self,
        lock: &str,
        call: impl FnOnce(FencedCommand) -> F,
    ) -> Result<T> {
        let id = self.allowed_runs.lock().len();
        // This applies if the call is dropped.
        self.allowed_runs.lock().push(0..=1);
        let result = call(Executions::write(&key("data", lock), &id.to_string())).await;
        tracing::debug!("fenced write {id}: {:?}", result.as_ref().map(drop));
        self.allowed_runs.lock()[id] = match &result {
            Ok(_) => 1..=1,
            Err(error) if error.to_string().contains("may or may not have run") => 0..=1,
            Err(_) => 0..=0,
        };
        if result.is_ok() {
            self.confirmed.lock().push((key("data", lock), id.to_string()));
        }
        result
    }

    /// One of `primaries` has each write that has succeeded.
    pub(super) fn check_none_is_lost(&self, primaries: &[usize]) {
        for (key, id) in self.confirmed.lock().iter() {
            let has_it = |primary: &usize| {
                self.world
                    .network()
                    .with_server(*primary, |server| Executions::is_kept(server, key, id))
                    .unwrap()
            };
            assert!(primaries.iter().any(has_it), "fenced write {id} has succeeded, but is lost");
        }
    }

    /// No write runs twice, and a failed one has run only if its error says that it may have.
    pub(super) fn check_executions(&self) {
        for (id, allowed) in self.allowed_runs.lock().iter().enumerate() {
            let runs = self.world.network().executions.of(&id.to_string());
            assert!(allowed.contains(&runs), "fenced write {id} has run {runs} times instead of {allowed:?}");
        }
    }
}
