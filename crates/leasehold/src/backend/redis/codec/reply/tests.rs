//! Replies that are hard to provoke from a real server.

use fred::bytes::Bytes;
use proptest::prelude::*;

use super::*;
use crate::backend::api::{Mode, Share};
use crate::base::seed::seeded;
use crate::types::Holder;

const OWNER: OwnerId = OwnerId { client: uuid::Uuid::nil(), count: 1 };
const LEASE: Duration = Duration::from_secs(30);

fn array(fields: &[&str]) -> Value {
    Value::Array(fields.iter().map(|field| Value::String((*field).into())).collect())
}

fn keys(kind: Kind) -> Keys {
    Keys::new("", "a").unwrap().of_kind(kind)
}

#[test]
fn any_scalar_converts_to_a_string() {
    for value in [Value::String("7".into()), Value::Bytes(Bytes::from_static(b"7")), Value::Integer(7)] {
        assert_eq!(&*string(value).unwrap(), "7");
    }
    assert_eq!(&*string(Value::Bytes(Bytes::from_static(b"a\xff"))).unwrap(), "a\u{fffd}");
    assert_eq!(string(Value::Null).unwrap_err().kind, BackendErrorKind::Protocol);
}

#[test]
fn decodes_refusals_of_acquire_all_and_change() {
    let lock = keys(Kind::Lock);
    let request = AcquireAll { locks: vec![(&lock, OWNER); 3], lease: LEASE, holder_info: "p1@host/" };
    let decode = |fields: &[&str]| acquire_all(array(fields), &request).map(|reply| reply.body);
    assert!(matches!(decode(&["void", "1"]), Ok(AcquireAllReply::OwnerEnded)));
    assert!(decode(&["held", "1", "7", "250"]).is_err(), "two holds are missing");
    let refused = decode(&["kind", "1", "s", "2"]);
    let Ok(AcquireAllReply::Refused(2, error)) = refused else { panic!("{refused:?}") };
    assert_eq!((error.kind, error.may_have_run), (BackendErrorKind::OtherKind, false));
    assert!(error.message.contains("a semaphore"), "{error}");
    let reply = change(array(&["no", "1", "0", ""]), &keys(Kind::Semaphore)).unwrap();
    assert_eq!(reply.body, ChangeReply::NotHeld);
}

#[test]
fn decodes_every_vote() {
    let request = Vote {
        keys: keys(Kind::Lock),
        start_key: "born".into(),
        owner: OWNER,
        lease: LEASE,
        holder_info: "p1@host/".into(),
        min_token: 0,
    };
    let decode = |fields: &[&str]| vote(array(fields), &request).map(|reply| reply.body);
    let ttl = Duration::from_millis(250);
    let yes = decode(&["yes", "9", "7", "250", "4"]);
    let Ok(VoteReply::Yes { token: 7, remaining, age }) = yes else { panic!("{yes:?}") };
    assert_eq!((remaining, age), (ttl, Duration::from_micros(5)));

    let fast = vote("t7 s9 l30000 b4".into(), &request).unwrap();
    let VoteReply::Yes { token: 7, remaining, age } = fast.body else { panic!("{fast:?}") };
    assert_eq!((fast.at, remaining, age), (ServerTime(9), LEASE, Duration::from_micros(5)));
    assert_eq!(vote("t7 s9 l30000".into(), &request).unwrap_err().kind, BackendErrorKind::Protocol);

    let busy = decode(&["busy", "1", "250", "several", "", "", ""]);
    let Ok(VoteReply::Busy(contention)) = busy else { panic!("{busy:?}") };
    assert_eq!((contention.remaining, contention.holder), (Remaining::For(ttl), Some(Holder::Several)));
    assert!(matches!(decode(&["void", "1"]), Ok(VoteReply::OwnerEnded)));
    assert_eq!(decode(&["kind", "1", "s"]).unwrap_err().kind, BackendErrorKind::OtherKind);
}

