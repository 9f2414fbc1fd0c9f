//! What several servers answer to one question.

use std::pin::Pin;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use crate::backend::api::BackendError;

pub(super) type Asked<T> = Pin<Box<dyn Future<Output = (usize, Result<T, BackendError>)> + Send>>;

/// Answers as they come, each with its server. Whoever has heard enough drops it, and the others are finished in the
/// background: a request that is dropped may never be sent, and each server counts later.
pub(super) struct Answers<T: Send + 'static>(pub(super) FuturesUnordered<Asked<T>>);

impl<T: Send + 'static> Answers<T> {
    pub(super) async fn next(&mut self) -> Option<(usize, Result<T, BackendError>)> {
        self.0.next().await
    }

    /// How many are still to come.
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }
}

impl<T: Send + 'static> Drop for Answers<T> {
    fn drop(&mut self) {
        let mut rest = std::mem::take(&mut self.0);
        if !rest.is_empty()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            runtime.spawn(async move { while rest.next().await.is_some() {} });
        }
    }
}
