//! A shared value whose changes can be awaited.

use parking_lot::{RwLock, RwLockReadGuard};
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

/// Like a [`tokio::sync::watch`] channel, which wakes its receivers in a random order. This type wakes them in the
/// order in which they began to wait, so requests that waited for a connection keep their order.
#[derive(Default)]
pub(crate) struct Observable<T> {
    value: RwLock<T>,
    changed: Notify,
}

impl<T> Observable<T> {
    pub(crate) fn new(value: T) -> Self {
        Self { value: RwLock::new(value), changed: Notify::new() }
    }

    /// Returns the value. It cannot change until the guard is dropped.
    pub(crate) fn borrow(&self) -> RwLockReadGuard<'_, T> {
        self.value.read()
    }

    /// Stores `value`, and returns the previous one.
    pub(crate) fn replace(&self, value: T) -> T {
        self.update(|current| std::mem::replace(current, value))
    }

    /// Runs `change`, and then wakes all waiters.
    pub(crate) fn update<R>(&self, change: impl FnOnce(&mut T) -> R) -> R {
        let result = change(&mut self.value.write());
        self.changed.notify_waiters();
        result
    }

    /// Returns a future that completes at the first update after this call, even if it has not been polled by then.
    pub(crate) fn changed(&self) -> Notified<'_> {
        self.changed.notified()
    }

    /// Waits until the value satisfies `condition`.
    pub(crate) async fn wait_for(&self, mut condition: impl FnMut(&T) -> bool) {
        loop {
            let changed = self.changed();
            if condition(&self.borrow()) {
                return;
            }
            changed.await;
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::stream::FuturesUnordered;
    use futures_util::{FutureExt as _, StreamExt as _};

    use super::Observable;

    #[tokio::test]
    async fn waiters_resume_in_the_order_of_arrival() {
        let is_open = &Observable::new(false);
        let wait = |number| is_open.wait_for(|is_open| *is_open).map(move |()| number);
        let mut waiters: FuturesUnordered<_> = (0..20).map(wait).collect();
        assert_eq!(waiters.next().now_or_never(), None);
        is_open.replace(true);
        assert_eq!(waiters.collect::<Vec<_>>().await, (0..20).collect::<Vec<_>>());
    }
}
