use proptest::prelude::*;

use super::*;

const SERVER: RunId = RunId(1);
const CLAIM: Duration = Duration::from_secs(5);
const MARGIN: Duration = Duration::from_millis(50);

/// A time on the client's clock. The server's clock is an hour ahead and runs at the same rate.
fn at(ms: u64) -> Moment {
    Moment::from_micros(ms * 1_000)
}

fn server_time(ms: u64) -> u64 {
    3_600_000_000 + ms * 1_000
}

/// The anchor from a request that was sent at `ms` and ran immediately.
fn anchor(ms: u64, token: u64) -> Anchor {
    Anchor { sent: at(ms), server_time: server_time(ms), token }
}

fn push(written: u64, token: u64, arrived: u64) -> GrantedLease {
    let stamp = Some(Stamp { run_id: SERVER, at: server_time(written) });
    GrantedLease { token, remaining: CLAIM, source: GrantSource::Push { arrived: at(arrived), stamp } }
}

/// A reply at 1 s showed that token 3 held the lock.
fn anchored() -> Anchors {
    let mut anchors = Anchors::default();
    anchors.insert(SERVER, anchor(1_000, 3));
    anchors
}

fn start(anchors: &mut Anchors, grant: GrantedLease, now: u64) -> Option<Moment> {
    anchors.early_start(&grant, CLAIM, at(now), MARGIN).map(|early| early.deadline)
}

#[test]
fn push_counts_from_its_earliest_write_time() {
    let early = anchored().early_start(&push(2_000, 4, 2_001), CLAIM, at(2_001), MARGIN).unwrap();
    // 90% of the second since the anchor, plus 90% of the claim time, minus the margin.
    assert_eq!(early.deadline, at(1_900 + 4_499 - 50) + Duration::from_micros(100));
    assert_eq!(early.claim_at.as_micros() / 1_000, 2_001 + 80);
}

#[test]
fn reply_counts_from_its_request() {
    let remaining = Duration::from_secs(3);
    let grant = GrantedLease { token: 4, remaining, source: GrantSource::Reply { sent: at(7_000) } };
    let early = Anchors::default().early_start(&grant, CLAIM, at(7_001), MARGIN).unwrap();
    assert_eq!(early.deadline, lease_deadline(at(7_000), remaining));
    assert_eq!(early.claim_at, at(7_000), "claimed at once if less than two thirds of the claim time remain");
}

#[test]
fn longer_grant_is_capped_at_the_claim_time() {
    let grant =
        GrantedLease { token: 4, remaining: CLAIM * 12, source: GrantSource::Reply { sent: at(7_000) } };
    let early = Anchors::default().early_start(&grant, CLAIM, at(7_001), MARGIN).unwrap();
    assert_eq!(early.deadline, lease_deadline(at(7_000), CLAIM));
    assert!(early.claim_at < at(9_000));
}

fn lease_deadline(sent: Moment, remaining: Duration) -> Moment {
    crate::lease::deadline(sent, remaining, MARGIN)
}

#[test]
fn claims_first_if_less_than_half_remains() {
    assert!(start(&mut anchored(), push(2_000, 4, 3_800), 3_800).is_some());
    assert_eq!(start(&mut anchored(), push(2_000, 4, 3_900), 3_900), None, "the push was late");
    assert_eq!(start(&mut anchored(), push(2_000, 4, 2_001), 3_900), None, "the waiting task was late");
    assert_eq!(start(&mut anchored(), push(21_000, 4, 21_001), 21_001), None, "the last reply is too old");
}

#[test]
fn claims_first_without_an_anchor_from_the_same_server() {
    assert_eq!(start(&mut Anchors::default(), push(2_000, 4, 2_001), 2_001), None);
    let source = |process| GrantSource::Push { arrived: at(2_001), stamp: process };
    let other = Some(Stamp { run_id: RunId(2), at: server_time(2_000) });
    for stamp in [None, other] {
        let grant = GrantedLease { source: source(stamp), ..push(2_000, 4, 2_001) };
        assert_eq!(start(&mut anchored(), grant, 2_001), None);
    }
    let mut moved = anchored();
    moved.insert(RunId(2), anchor(1_500, 3));
    assert_eq!(start(&mut moved, push(2_000, 4, 2_001), 2_001), None, "a new server replaces the anchors");
}

#[test]
fn claims_first_after_a_clock_step() {
    for (what, written) in [("forward", 2_200), ("back", 900)] {
        let mut anchors = anchored();
        assert_eq!(start(&mut anchors, push(written, 4, 2_001), 2_001), None, "{what}");
        assert_eq!(
            start(&mut anchors, push(2_000, 4, 2_001), 2_001),
            None,
            "{what}: the anchors are discarded"
        );
    }
}

