//! Waits for the replicas on the connection that has made the writes.
//!
//! A server redirects the touch of a key that has moved since the write. `WAIT` has no key, and needs no touch on this
//! connection. It blocks the later commands there, so it is only a fallback, and concurrent calls share one.

use std::sync::Arc;

use fred::error::Error;
use fred::types::Value;
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};
use tokio::time::timeout;

use super::batches;
use super::connection::wait_command;
use super::wait::{History, SendWait, Wait};
use crate::backend::api::{BackendError, Result};
use crate::backend::redis::codec::error::is_reply;
use crate::backend::redis::conn::{Links, Session};
use crate::backend::redis::node::state::NodeState;
use crate::types::Ack;

#[derive(Default)]
pub(crate) struct InPlaceWaits {
    queue: Mutex<Vec<Request>>,
    queued: Notify,
}

struct Request {
    session: Arc<Session>,
    caller: oneshot::Sender<Result<()>>,
}

impl InPlaceWaits {
    /// Waits until the replicas have every write that `session` has replied to.
    pub(super) async fn wait(&self, state: &NodeState, session: &Arc<Session>) -> Result<()> {
        let (caller, result) = oneshot::channel();
        self.queue.lock().push(Request { session: Arc::clone(session), caller });
        self.queued.notify_one();
        let result = timeout(batches::time_limit(state, state.config.command_timeout), result);
        match state.closed.run_until_cancelled(result).await {
            Some(Ok(Ok(result))) => result,
            Some(Err(_)) => Err(BackendError::timed_out(state.address())),
            Some(Ok(Err(_))) | None => Err(BackendError::closed()),
        }
    }

    /// Serves the requests for the sessions of `links`. Never completes.
    pub(crate) async fn run(&self, state: &NodeState, links: &Links) {
        let mut history = History::default();
        loop {
            let requests = self.take_requests_of_one_session();
            let Some(Request { session, .. }) = requests.first() else {
                self.queued.notified().await;
                continue;
            };
            let result = Box::pin(InPlace { links, session }.wait(state, &mut history)).await;
            for request in requests {
                let _ = request.caller.send(result.clone());
            }
        }
    }

    fn take_requests_of_one_session(&self) -> Vec<Request> {
        let mut queue = self.queue.lock();
        let Some(session) = queue.first().map(|first| Arc::clone(&first.session)) else { return Vec::new() };
        queue.extract_if(.., |request| Arc::ptr_eq(&request.session, &session)).collect()
    }
}

struct InPlace<'a> {
    links: &'a Links,
    session: &'a Session,
}

impl InPlace<'_> {
    async fn wait(mut self, state: &NodeState, history: &mut History) -> Result<()> {
        if let Some(ack) = state.config.ack.fixed() {
            return batches::check(state, ack, &self.send_wait(state, ack).await?);
        }
        let wait = Wait::begin(state).await?;
        if self.session.run_id() != state.links.run_id() {
            // The count is that of the links' new process, so it says nothing about this one.
            return Err(state.errors.disconnected());
        }
        let Some(wait) = wait else { return Ok(()) };
        let reply = self.send_wait(state, wait.first_step()).await?;
        wait.finish(&mut self, reply, history).await
    }
}

impl SendWait for InPlace<'_> {
    async fn send_wait(&mut self, state: &NodeState, ack: Ack) -> Result<Result<Value, Error>> {
        let (command, arguments) = wait_command(ack);
        let limit = state.command_timeout() + ack.limit();
        let reply = self.links.send(self.session, command, arguments, limit.into()).await;
        if is_reply(&reply) { Ok(reply) } else { reply.map(Ok).map_err(|error| state.errors.command(&error)) }
    }
}
