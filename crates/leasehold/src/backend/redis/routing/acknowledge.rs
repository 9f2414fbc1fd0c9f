//! Has new holds acknowledged by the replicas before the router returns them.

use std::sync::Arc;
use std::time::Duration;

use super::backend::{ReportWrite, Router};
use super::redirect::{Migration, route};
use crate::backend::api::{Backend as _, BackendError, Ownership, Push, Renew, Reply, Result};
use crate::backend::redis::node::acknowledge::Origin;
use crate::backend::redis::node::backend::RedisNode;
use crate::base::{Keys, OwnerId};

impl Router {
    /// Waits until the replicas have the holds in `reply`. Returns what remains of each, or `None` if they need no
    /// acknowledgement.
    pub(super) async fn acknowledge_all<T>(
        &self,
        reply: &mut Reply<T>,
        origin: &Origin,
        holds: &[(&Keys, OwnerId)],
        timeout: Duration,
    ) -> Result<Option<Vec<Ownership>>> {
        // The reply is discarded if this fails, so its grants are delivered now.
        self.routes.connector.pushes.notify(Push::Grants(std::mem::take(&mut reply.grants)));
        if !origin.needs_ack(timeout).await? {
            return Ok(None);
        }
        let batch: Vec<_> =
            holds.iter().map(|&(keys, owner)| Renew::without_extension(keys, owner)).collect();
        let results = if let [hold] = &batch[..] {
            self.acknowledge_one(hold, timeout).await.map(|ownership| vec![ownership])
        } else {
            self.renew(&batch, timeout.into()).await.and_then(|results| results.into_iter().collect())
        };
        results.map(Some).map_err(|error| BackendError { may_have_run: true, ..error })
    }

    /// Does the same for one hold.
    pub(super) async fn acknowledge<T>(
        &self,
        reply: &mut Reply<T>,
        origin: &Origin,
        hold: (&Keys, OwnerId),
        timeout: Duration,
    ) -> Result<Option<Ownership>> {
        if origin.is_exempt() {
            return Ok(None);
        }
        let results = Box::pin(self.acknowledge_all(reply, origin, &[hold], timeout)).await?;
        Ok(results.and_then(|mut results| results.pop()))
    }

    async fn acknowledge_one(&self, hold: &Renew, timeout: Duration) -> Result<Ownership> {
        let _report = ReportWrite(self, &hold.keys);
        let call =
            |node: Arc<RedisNode>, lookup| async move { node.acknowledge_at(hold, timeout, lookup).await };
        route(&self.routes, hold.keys.name().as_bytes(), timeout, Migration::Follow, call).await
    }
}
