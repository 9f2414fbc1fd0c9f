use super::*;
use crate::base::{Keys, OwnerId};

/// Batches holds of these kinds and leases, and returns each batch's timeout and size. Times are in milliseconds.
fn batch_sizes(holds: impl IntoIterator<Item = (Kind, u64)>) -> Vec<(u128, usize)> {
    let owner = OwnerId { client: uuid::Uuid::nil(), count: 1 };
    let command_timeout = Duration::from_secs(2);
    let request = |(kind, lease)| {
        let keys = Keys::new("", "a").unwrap().of_kind(kind);
        Renew { keys, owner, lease: Duration::from_millis(lease), records_lease: false, track: true }
    };
    let unsent = Unsent::new(command_timeout);
    let tickets = unsent.add_by(holds.into_iter().map(request).collect(), |_| Scope::Server);
    let batches = tickets.iter().map(|ticket| unsent.take(ticket));
    batches.map(|batch| (reply_timeout(&batch[0], command_timeout).as_millis(), batch.len())).collect()
}

#[test]
fn batches_are_limited_and_time_out_after_a_tenth_of_the_lease() {
    let locks = |count, lease| batch_sizes(std::iter::repeat_n((Kind::Lock, lease), count));
    assert_eq!(locks(256, 3_000), [(300, 256)]);
    assert_eq!(locks(600, 3_000), [(300, 256), (300, 256), (300, 88)]);
    assert_eq!(locks(1, 200), [(50, 1)], "the timeout has a minimum");
    assert_eq!(locks(1, 60_000), [(2_000, 1)], "the command timeout is the maximum");
}

#[test]
fn shortest_lease_is_renewed_first() {
    let permits = [(Kind::Semaphore, 30_000); 3];
    let locks = [(Kind::Lock, 40_000), (Kind::Lock, 200), (Kind::Lock, 30_000)];
    let sizes = batch_sizes(permits.into_iter().chain(locks));
    assert_eq!(sizes, [(50, 1), (2_000, 3), (2_000, 2)], "leases with the same timeout share a batch");
}
