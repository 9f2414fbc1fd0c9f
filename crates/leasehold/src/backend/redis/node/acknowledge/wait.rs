//! Waits for the counted replicas after a batch, and lowers the count if some stay away.

use std::sync::Arc;
use std::time::Duration;

use fred::error::Error;
use fred::types::Value;
use tracing::warn;

use super::connection::{AckConnection, read_wait, wait_command};
use super::{note_refused_wait, until_counted, witness};
use crate::backend::api::{BackendError, BackendErrorKind, Result};
use crate::backend::redis::node::process::Process;
use crate::backend::redis::node::state::NodeState;
use crate::backend::redis::node::warnings::is_new;
use crate::base::Moment;
use crate::types::Ack;
use crate::types::failover::{COSTLY_WAIT, SLOW_WAIT};

/// The timeouts of a batch's `WAIT` commands. A single long one would also expire while the primary itself is frozen.
/// The first two add up to [`SLOW_WAIT`].
const STEPS: [Duration; 4] = [
    Duration::from_millis(250),
    Duration::from_millis(250),
    Duration::from_millis(500),
    Duration::from_secs(1),
];

/// The time for all steps and the confirmation.
pub(super) const LONGEST_WAIT: Duration = Duration::from_secs(2).saturating_add(witness::TIME_LIMIT);

/// Slow waits in a row lower the count once they add up to this time.
const MAX_SLOW_TIME: Duration = Duration::from_secs(10);

/// The client warns once if replicas add [`COSTLY_WAIT`] to this many batches in a row.
const COSTLY_WAITS: u32 = 16;

/// The latest waits on one primary.
#[derive(Default)]
pub(super) struct History {
    slow_time: Duration,
    costly_waits: u32,
}

/// A connection whose writes the replicas are to acknowledge.
pub(super) trait SendWait {
    /// Sends one `WAIT`, and returns the server's reply.
    async fn send_wait(&mut self, state: &NodeState, ack: Ack) -> Result<Result<Value, Error>>;
}

impl SendWait for AckConnection {
    async fn send_wait(&mut self, state: &NodeState, ack: Ack) -> Result<Result<Value, Error>> {
        // Kvrocks requests no acknowledgement if it sends a write to its replicas before `WAIT` arrives. Another write makes
        // it request one.
        let write = self.write_before_wait(state, None);
        let commands = write.into_iter().chain([wait_command(ack)]).collect();
        let mut replies = self.send(state, commands, ack.limit()).await?;
        replies.pop().ok_or_else(|| BackendError::unexpected_reply("WAIT"))
    }
}

/// The wait of one batch.
pub(super) struct Wait<'a> {
    state: &'a NodeState,
    process: Arc<Process>,
    required: u32,
    started: Moment,
}

impl<'a> Wait<'a> {
    /// Returns `None` if the count has fallen to 0 since the batch's jobs were submitted.
    pub(super) async fn begin(state: &'a NodeState) -> Result<Option<Self>> {
        let (process, required) = until_counted(state, state.config.command_timeout).await?;
        Ok((required > 0).then(|| Self { state, process, required, started: state.clock.now() }))
    }

    /// Returns the `WAIT` that ends the batch's pipeline.
    pub(super) fn first_step(&self) -> Ack {
        Ack::replicas(self.required).timeout(STEPS[0])
    }

    /// Continues from the `reply` to the first step. Succeeds if the replicas that count afterwards have the batch.
    pub(super) async fn finish(
        self,
        connection: &mut impl SendWait,
        mut reply: Result<Value, Error>,
        history: &mut History,
    ) -> Result<()> {
        let state = self.state;
        let mut ack = self.first_step();
        let mut later_steps = STEPS[1..].iter();
        let mut missed = Duration::ZERO;
        loop {
            let replicas = match read_wait(state, ack, &reply) {
                Err(error) if error.kind == BackendErrorKind::Unsupported => {
                    note_refused_wait(state, &self.process, &error);
                    return Ok(());
                }
                acknowledged => acknowledged?.replicas,
            };
            if replicas >= self.required {
                self.note_success(missed, history);
                return Ok(());
            }
            self.process.replicas.set_overdue(true);
            missed += ack.limit();
            // Some servers reply before the timeout.
            state.clock.sleep_until(self.started + missed).await;
            let Some(&step) = later_steps.next() else { return self.lower(replicas, history).await };
            let is_too_slow = missed == SLOW_WAIT && history.slow_time + missed >= MAX_SLOW_TIME;
            // Without a confirmation, the slow replicas can still acknowledge this batch.
            if is_too_slow && self.lower(replicas, history).await.is_ok() {
                return Ok(());
            }
            ack = ack.timeout(step);
            reply = connection.send_wait(state, ack).await.map_err(BackendError::after_write)?;
        }
    }

    fn note_success(&self, missed: Duration, history: &mut History) {
        let state = self.state;
        let elapsed = state.clock.now().since(self.started);
        self.process.replicas.set_overdue(false);
        *state.ack_delay.lock() = elapsed;
        history.slow_time = if missed >= SLOW_WAIT { history.slow_time + elapsed } else { Duration::ZERO };
        // A busy server or client delays the replies on the other connections too.
        let added = elapsed.saturating_sub(state.links.latest_delay().max(state.links.round_trip()));
        history.costly_waits = if added > COSTLY_WAIT { history.costly_waits.saturating_add(1) } else { 0 };
        if history.costly_waits == COSTLY_WAITS && is_new(&state.reported.costly_replicas) {
            warn!(
                server = state.address(),
                "waiting for the slowest replica adds about {} ms to each acquisition and fenced call, so one lock serves \
                 at most {:.0} holds a second, or half as many with a fenced call in each; move or detach a distant \
                 replica, turn off the server's io-threads and repl-disable-tcp-nodelay, or use `?replicas=0` and fence \
                 your writes",
                added.as_millis(),
                elapsed.as_secs_f64().recip(),
            );
        }
    }

    /// Lowers the count to `replicas`, if the witness confirms the primary.
    async fn lower(&self, replicas: u32, history: &mut History) -> Result<()> {
        let Self { state, required, .. } = *self;
        let server = state.address();
        state.witness.confirm(state.links.round_trip()).await.map_err(|reason| {
            let message = format!(
                "{replicas} of {required} replicas acknowledged, and {reason}; check the replicas of {server}"
            );
            BackendError::maybe_applied(BackendErrorKind::Unacknowledged, message)
        })?;
        self.process.replicas.lower(replicas, state.clock.now());
        *history = History::default();
        warn!(
            server,
            "only {replicas} of {required} replicas acknowledge in time; the client no longer waits for the others, so a \
             failover can lose locks and other recent changes until they are back"
        );
        Ok(())
    }
}
