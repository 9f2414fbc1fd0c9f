//! What an acquisition remembers about its requests and earlier owners.

use super::*;
use crate::base::clock::Moment;
use crate::engine::events::acquire_reply::foreign_data_error;
use crate::types::{Busy, Holder, Remaining};

fn accept(acquisition: &mut Acquisition<'_>) -> Arc<Record> {
    let Stage::Won(Win::Acquired { sent, token, remaining }) = acquisition.stage().unwrap() else {
        panic!("not acquired")
    };
    let Ok(Accepted::Held(record)) = acquisition.accept(sent, token, remaining) else {
        panic!("not accepted")
    };
    record
}

/// The script may have run as soon as the request was sent.
#[tokio::test]
async fn lease_counts_from_the_request() {
    let (harness, spec) = (Harness::new(), spec("a", LEASE));
    let mut acquisition = Acquisition::new(harness.context(), &spec).unwrap();
    let sent = Moment::from_micros(clock::now().as_micros() - 5_000_000);
    let Ok(Accepted::Held(record)) = acquisition.accept(sent, 7, LEASE) else { panic!("not accepted") };
    assert!(record.deadline() < sent + LEASE);
}

#[tokio::test]
async fn resent_request_is_not_a_reentry() {
    let (harness, spec) = (Harness::new(), spec("a", LEASE));
    let context = harness.context();
    let mut acquisition = Acquisition::new(context, &spec).unwrap();
    acquisition.become_waiter();
    for result in [Err(unavailable()), Ok(acquired(LEASE))] {
        acquisition.resume_waiting();
        AcquireCall::begin(context, acquisition.owner, Purpose::Wait).unwrap().finish(context, result);
    }
    assert!(accept(&mut acquisition).remove_guard(), "the hold has exactly one guard");
}

/// An owner never has two requests in flight, but a second successful reply would be harmless too.
#[tokio::test]
async fn duplicate_reply_does_not_release_the_hold() {
    let (harness, spec) = (Harness::new(), spec("a", LEASE));
    let context = harness.context();
    let mut acquisition = Acquisition::new(context, &spec).unwrap();
    acquisition.become_waiter();
    let call = AcquireCall::begin(context, acquisition.owner, Purpose::Wait).unwrap();
    assert!(
        AcquireCall::begin(context, acquisition.owner, Purpose::Recheck).is_none(),
        "one request at a time"
    );
    call.finish(context, Ok(acquired(LEASE)));
    let record = accept(&mut acquisition);
    call.finish(context, Ok(acquired(LEASE)));
    assert_eq!(hold_state(context, &record), HoldState::Safe);
    harness.expect_no_request().await;
}

#[tokio::test]
async fn closed_error_covers_earlier_owners() {
    for sent in [false, true] {
        let (harness, spec) = (Harness::new(), spec("a", LEASE));
        let context = harness.context();
        let mut acquisition = Acquisition::new(context, &spec).unwrap();
        if sent {
            AcquireCall::begin(context, acquisition.owner, Purpose::Try).unwrap();
        }
        context.table().closing = true;
        assert_eq!(acquisition.restart().unwrap_err().may_have_changed_server(), sent);
    }
}

/// If the caller times out before the next reply, it gets `Busy` instead of an error.
#[tokio::test]
async fn restart_keeps_the_last_known_holder() {
    let (harness, spec) = (Harness::new(), spec("a", LEASE));
    let context = harness.context();
    let mut acquisition = Acquisition::new(context, &spec).unwrap();
    let call = AcquireCall::begin(context, acquisition.owner, Purpose::Try).unwrap();
    call.finish(context, Ok(reply(AcquireReply::Busy(held_by_other(LEASE)))));
    acquisition.restart().unwrap();
    assert!(acquisition.busy().is_some());
}

#[test]
fn foreign_data_is_an_error_unless_it_is_an_expiring_hash_or_string() {
    let foreign = |kind: &str| Some(Holder::Foreign { kind: kind.to_owned() });
    let expiring = Remaining::For(Duration::from_secs(1));
    for (holder, remaining, is_error) in [
        (foreign("list"), expiring, true),
        (foreign("string"), expiring, false),
        (foreign("string"), Remaining::NoExpiry, true),
        (foreign("hash"), expiring, false),
        (foreign("hash"), Remaining::NoExpiry, true),
        (None, Remaining::NoExpiry, false),
    ] {
        let contention = Busy::new(remaining, holder);
        assert_eq!(foreign_data_error(&contention).is_some(), is_error, "{contention:?}");
    }
}

#[tokio::test]
async fn multi_lock_keeps_nothing_after_an_invalid_token() {
    let (harness, specs) = (Harness::new(), [spec("a", LEASE), spec("b", LEASE)]);
    let respond = |request| {
        let Request::AcquireAll(responder) = request else { panic!("{request:?}") };
        responder.send(reply(AcquireAllReply::Held(vec![(7, LEASE), (u64::MAX, LEASE)])));
    };
    assert!(harness.serve(try_acquire_all(harness.context(), &specs), respond).await.1.is_err());
    harness.expect_no_holds().await;
}
