//! Answers that a server seldom gives.

use fred::bytes::Bytes;

use super::*;
use crate::backend::api::BackendErrorKind;

fn words(words: &[&str]) -> Value {
    Value::Array(words.iter().map(|word| Value::String((*word).into())).collect())
}

fn keys(kind: Kind) -> Keys {
    Keys::new("", "a").unwrap().of_kind(kind)
}

#[test]
fn a_text_is_a_text_in_whichever_form_it_comes() {
    for value in [Value::String("7".into()), Value::Bytes(Bytes::from_static(b"7")), Value::Integer(7)] {
        assert_eq!(&*text(value).unwrap(), "7");
    }
    assert_eq!(&*text(Value::Bytes(Bytes::from_static(b"a\xff"))).unwrap(), "a\u{fffd}");
    assert_eq!(text(Value::Null).unwrap_err().kind, BackendErrorKind::Protocol);
}

#[test]
fn who_asks_for_several_locks_or_for_a_change_may_come_too_late() {
    let void = all_taken(words(&["void", "1"]), &keys(Kind::Lock)).unwrap();
    assert!(matches!(void.body, AcquireAllReply::Void));
    let other = all_taken(words(&["kind", "1", "s", "2"]), &keys(Kind::Lock)).unwrap();
    let AcquireAllReply::Refused(2, other) = other.body else { panic!("{other:?}") };
    assert_eq!((other.kind, other.may_have_run), (BackendErrorKind::OtherKind, false));
    assert!(other.text.contains("a semaphore"), "{other}");
    let gone = changed(words(&["no", "1", "0", ""]), &keys(Kind::Semaphore)).unwrap();
    assert_eq!(gone.body, ChangeReply::Gone);
}

#[test]
fn a_look_changes_nothing_whatever_becomes_of_it() {
    assert!(!crate::backend::redis::node::backend::unchanged(BackendError::protocol("x")).may_have_run);
}

#[test]
fn every_vote_is_understood() {
    let (client, lease) = (uuid::Uuid::nil(), Duration::from_secs(30));
    let (born, who) = ("born".into(), "p1@host/".into());
    let asked =
        Vote { keys: keys(Kind::Lock), born, owner: OwnerId { client, count: 1 }, lease, who, least: 0 };
    let vote = |told: &[&str]| voted(words(told), &asked).map(|reply| reply.body);
    let span = Duration::from_millis(250);
    let yes = vote(&["yes", "9", "7", "250", "4"]);
    let Ok(VoteReply::Yes { token: 7, remaining, age }) = yes else { panic!("{yes:?}") };
    assert_eq!((remaining, age), (span, Duration::from_micros(5)));
    let short = voted(Value::String("t7 s9 l30000 b4".into()), &asked).unwrap();
    let VoteReply::Yes { token: 7, remaining, age } = short.body else { panic!("{short:?}") };
    assert_eq!((short.at, remaining, age), (ServerTime(9), lease, Duration::from_micros(5)));
    assert_eq!(
        voted(Value::String("t7 s9 l30000".into()), &asked).unwrap_err().kind,
        BackendErrorKind::Protocol
    );
    let busy = vote(&["busy", "1", "250", "several", "", "", ""]);
    let Ok(VoteReply::Busy(seen)) = busy else { panic!("{busy:?}") };
    assert!(
        matches!((seen.remaining, seen.holder), (Remaining::For(left), Some(Holder::Several)) if left == span)
    );
    assert!(matches!(vote(&["void", "1"]), Ok(VoteReply::Void)));
    assert_eq!(vote(&["kind", "1", "s"]).unwrap_err().kind, BackendErrorKind::OtherKind);
}

#[test]
fn a_fact_is_found_whatever_stands_beside_it() {
    let word = |text| Facts::word(text, b's');
    assert_eq!(word("t7 s9 l30000"), Some(9));
    assert_eq!(word("s0"), Some(0));
    assert_eq!(word("s18446744073709551615 t1"), Some(u64::MAX));
    assert_eq!(word("s sx s-1 s+1 s1x  s8"), Some(8), "the first that is a number");
    for none in ["", " ", "s", "s18446744073709551616", "ts9", "t9", "s9é", "és9"] {
        assert_eq!(word(none), None, "{none:?}");
    }
}

/// Which hold an answer is about is told by its place alone.
#[test]
fn a_batch_with_an_answer_too_few_or_too_many_renews_nothing() {
    let (owner, lease) = (OwnerId { client: uuid::Uuid::nil(), count: 1 }, Duration::from_secs(30));
    let batch = [(); 2].map(|()| Renew { keys: keys(Kind::Lock), owner, lease, watch: false });
    for count in 1..=3 {
        let facts = vec!["t7"; count];
        for value in [words(&facts), Value::String(facts.join("\n").into())] {
            assert_eq!(renewed(value, &batch, "").is_ok(), count == 2, "{count}");
        }
    }
}