#[test]
fn claims_first_after_a_later_holder() {
    let mut anchors = anchored();
    anchors.insert(SERVER, anchor(2_001, 5));
    assert_eq!(start(&mut anchors, push(2_000, 4, 2_002), 2_002), None, "a reply named the later holder");
    let mut anchors = anchored();
    assert!(start(&mut anchors, push(2_000, 5, 2_001), 2_001).is_some());
    assert_eq!(
        start(&mut anchors, push(2_000, 4, 2_002), 2_002),
        None,
        "the later holder belongs to this client"
    );
}

/// The server's clock was stepped back after the hand-over, and a later reply overtook the push.
#[test]
fn reply_after_the_hand_over_is_not_an_anchor() {
    let mut anchors = anchored();
    anchors.insert(SERVER, Anchor { sent: at(4_000), server_time: server_time(1_900), token: 4 });
    let deadline = start(&mut anchors, push(2_000, 4, 4_100), 4_100);
    assert!(deadline.is_none_or(|deadline| deadline < at(2_000) + CLAIM), "{deadline:?}");
}

/// The push was in transit for more than half of the claim time.
#[test]
fn late_push_does_not_extend_the_deadline() {
    let deadline = start(&mut anchored(), push(2_000, 4, 5_000), 5_000);
    assert!(deadline.is_none_or(|deadline| deadline < at(2_000) + CLAIM), "{deadline:?}");
}

#[test]
fn keeps_one_anchor_per_recent_holder() {
    let mut anchors = anchored();
    for n in 0..100 {
        anchors.insert(SERVER, anchor(2_000 + n, 4 + n / 20));
    }
    assert_eq!(anchors.by_token.len(), 6, "one for each holder");
    // The push for the last hand-over arrives after replies that name its holder.
    assert_eq!(anchors.highest_token, 8);
    assert!(start(&mut anchors, push(2_080, 8, 2_100), 2_100).is_some());
    for n in 0..100 {
        anchors.insert(SERVER, anchor(3_000 + n, 9 + n));
    }
    assert_eq!(anchors.by_token.len(), MAX_ANCHORS);
}

proptest! {
    /// For any clock rates within 10% and any transit times, a hold that starts early ends before its key expires.
    /// All times are in microseconds on the server's clock.
    #[test]
    fn deadline_precedes_the_key_expiry(
        rate in 900_000_u64..=1_100_000,
        replies in proptest::collection::vec((0_u64..60_000_000, 0_u64..3_000_000, 0_u64..2_000_000), 1..12),
        hold_times in proptest::collection::vec(1_000_000_u64..20_000_000, 3),
        claim in 200_u64..=5_000,
        transit in 0_u64..6_000_000,
    ) {
        let client_time = |server_time: u64| Moment::from_micros((server_time + 10_000_000) * rate / 1_000_000);
        // The lock is handed over at these times, to tokens 2, 3 and 4. The push is for token 3.
        let hand_overs: Vec<u64> = hold_times.iter().scan(0, |sum, time| { *sum += time; Some(*sum) }).collect();
        let holder = |at: u64| 1 + hand_overs.iter().filter(|time| **time <= at).count() as u64;
        let written = hand_overs[1];
        let arrived = hand_overs[1] + transit;
        let mut anchors = Anchors::default();
        for (at, outbound, inbound) in replies {
            if at + inbound <= arrived {
                let sent = Moment::from_micros(client_time(at).as_micros().saturating_sub(outbound));
                anchors.insert(SERVER, Anchor { sent, server_time: at, token: holder(at) });
            }
        }
        let claim = Duration::from_millis(claim);
        let stamp = Some(Stamp { run_id: SERVER, at: written });
        let source = GrantSource::Push { arrived: client_time(arrived), stamp };
        let grant = GrantedLease { token: 3, remaining: claim, source };
        let last = anchors.by_token.iter().rfind(|anchor| anchor.token < 3).copied();
        if let Some(early) = anchors.early_start(&grant, claim, client_time(arrived), MARGIN) {
            // The server may round down by a millisecond.
            let key_expiry = client_time(written + u64::try_from(claim.as_micros()).unwrap() - 1_000);
            let margin = MARGIN.min(claim / 10);
            prop_assert!(early.deadline + margin <= key_expiry + Duration::from_micros(2));
            let last = last.unwrap();
            let since = Duration::from_micros(written - last.server_time) * 9 / 10;
            prop_assert_eq!(early.deadline, crate::lease::deadline(last.sent + since, claim, MARGIN));
        }
    }
}

#[test]
fn anchors_stay_sorted_by_token() {
    let mut anchors = Anchors::default();
    for token in [9, 7, 9] {
        anchors.insert(RunId(1), Anchor { sent: Moment::default(), server_time: token, token });
        assert_eq!(anchors.by_token.last().map(|anchor| anchor.token), Some(9));
    }
    assert_eq!(anchors.by_token.len(), 2);
}
