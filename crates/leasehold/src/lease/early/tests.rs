use proptest::prelude::*;

use super::*;

const HERE: RunId = RunId(1);
const CLAIM: Duration = Duration::from_secs(5);
const MARGIN: Margin = Margin { safety: Duration::from_millis(50) };

/// On our clock. The server's is an hour ahead, and as fast.
fn at(ms: u64) -> Moment {
    Moment::from_micros(ms * 1_000)
}

fn theirs(ms: u64) -> u64 {
    3_600_000_000 + ms * 1_000
}

/// A request that was sent then, and answered within the millisecond.
fn anchor(ms: u64, token: u64) -> Anchor {
    Anchor { sent: at(ms), at: theirs(ms), token }
}

fn push(written: u64, token: u64, arrived: u64) -> HandedOver {
    let stamp = Some(Stamp { process: HERE, at: theirs(written) });
    HandedOver { token, remaining: CLAIM, told: Told::Push { arrived: at(arrived), stamp } }
}

/// The lock is seen at 1 s, in the hands of token 3.
fn seen() -> Anchors {
    let mut anchors = Anchors::default();
    anchors.note(HERE, anchor(1_000, 3));
    anchors
}

fn start(anchors: &mut Anchors, hold: HandedOver, now: u64) -> Option<Moment> {
    anchors.start(&hold, CLAIM, at(now), MARGIN).map(|early| early.deadline)
}

#[test]
fn a_push_counts_from_when_it_was_written_at_the_earliest() {
    let early = seen().start(&push(2_000, 4, 2_001), CLAIM, at(2_001), MARGIN).unwrap();
    // 0.9 of the second since, and of the claim time.
    assert_eq!(early.deadline, at(1_900 + 4_499 - 50) + Duration::from_micros(100));
    assert_eq!(early.claim_at.as_micros() / 1_000, 2_001 + 80);
}

#[test]
fn a_reply_counts_from_when_its_request_was_sent() {
    let remaining = Duration::from_secs(3);
    let hold = HandedOver { token: 4, remaining, told: Told::Reply { sent: at(7_000) } };
    let early = Anchors::default().start(&hold, CLAIM, at(7_001), MARGIN).unwrap();
    assert_eq!(early.deadline, lease_deadline(at(7_000), remaining));
    assert_eq!(early.claim_at, at(7_000), "less than two thirds of the claim time are left: at once");
}

#[test]
fn a_hold_that_has_more_left_is_claimed_as_soon() {
    let hold = HandedOver { token: 4, remaining: CLAIM * 12, told: Told::Reply { sent: at(7_000) } };
    let early = Anchors::default().start(&hold, CLAIM, at(7_001), MARGIN).unwrap();
    assert_eq!(early.deadline, lease_deadline(at(7_000), CLAIM));
    assert!(early.claim_at < at(9_000));
}

fn lease_deadline(sent: Moment, remaining: Duration) -> Moment {
    crate::lease::deadline(sent, remaining, MARGIN)
}

// When it is claimed first.

#[test]
fn less_than_half_of_the_claim_time_is_left() {
    assert!(start(&mut seen(), push(2_000, 4, 3_800), 3_800).is_some());
    assert_eq!(start(&mut seen(), push(2_000, 4, 3_900), 3_900), None, "the push was late");
    assert_eq!(start(&mut seen(), push(2_000, 4, 2_001), 3_900), None, "the task that waits was");
    assert_eq!(start(&mut seen(), push(21_000, 4, 21_001), 21_001), None, "the last reply is too old");
}

#[test]
fn no_reply_of_that_server_is_known() {
    assert_eq!(start(&mut Anchors::default(), push(2_000, 4, 2_001), 2_001), None);
    let told = |process| Told::Push { arrived: at(2_001), stamp: process };
    let other = Some(Stamp { process: RunId(2), at: theirs(2_000) });
    for stamp in [None, other] {
        let hold = HandedOver { told: told(stamp), ..push(2_000, 4, 2_001) };
        assert_eq!(start(&mut seen(), hold, 2_001), None);
    }
    let mut elsewhere = seen();
    elsewhere.note(RunId(2), anchor(1_500, 3));
    assert_eq!(start(&mut elsewhere, push(2_000, 4, 2_001), 2_001), None, "one server's replies at a time");
}

#[test]
fn the_servers_clock_was_stepped() {
    for (what, written) in [("forward", 2_200), ("back", 900)] {
        let mut anchors = seen();
        assert_eq!(start(&mut anchors, push(written, 4, 2_001), 2_001), None, "{what}");
        assert_eq!(start(&mut anchors, push(2_000, 4, 2_001), 2_001), None, "{what}: what was known is void");
    }
}

