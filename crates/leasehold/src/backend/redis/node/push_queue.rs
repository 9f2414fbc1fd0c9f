//! Queues push messages, in memory that is allocated only while they wait.
//!
//! fred passes each message to a broadcast channel, which allocates its whole capacity at once. A small channel alone
//! would lose messages, because fred parses all its input before it yields. The channel is therefore emptied by its
//! own waker, within fred's `send`. That relies on tokio, which wakes a receiver after it has unlocked the channel.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Wake, Waker};

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Fuse};
use parking_lot::Mutex;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{broadcast, mpsc};
use tokio::task::coop::unconstrained;

/// The number of messages that can wait.
const CAPACITY: usize = 65_536;

/// Takes the place of messages that were lost. It is received after the last of them has arrived.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Overflow;

/// Ends once the channel is closed.
pub(super) type PushQueue<T> = mpsc::Receiver<Result<T, Overflow>>;

/// Returns a queue that receives each message of `channel` as soon as it is sent.
pub(super) fn relay<T: Clone + Send + 'static>(channel: broadcast::Receiver<T>) -> PushQueue<T> {
    // The extra slot is for an `Overflow`.
    let (sender, queue) = mpsc::channel(CAPACITY + 1);
    // The future runs within fred's task, whose budget would stop it after 128 messages.
    InlineTask::start(unconstrained(forward(channel, sender)).boxed());
    queue
}

async fn forward<T: Clone>(mut channel: broadcast::Receiver<T>, queue: mpsc::Sender<Result<T, Overflow>>) {
    loop {
        let item = match channel.recv().await {
            Ok(message) if queue.capacity() > 1 => Ok(message),
            Ok(_) | Err(RecvError::Lagged(_)) => Err(Overflow),
            Err(RecvError::Closed) => return,
        };
        // A full queue already ends with an `Overflow`, and a closed one has no reader.
        let _ = queue.try_send(item);
    }
}

/// A future that is polled by the thread that wakes it. Its waker keeps it alive.
struct InlineTask {
    future: Mutex<Fuse<BoxFuture<'static, ()>>>,
    /// The number of wake-ups whose poll has not finished.
    wake_ups: AtomicUsize,
}

impl InlineTask {
    fn start(future: BoxFuture<'static, ()>) {
        Arc::new(Self { future: Mutex::new(future.fuse()), wake_ups: AtomicUsize::new(0) }).wake();
    }
}

impl Wake for InlineTask {
    fn wake(self: Arc<Self>) {
        // A poll is in progress, possibly on this thread, so locking could deadlock. That caller polls again.
        if self.wake_ups.fetch_add(1, Ordering::AcqRel) > 0 {
            return;
        }
        let waker = Waker::from(self.clone());
        loop {
            let _ = self.future.lock().poll_unpin(&mut Context::from_waker(&waker));
            if self.wake_ups.fetch_sub(1, Ordering::AcqRel) == 1 {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::iter::from_fn;
    use std::task::Poll;

    use tokio::sync::mpsc::error::TryRecvError;
    use tokio::sync::oneshot;

    use super::*;

    fn drain(queue: &mut PushQueue<usize>) -> Vec<Result<usize, Overflow>> {
        from_fn(|| queue.try_recv().ok()).collect()
    }

    /// Deadlocks if tokio wakes a receiver while the channel is locked. The test's task has a budget, as fred's has.
    #[tokio::test]
    async fn a_burst_passes_a_small_channel_although_the_sender_never_yields() {
        let (sender, channel) = broadcast::channel(4);
        let mut queue = relay(channel);
        for number in 0..CAPACITY {
            sender.send(number).unwrap();
        }
        assert!(drain(&mut queue).into_iter().eq((0..CAPACITY).map(Ok)));
    }

    #[test]
    fn messages_beyond_the_capacity_are_reported_as_lost() {
        let (sender, channel) = broadcast::channel(4);
        let mut queue = relay(channel);
        for number in 0..CAPACITY + 10 {
            sender.send(number).unwrap();
        }
        assert_eq!(drain(&mut queue)[CAPACITY - 1..], [Ok(CAPACITY - 1), Err(Overflow)]);
        sender.send(7).unwrap();
        assert_eq!(drain(&mut queue), [Ok(7)]);
    }

    #[test]
    fn messages_that_the_channel_has_lost_are_reported() {
        let (sender, channel) = broadcast::channel(1);
        sender.send(1).unwrap();
        sender.send(2).unwrap();
        assert_eq!(drain(&mut relay(channel)), [Err(Overflow), Ok(2)]);
    }

    #[test]
    fn the_queue_ends_with_the_channel() {
        let (sender, channel) = broadcast::channel(4);
        let mut queue = relay(channel);
        sender.send(1).unwrap();
        drop(sender);
        assert_eq!(drain(&mut queue), [Ok(1)]);
        assert_eq!(queue.try_recv(), Err(TryRecvError::Disconnected));
    }

    #[test]
    fn a_task_that_is_woken_during_its_poll_is_polled_again() {
        let (finish, mut finished) = oneshot::channel();
        let mut has_yielded = false;
        let yield_once = poll_fn(move |context| {
            if std::mem::replace(&mut has_yielded, true) {
                return Poll::Ready(());
            }
            context.waker().wake_by_ref();
            Poll::Pending
        });
        InlineTask::start(yield_once.map(|()| finish.send(()).unwrap()).boxed());
        assert_eq!(finished.try_recv(), Ok(()));
    }
}
