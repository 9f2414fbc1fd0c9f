use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

#[test]
fn reads_each_unit_as_itself() {
    for (text, millis) in [
        ("30S", 30_000),
        ("500MS", 500),
        ("1H", 3_600_000),
        ("5 MIN", 300_000),
        ("1h 30m", 5_400_000),
        (".5s", 500),
        (" 0.5\r", 500),
        ("1month", 2_630_016_000),
        ("pt0,5s", 500),
        ("PT5M", 300_000),
        ("P1W", 604_800_000),
    ] {
        assert_eq!(parse(text), Ok(Duration::from_millis(millis)), "{text}");
    }
}

#[test]
fn every_spelling_of_a_unit_has_its_length() {
    for (units, nanos) in [
        ("ns nsec nanos", 1),
        ("us µs usec", 1_000),
        ("ms msec millis", 1_000_000),
        ("s sec secs second seconds", 1_000_000_000),
        ("m min mins minute minutes", 60_000_000_000),
        ("h hr hrs hour hours", 3_600_000_000_000),
        ("d day days", 86_400_000_000_000),
        ("w wk wks week weeks", 604_800_000_000_000),
        ("month months", 2_630_016_000_000_000),
        ("y yr yrs year years", 31_557_600_000_000_000),
    ] {
        for unit in units.split(' ') {
            assert_eq!(parse(&format!("1{unit}")), Ok(Duration::from_nanos(nanos)), "{unit}");
        }
    }
}

#[test]
fn a_number_is_exact_or_refused() {
    assert_eq!(parse("1.05d"), Ok(Duration::from_mins(1_512)));
    assert_eq!(parse("18446744073709551615.999999999s"), Ok(Duration::MAX));
    for text in ["1.5ns", "18446744073709551616s", "99999999999999999999999999999y"] {
        assert_eq!(parse(text), Err(OUT_OF_RANGE), "{text}");
    }
    for text in ["1.s", "1.2.3s"] {
        assert_eq!(parse(text), Err(MALFORMED), "{text}");
    }
}

#[test]
fn refuses_ambiguous_and_malformed_input() {
    for text in ["5M", "5 M", "1H30M"] {
        assert_eq!(parse(text), Err(AMBIGUOUS), "{text}");
    }
    let overflow = "18446744073709551615s 500ms 500ms";
    for text in ["", "-1", "nan", "inf", "s", ".s", "1 5s", "1,5s", "1h30", "P", "PT", "P5M", "P1H", overflow]
    {
        assert!(parse(text).is_err(), "{text}");
    }
}

#[test]
fn a_hold_time_that_is_probably_in_milliseconds_needs_a_unit() {
    for text in ["1000", "60000", " 30000.0\r", "6e4", "90000", "3600000"] {
        assert_eq!(parse_hold_time(text), Err(PROBABLY_MILLISECONDS), "{text}");
    }
    for text in ["0", "600", "1800", "1000.5", "18000", "72000", "86400", "60000s", "60000ms", "PT1000S"] {
        assert_eq!(parse_hold_time(text), Ok(parse(text).unwrap()), "{text}");
    }
}

/// `LEASEHOLD_TEST_SEED=n` generates different cases.
fn seeded() -> ProptestConfig {
    let seed = std::env::var("LEASEHOLD_TEST_SEED").ok().and_then(|text| text.parse().ok()).unwrap_or(1);
    ProptestConfig { rng_seed: RngSeed::Fixed(seed), failure_persistence: None, ..ProptestConfig::default() }
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn every_notation_gives_the_same_duration(d in 0_u64..999, h in 0_u64..99, m in 0_u64..99, s in 0_u64..99) {
        let seconds = ((d * 24 + h) * 60 + m) * 60 + s;
        for text in [
            format!("{seconds}"),
            format!("{d}d{h}h{m}m{s}s"),
            format!(" {d} D {h} Hours {m} MIN {s}S\r\n"),
            format!("P{d}DT{h}H{m}M{s}S"),
        ] {
            prop_assert_eq!(parse(&text), Ok(Duration::from_secs(seconds)), "{}", text);
        }
    }

    #[test]
    fn letter_case_never_changes_the_value(text in r"(PT?)?([0-9]{1,20}[., é]?[0-9]?[smhdSMHDT]{1,2}){0,3}") {
        if let Ok(duration) = parse(&text) {
            prop_assert_eq!(parse(&text.to_lowercase()), Ok(duration));
        }
    }
}
