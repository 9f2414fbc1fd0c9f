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
    fn lower_case_units_mean_what_they_mean_to_humantime(
        text in r"([0-9]{1,6}(\.[0-9]{1,3})? ?(ns|us|µs|ms|s|sec|m|min|h|d|w|months|y) ?){1,3}",
    ) {
        prop_assert_eq!(parse(&text).ok(), humantime::parse_duration(&text).ok());
    }

    #[test]
    fn letter_case_never_changes_the_value(text in r"(PT?)?([0-9]{1,20}[., é]?[0-9]?[smhdSMHDT]{1,2}){0,3}") {
        if let Ok(duration) = parse(&text) {
            prop_assert_eq!(parse(&text.to_lowercase()), Ok(duration));
        }
    }
}
