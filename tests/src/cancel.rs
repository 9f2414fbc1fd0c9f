//! Futures that are dropped in the middle.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

/// When a future is dropped.
#[derive(Clone, Copy, Debug)]
pub enum Cut {
    /// As soon as its last poll is over: what it sent is on its way.
    AtOnce,
    /// When it is woken again: the news is there, and never read.
    WhenWoken,
}

/// Polls a future up to `polls` times and drops it then. `None`: it was dropped.
pub async fn poll_up_to<F: Future>(polls: usize, cut: Cut, future: F) -> Option<F::Output> {
    let mut future = pin!(future);
    let mut done = 0;
    poll_fn(|context| {
        if done == polls {
            return Poll::Ready(None);
        }
        done += 1;
        match future.as_mut().poll(context) {
            Poll::Ready(output) => Poll::Ready(Some(output)),
            Poll::Pending if done == polls && matches!(cut, Cut::AtOnce) => Poll::Ready(None),
            Poll::Pending => Poll::Pending,
        }
    })
    .await
}