#[test]
fn somebody_has_had_the_lock_since() {
    let mut anchors = seen();
    anchors.note(HERE, anchor(2_001, 5));
    assert_eq!(start(&mut anchors, push(2_000, 4, 2_002), 2_002), None, "a reply named him");
    let mut anchors = seen();
    assert!(start(&mut anchors, push(2_000, 5, 2_001), 2_001).is_some());
    assert_eq!(start(&mut anchors, push(2_000, 4, 2_002), 2_002), None, "he was one of ours");
}

/// The clock was set back between the hand-over, whose push is late, and a reply that came before the push.
#[test]
fn a_reply_from_after_the_hand_over_says_nothing_about_it() {
    let mut anchors = seen();
    anchors.note(HERE, Anchor { sent: at(4_000), at: theirs(1_900), token: 4 });
    let deadline = start(&mut anchors, push(2_000, 4, 4_100), 4_100);
    assert!(deadline.is_none_or(|deadline| deadline < at(2_000) + CLAIM), "{deadline:?}");
}

/// The push was on its way for longer than half of what it brings.
#[test]
fn a_late_push_brings_no_more_time() {
    let deadline = start(&mut seen(), push(2_000, 4, 5_000), 5_000);
    assert!(deadline.is_none_or(|deadline| deadline < at(2_000) + CLAIM), "{deadline:?}");
}

#[test]
fn what_is_kept_of_a_busy_lock_is_little_and_enough() {
    let mut anchors = seen();
    for n in 0..100 {
        anchors.note(HERE, anchor(2_000 + n, 4 + n / 20));
    }
    assert_eq!(anchors.known.len(), 6, "one for each holder");
    // The word of the last hand-over comes behind replies that name its holder.
    assert_eq!(anchors.newest, 8);
    assert!(start(&mut anchors, push(2_080, 8, 2_100), 2_100).is_some());
    for n in 0..100 {
        anchors.note(HERE, anchor(3_000 + n, 9 + n));
    }
    assert_eq!(anchors.known.len(), KEPT);
}

proptest! {
    /// Whatever the clocks' rates within the assumption, and however long anything travels: the hold that begins
    /// early ends before the server's record does. All times in µs of the server.
    #[test]
    fn it_ends_before_the_servers_record(
        rate in 900_000_u64..=1_100_000,
        replies in proptest::collection::vec((0_u64..60_000_000, 0_u64..3_000_000, 0_u64..2_000_000), 1..12),
        hands in proptest::collection::vec(1_000_000_u64..20_000_000, 3),
        claim in 200_u64..=5_000,
        travels in 0_u64..6_000_000,
    ) {
        let ours = |theirs: u64| Moment::from_micros((theirs + 10_000_000) * rate / 1_000_000);
        // Hands it over at these times, to tokens 2, 3 and 4. The push is about the second.
        let changes: Vec<u64> = hands.iter().scan(0, |sum, hand| { *sum += hand; Some(*sum) }).collect();
        let holder = |at: u64| 1 + changes.iter().filter(|change| **change <= at).count() as u64;
        let (written, arrived) = (changes[1], changes[1] + travels);
        let mut anchors = Anchors::default();
        for (at, there, back) in replies {
            if at + back <= arrived {
                let sent = Moment::from_micros(ours(at).as_micros().saturating_sub(there));
                anchors.note(HERE, Anchor { sent, at, token: holder(at) });
            }
        }
        let claim = Duration::from_millis(claim);
        let stamp = Some(Stamp { process: HERE, at: written });
        let told = Told::Push { arrived: ours(arrived), stamp };
        let hold = HandedOver { token: 3, remaining: claim, told };
        let last = anchors.known.iter().rfind(|known| known.token < 3).copied();
        if let Some(early) = anchors.start(&hold, claim, ours(arrived), MARGIN) {
            // The server may cut a millisecond off.
            let record = ours(written + u64::try_from(claim.as_micros()).unwrap() - 1_000);
            let margin = MARGIN.safety.min(claim / 10);
            prop_assert!(early.deadline + margin <= record + Duration::from_micros(2));
            let last = last.unwrap();
            let since = Duration::from_micros(written - last.at) * 9 / 10;
            prop_assert_eq!(early.deadline, crate::lease::deadline(last.sent + since, claim, MARGIN));
        }
    }
}

#[test]
fn a_late_reply_about_an_earlier_holder_pushes_out_no_later_one() {
    let mut anchors = Anchors::default();
    for token in [9, 7, 9] {
        anchors.note(RunId(1), Anchor { sent: Moment::default(), at: token, token });
        assert_eq!(anchors.known.last().map(|known| known.token), Some(9));
    }
    assert_eq!(anchors.known.len(), 2);
}
