//! Blocking streams of a lock's latest state.

use std::time::Duration;

use super::call::block_on;
use super::primitives::Lock;
use crate::{Error, Seen};

impl Lock {
    /// Returns an iterator over the lock's state: the current one first, and then each change.
    ///
    /// See [`Lock::watch`](crate::Lock::watch).
    pub fn watch(&self) -> Watch<Seen> {
        Watch(self.0.watch())
    }
}

/// An iterator that blocks until the state changes. See [`Watch`](crate::Watch).
#[derive(Debug)]
#[must_use = "an iterator does nothing unless it is consumed"]
pub struct Watch<T>(pub(super) crate::Watch<T>);

impl<T: Send> Watch<T> {
    /// Like [`next`](Self::next), but also returns `None` if nothing changes within `within`.
    #[must_use = "the item may be an error"]
    pub fn next_within(&mut self, within: Duration) -> Option<Result<T, Error>> {
        block_on(async {
            // The timer is created last, because an ended stream no longer keeps the background thread running.
            tokio::select! {
                biased;
                item = self.0.next() => item,
                () = async { tokio::time::sleep(within).await } => None,
            }
        })
    }
}

impl<T: Send> Iterator for Watch<T> {
    type Item = Result<T, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        block_on(self.0.next())
    }
}
