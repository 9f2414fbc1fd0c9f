use std::panic::{RefUnwindSafe, UnwindSafe};
use std::time::{Duration, UNIX_EPOCH};

use super::{Schedule, at, list, refusal, schedule, utc};

/// 2027 begins on a Friday.
fn days(expression: &str, count: usize) -> String {
    list(&utc(expression), "2026-12-31T23:59:59Z", count, "%m-%d")
}

#[test]
fn five_fields_select_either_day_unless_one_starts_with_a_star() {
    assert_eq!(days("0 0 13 * FRI", 4), "01-01, 01-08, 01-13, 01-15");
    assert_eq!(days("0 0 1-31/2 * FRI", 5), "01-01, 01-03, 01-05, 01-07, 01-08");
    assert_eq!(days("0 0 */2 * FRI", 4), "01-01, 01-15, 01-29, 02-05");
    assert_eq!(days("0 0 1 * */2", 2), "04-01, 05-01");
    assert_eq!(days("0 0 30 2 MON", 1), "02-01");
}

#[test]
fn six_fields_require_both_days() {
    assert_eq!(days("0 0 0 13 * FRI", 2), "08-13, 10-13");
    assert_eq!(days("0 0 0 1-7 * MON", 2), "01-04, 02-01");
}

#[test]
fn a_weekday_step_starts_on_sunday_in_cron_and_on_monday_in_spring() {
    assert_eq!(utc("0 0 * * */2"), utc("0 0 * * SUN,TUE,THU,SAT"));
    assert_eq!(Schedule::from_record("0 0 0 * * */2", "UTC").unwrap(), utc("0 0 * * MON,WED,FRI,SUN"));
    assert_eq!(utc("0 0 0 * * MON/2"), utc("0 0 * * MON,WED,FRI,SUN"));
}

#[test]
fn last_nearest_and_nth_days_are_found() {
    assert_eq!(days("0 0 L * *", 3), "01-31, 02-28, 03-31");
    assert_eq!(days("0 0 0 L-3 * ?", 2), "01-28, 02-25");
    assert_eq!(days("0 0 1,l-1,L * *", 4), "01-01, 01-30, 01-31, 02-01");
    assert_eq!(days("0 0 LW * *", 3), "01-29, 02-26, 03-31");
    assert_eq!(days("0 0 1W 5,8 *", 2), "05-03, 08-02");
    assert_eq!(days("0 0 31W * *", 2), "01-29, 03-31");
    assert_eq!(days("0 0 ? * FRI#2", 2), "01-08, 02-12");
    assert_eq!(days("0 0 * * 7#5", 2), "01-31, 05-30");
    assert_eq!(days("0 0 0 ? * THUL", 2), "01-28, 02-25");
}

#[test]
fn rare_days_are_found_in_both_directions() {
    let years = |expression| list(&schedule(expression, "Europe/Berlin"), "2090-01-01T00:00Z", 3, "%Y");
    assert_eq!(years("0 0 29 2 *"), "2092, 2096, 2104");
    assert_eq!(years("0 0 0 29 2 MON"), "2112, 2140, 2168");
}

#[test]
fn seconds_are_selected_and_fractions_are_rounded_down() {
    let schedule = utc("10/20 * * * * *");
    assert_eq!(list(&schedule, "2027-01-01T00:00:10.5Z", 3, "%M:%S"), "00:30, 00:50, 01:10");
    assert_eq!(schedule.next_after(at("2027-01-01T00:00:09.999Z")), Some(at("2027-01-01T00:00:10Z")));
    assert_eq!(schedule.latest_at(at("2027-01-01T00:00:29.999Z")), Some(at("2027-01-01T00:00:10Z")));
}

#[test]
fn occurrences_range_from_1970_to_9998() {
    for zone in ["UTC", "Pacific/Kiritimati", "America/New_York"] {
        let schedule = schedule("* * * * * *", zone);
        for before in [Duration::from_micros(1), Duration::from_secs(1 << 33)] {
            assert_eq!(schedule.latest_at(UNIX_EPOCH - before), None);
            assert_eq!(schedule.next_after(UNIX_EPOCH - before), Some(UNIX_EPOCH));
        }
        let far =
            [1 << 39, i64::MAX.unsigned_abs()].map(|far| UNIX_EPOCH.checked_add(Duration::from_secs(far)));
        for far in far.into_iter().flatten() {
            assert_eq!(schedule.next_after(far), None);
            assert_eq!(schedule.latest_at(far), Some(at("9998-12-31T23:59:59Z")));
        }
    }
    assert_eq!(schedule("0 0 29 2 *", "Europe/London").latest_at(at("1971-06-01T00:00Z")), None);
}

