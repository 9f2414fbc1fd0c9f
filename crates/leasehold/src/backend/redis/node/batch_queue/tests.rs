use super::*;

#[test]
fn queued_operations_are_divided_into_even_bounded_batches() {
    let queue = BatchQueue::default();
    for (in_flight, queued, size) in
        [(9, 1, 1), (64, 33, 33), (64, 64, 32), (1_024, 130, 65), (9_000, 1_280, 128)]
    {
        queue.in_flight.store(in_flight, Ordering::Relaxed);
        assert_eq!(queue.even_size(queued), size, "{queued} of {in_flight}");
    }
}

/// Another thread may have selected the acquisition without having queued it yet. A release would overtake it.
#[test]
fn cancelling_waits_until_the_current_batch_is_queued() {
    let queue = BatchQueue::default();
    let (sender, receiver) = oneshot::channel();
    let pending = PendingResult { queue: &queue, receiver };
    std::thread::scope(|threads| {
        let _sending = queue.sending.lock();
        let cancelling = threads.spawn(|| drop(pending));
        while !sender.is_closed() {
            std::thread::yield_now();
        }
        std::thread::sleep(Duration::from_millis(100));
        assert!(!cancelling.is_finished());
    });
}
