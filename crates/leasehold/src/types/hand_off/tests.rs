use proptest::prelude::*;

use super::*;
use crate::base::seed::seeded;

fn hand_off(name: &str) -> HandOff {
    let owner = OwnerId { client: uuid::Uuid::from_u128(7 << 64), count: 17 };
    let token = Token::new(name, 1_796_102_523_062_959, owner.holder()).unwrap();
    HandOff::new(Keys::new("", name).unwrap(), token, owner, Duration::from_millis(26_950))
}

#[test]
fn string_form_needs_no_quoting_and_round_trips() {
    for name in [
        "orders:42",
        "a+b",
        "a b\n$(rm)\"'",
        "ключ",
        "order:{42}",
        "{a}",
        "a{}",
        "{a}:queue",
        &"é".repeat(2048),
    ] {
        let original = hand_off(name);
        let text = original.to_string();
        assert!(
            text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~/:@%+".contains(&byte)),
            "{text}"
        );
        assert_eq!(text.parse::<HandOff>().unwrap(), original, "{text}");
        assert_eq!(format!("{text}+more").parse::<HandOff>().unwrap(), original, "extra fields are ignored");
    }
}

#[test]
fn parse_errors_give_the_cause_without_the_input() {
    let good = hand_off("s3cret").to_string();
    let [token, owner, _] = good.split('+').collect::<Vec<_>>()[..] else { panic!("{good}") };
    for (text, cause) in [
        (String::new(), "form"),
        (token.to_owned(), "form"),
        (good.replacen('@', "#", 1), "malformed token"),
        (good.replacen("s3cret", &"s3cret".repeat(700), 1), "at most 4096"),
        (format!("{token}+s3cret+1"), "owner"),
        (good.replacen(":17+", ":18+", 1), "another owner"),
        (format!("{token}+{owner}+-1"), "not a number"),
        (format!("{token}+{owner}+1e3"), "not a number"),
    ] {
        let error = text.parse::<HandOff>().unwrap_err();
        assert_eq!(error.kind(), crate::ErrorKind::Invalid);
        let message = error.to_string();
        assert!(message.contains(cause) && !message.contains("s3cret"), "{text}: {message}");
    }
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn every_hand_off_round_trips(
        name in ".{1,40}",
        sequence in 0..=Token::MAX_SEQUENCE,
        (client, count, millis) in any::<(u128, u64, u64)>(),
    ) {
        let owner = OwnerId { client: uuid::Uuid::from_u128(client), count };
        let token = Token::new(&*name, sequence, owner.holder()).unwrap();
        let original = HandOff::new(Keys::new("", &name).unwrap(), token, owner, Duration::from_millis(millis));
        prop_assert_eq!(original.to_string().parse::<HandOff>().unwrap(), original);
    }

    #[test]
    fn damaged_hand_off_is_refused_or_consistent(at: prop::sample::Index, removed in 0..3_usize, inserted in ".{0,3}") {
        let mut text = hand_off("orders:{42}").to_string();
        let at = at.index(text.len() - removed);
        text.replace_range(at..at + removed, &inserted);
        if let Ok(parsed) = text.parse::<HandOff>() {
            prop_assert_eq!(parsed.token().holder(), parsed.owner().holder());
            prop_assert_eq!(parsed.lock(), parsed.token().resource());
        }
    }
}