#[test]
fn the_text_is_kept_without_its_padding() {
    let schedule = schedule("\u{feff} \"TZ=Europe/Berlin 0\t02  * *\u{a0}mon\"\r\n", " 'europe/BERLIN'\r");
    assert_eq!(schedule.to_string(), "0 02 * * mon in Europe/Berlin");
    assert_eq!(format!("{schedule:?}"), "Schedule(0 02 * * mon in Europe/Berlin)");
}

#[test]
fn a_refusal_names_the_cause() {
    for (expression, cause) in [
        (" ", "it is empty"),
        ("0", "in quotes"),
        ("0 2 * *", "it has 4 fields"),
        ("0 0 2 * * ? 2027", "a year is not supported"),
        ("0 2 * * ? *", "have no year"),
        ("0 2 * * * /usr/bin/report", "keep only its first five fields"),
        ("0 2 * * * root report --all", "keep only its first five fields"),
        ("@daily report", "nothing may follow @daily"),
        ("@reboot", "not a time"),
        ("@every 5m", "write a step"),
        ("@nightly", "@midnight"),
        ("60 * * * *", "in the minute field \"60\", \"60\" is not a number from 0 to 59"),
        ("0 24 * * *", "from 0 to 23"),
        ("0 0 0 * *", "from 1 to 31"),
        ("0 0 * MON *", "a name such as JAN"),
        ("0 0 * * 8", "from 0 to 7"),
        ("0 0 * * +1", "from 0 to 7"),
        ("99999999999999999999 * * * *", "from 0 to 59"),
        ("1,,2 * * * *", "a value is missing"),
        ("*/0 * * * *", "the step must be from 1 to 60"),
        ("*/90 * * * *", "the step must be from 1 to 60"),
        ("0 22-2 * * *", "22-23,0-2"),
        ("0 0 * * FRI-MON", "5-7,0-1"),
        ("0 0 * * 1/2", "1-6/2 without Sunday"),
        ("0 0 0 * * SUN-SUN", "ambiguous"),
        ("0 0 * * L", "5L"),
        ("0 0 * * 1#6", "1 to 5"),
        ("0 0 L-31 * *", "1 to 30"),
        ("0 0 * * 1\u{2013}5", "U+2013"),
        ("0 0 * * \u{1b}[2J", "U+001B"),
        ("0 0 30 2 *", "never occurs"),
        ("0 0 31 4,6 *", "never occurs"),
        ("0 0 0 20 * MON#1", "never occurs"),
        ("CRON_TZ=Mars/Olympus 0 2 * * *", "unknown time zone \"Mars/Olympus\""),
        ("CRON_TZ=Asia/Tokyo 0 2 * * *", "Asia/Tokyo, but the schedule's zone is UTC"),
    ] {
        let message = refusal(Schedule::new(expression, "UTC"));
        assert!(message.contains(cause), "{expression}: {message}");
    }
}

#[test]
fn an_expression_has_at_most_256_bytes() {
    let of_length = |length| format!("{:0>length$}", "5 * * * *");
    assert_eq!(utc(&of_length(256)), utc("5 * * * *"));
    assert!(refusal(Schedule::new(&of_length(257), "UTC")).contains("257 bytes, and the limit is 256"));
}

#[test]
fn arbitrary_fields_are_refused_or_occur() {
    let pieces: Vec<_> = "* * ? / - , # L W 0 1 5 7 31 60 SUN feb é \0 \" @ TZ=".split(' ').collect();
    let mut rng = fastrand::Rng::with_seed(1);
    let mut accepted = 0;
    for _ in 0..5000 {
        let mut fields = vec!["*".to_owned(); rng.usize(5..=6)];
        let index = rng.usize(..fields.len());
        fields[index] = (0..rng.usize(1..=4)).map(|_| pieces[rng.usize(..pieces.len())]).collect();
        match Schedule::new(&fields.join(" "), "UTC") {
            Ok(schedule) => {
                list(&schedule, "2027-01-01T00:00Z", 1, "");
                accepted += 1;
            }
            // Every refusal comes from the translation, which names the field, rather than from croner.
            refused => assert!(!refusal(refused).contains("Component"), "{fields:?}"),
        }
    }
    assert!(accepted > 300, "{accepted}");
}

#[test]
fn a_schedule_has_the_auto_traits_of_a_slot() {
    fn check<T: Send + Sync + Unpin + UnwindSafe + RefUnwindSafe>() {}
    check::<Schedule>();
}
