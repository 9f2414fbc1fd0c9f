//! Sends a group of requests for one name in one script call.

use std::time::Duration;

use tokio::time::Instant;

use super::backend::RedisNode;
use crate::backend::api::{Acquire, AcquireReply, Release, ReleaseReply, Reply, Result};
use crate::backend::redis::codec::group;
use crate::backend::redis::scripts::SCRIPTS;

impl RedisNode {
    /// Returns one result for each request. The outer error applies to all of them.
    pub(crate) async fn acquire_group(
        &self,
        requests: &[Acquire<'_>],
        timeout: Duration,
    ) -> Result<Vec<Result<Reply<AcquireReply>>>> {
        let state = &*self.state;
        // The latest request knows best whether the client has subscribed.
        let Some(&Acquire { keys, is_unsubscribed, .. }) = requests.last() else { return Ok(Vec::new()) };
        if !is_unsubscribed {
            state.push.note_needed(Duration::ZERO);
        }
        let args = || state.encoder.join_group(keys, requests, is_unsubscribed || self.polls(keys));
        let sent = Instant::now();
        let value = self.call(&SCRIPTS.of(keys.kind()).join_group, timeout, args).await?;
        let replies = group::joined(value, requests, |error| state.caught(error))?;
        let mut bodies = replies.iter().flatten().map(|reply| &reply.body);
        if let Some(queued) = bodies.rfind(|body| matches!(body, AcquireReply::Queued { .. })) {
            self.keep_waiter_informed(keys, queued, is_unsubscribed, sent);
        }
        Ok(replies)
    }

    /// Returns one result for each request. The outer error applies to all of them.
    pub(crate) async fn release_group(
        &self,
        requests: &[Release<'_>],
        timeout: Duration,
    ) -> Result<Vec<Result<Reply<ReleaseReply>>>> {
        let state = &*self.state;
        let Some(&Release { keys, .. }) = requests.first() else { return Ok(Vec::new()) };
        let args = || state.encoder.leave_group(keys, requests);
        let value = self.call(&SCRIPTS.of(keys.kind()).leave_group, timeout, args).await?;
        group::left(value, keys, requests.len(), |error| state.caught(error))
    }
}
