//! Cancels a future after a given number of polls.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

/// The point after its last poll at which a future is dropped.
#[derive(Clone, Copy, Debug)]
pub enum CancelPoint {
    /// Immediately, while the request that it sent is in flight.
    AfterPoll,
    /// At its next wake-up, when the reply has arrived but has not been read.
    WhenWoken,
}

/// Polls `future` at most `polls` times and then drops it. Returns `None` if it did not complete.
pub async fn poll_up_to<F: Future>(polls: usize, cancel_point: CancelPoint, future: F) -> Option<F::Output> {
    let mut future = pin!(future);
    let mut polled = 0;
    poll_fn(|context| {
        if polled == polls {
            return Poll::Ready(None);
        }
        polled += 1;
        match future.as_mut().poll(context) {
            Poll::Ready(output) => Poll::Ready(Some(output)),
            Poll::Pending if polled == polls && matches!(cancel_point, CancelPoint::AfterPoll) => {
                Poll::Ready(None)
            }
            Poll::Pending => Poll::Pending,
        }
    })
    .await
}