#[test]
fn metadata_items_are_found_among_malformed_ones() {
    let since = |metadata| metadata_item(metadata, 's');
    assert_eq!(since("t7 s9 l30000"), Some(9));
    assert_eq!(since("s0"), Some(0));
    assert_eq!(since("s18446744073709551615 t1"), Some(u64::MAX));
    assert_eq!(since("s sx s-1 s+1 s1x  s8"), Some(8), "the first valid number counts");
    for metadata in ["", " ", "s", "s18446744073709551616", "ts9", "t9", "s9é", "és9"] {
        assert_eq!(since(metadata), None, "{metadata:?}");
    }
}

#[test]
fn renewal_with_the_wrong_number_of_results_fails() {
    let holds = [(); 2].map(|()| Renew {
        keys: keys(Kind::Lock),
        owner: OWNER,
        lease: LEASE,
        records_lease: false,
        track: false,
    });
    for count in 1..=3 {
        let metadata = vec!["t7"; count];
        for value in [array(&metadata), metadata.join("\n").into()] {
            assert_eq!(renew(value, &holds, BackendError::unexpected_reply).is_ok(), count == 2, "{count}");
        }
    }
}

fn attempt(keys: &Keys) -> Acquire<'_> {
    Acquire {
        keys,
        share: Share::LOCK,
        owner: OWNER,
        lease: LEASE,
        claim_lease: LEASE,
        mode: Mode::Try,
        max_recheck_delay: LEASE,
        last_contact: crate::backend::api::LastContact::None,
        is_unsubscribed: false,
        max_waiters: 0,
        holder_info: "p1@host/",
    }
}

/// Generates the tags and numbers that scripts send, mixed with values that they never send.
fn field() -> impl Strategy<Value = Value> {
    let tag = "void|held|busy|full|queued|kind|yes|no|not|released|ours|resting|several|absent|err|[0-9]{1,20}|.{0,4}";
    prop_oneof![
        4 => (-2..3_i64).prop_map(Value::Integer),
        4 => tag.prop_map(Value::from),
        1 => any::<i64>().prop_map(Value::Integer),
        1 => prop::collection::vec(any::<u8>(), 0..4).prop_map(|bytes| Value::Bytes(bytes.into())),
        1 => Just(Value::Null),
    ]
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn hold_is_decoded_only_from_a_complete_reply(
        (at, token, ttl) in (0..i64::MAX, 0..i64::MAX, 0..i64::MAX),
        extra in prop::collection::vec(field(), 0..3),
    ) {
        let lock = keys(Kind::Lock);
        let fields = [vec!["held".into(), at.into(), token.into(), ttl.into(), 0.into()], extra].concat();
        for length in 0..=fields.len() {
            match acquire(Value::Array(fields[..length].to_vec()), &attempt(&lock)) {
                Ok(Reply { body: AcquireReply::Held { token: decoded, remaining, .. }, .. }) if length >= 5 => {
                    prop_assert_eq!(decoded, token.unsigned_abs());
                    prop_assert_eq!(remaining, Duration::from_millis(ttl.unsigned_abs()));
                }
                Err(error) if length < 5 => prop_assert_eq!(error.kind, BackendErrorKind::Protocol),
                other => panic!("{length} fields: {other:?}"),
            }
        }
    }

    #[test]
    fn any_reply_is_decoded_or_refused(
        value in prop_oneof![1 => field(), 9 => prop::collection::vec(field(), 0..14).prop_map(Value::Array)],
        kind in prop_oneof![Just(Kind::Lock), Just(Kind::Semaphore)],
    ) {
        let keys = keys(kind);
        let all = AcquireAll { locks: vec![(&keys, OWNER); 2], lease: LEASE, holder_info: "p1@host/" };
        let renewal = [Renew::without_extension(&keys, OWNER)];
        let errors = [
            acquire(value.clone(), &attempt(&keys)).err(),
            acquire_all(value.clone(), &all).err(),
            ownership(value.clone()).err(),
            renew(value.clone(), &renewal, BackendError::unexpected_reply).err(),
            release(value.clone(), &keys).err(),
            batch(value.clone(), 2).err(),
            change(value.clone(), &keys).err(),
            inspect(value.clone()).err(),
            inspect_shared(value, &keys).err(),
        ];
        for error in errors.into_iter().flatten() {
            let expected = [BackendErrorKind::Protocol, BackendErrorKind::Foreign, BackendErrorKind::OtherKind];
            prop_assert!(expected.contains(&error.kind), "{error:?}");
        }
    }
}
