//! When watched locks are read.

use super::*;
use crate::backend::api::Observation;
use crate::base::ServerTime;
use crate::types::{ClientHolder, Remaining, Seen, SeenHold};

/// Returns watches of `count` locks with a lease of 3 s, which were renewed and read at 0 ms.
fn watching(count: usize) -> Watches {
    let lease = Duration::from_secs(3);
    let holder = ClientHolder {
        owner: "owner".to_owned(),
        token: 7,
        since: None,
        lease: Some(lease),
        observed_at: ServerTime(0),
        holder_info: String::new(),
    };
    let seen = Seen::Held(SeenHold {
        holder,
        remaining: Remaining::For(lease),
        waiters: 0,
        share: 1,
        number: None,
        stop_reason: None,
    });
    let observation = Observation { seen, value: None, wrong_kind: None, tracked: true };
    let mut watches = Watches::default();
    for number in 0..count {
        watches.add(&keys(&number.to_string())).unwrap();
    }
    for read in watches.begin_reads(at(0)) {
        watches.end_read(&read, Some(&observation), at(0), lease).unwrap();
    }
    watches
}

#[test]
fn probable_renewals_wait_to_share_a_read() {
    let mut watches = watching(200);
    watches.invalidate("0", at(1_010));
    watches.invalidate("1", at(1_090));
    assert_eq!(watches.next_wakeup(), at(1_100));
    assert_eq!(watches.begin_reads(at(1_100)).len(), 2);
}

#[test]
fn a_change_between_renewals_is_read_at_once() {
    for now in [at(510), at(1_510)] {
        let mut watches = watching(200);
        watches.invalidate("0", now);
        assert_eq!(watches.begin_reads(now).len(), 1);
    }
}
