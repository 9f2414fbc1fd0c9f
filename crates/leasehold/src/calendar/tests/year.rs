//! Compares a year of random schedules with a daemon that looks at the wall clock every quarter of an hour.

use std::time::{Duration, SystemTime};

use fastrand::Rng;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::{Offset, TimeZone};

use super::{at, schedule};
use crate::base::test_size;

const TICK: i64 = 900;
const ZONES: [&str; 9] = [
    "UTC",
    "Europe/Berlin",
    "America/New_York",
    "America/Santiago",
    "America/Havana",
    "America/Nuuk",
    "Africa/Casablanca",
    "Australia/Lord_Howe",
    "Pacific/Chatham",
];

/// A crontab line as lists of values, where `None` is `*`.
struct Line {
    minutes: Vec<i8>,
    hours: Option<Vec<i8>>,
    days: Option<Vec<i8>>,
    weekdays: Option<Vec<i8>>,
}

impl Line {
    /// Favors the hours and the days on which clocks change.
    fn random(rng: &mut Rng) -> Self {
        let mut some = |values: &[i8], percent| {
            let mut chosen: Vec<i8> = values.iter().copied().filter(|_| rng.bool()).collect();
            if chosen.is_empty() {
                chosen.push(values[rng.usize(..values.len())]);
            }
            (rng.u8(..100) < percent).then_some(chosen)
        };
        Self {
            minutes: some(&[0, 15, 30, 45], 85).unwrap_or_else(|| vec![0, 15, 30, 45]),
            hours: some(&[0, 1, 2, 3, 12, 23], 85),
            days: some(&[1, 7, 8, 27, 29, 30, 31], 25),
            weekdays: some(&[0, 1, 6], 40),
        }
    }

    fn expression(&self) -> String {
        let field = |values: Option<&Vec<i8>>| {
            values.map_or("*".to_owned(), |values| {
                values.iter().map(i8::to_string).collect::<Vec<_>>().join(",")
            })
        };
        let fields =
            [Some(&self.minutes), self.hours.as_ref(), self.days.as_ref(), None, self.weekdays.as_ref()];
        fields.map(field).join(" ")
    }

    fn matches(&self, wall: DateTime) -> bool {
        let has =
            |values: &Option<Vec<i8>>, value| values.as_ref().is_none_or(|values| values.contains(&value));
        if !has(&self.hours, wall.hour()) || !self.minutes.contains(&wall.minute()) {
            return false;
        }
        let day = has(&self.days, wall.day());
        let weekday = has(&self.weekdays, wall.weekday().to_sunday_zero_offset());
        if self.days.is_some() && self.weekdays.is_some() { day || weekday } else { day && weekday }
    }

    fn runs(&self, ticks: &[Tick]) -> Vec<SystemTime> {
        let hourly = self.hours.is_none();
        let runs = |tick: &&Tick| {
            (self.matches(tick.wall) && (!tick.seen_before || hourly || self.minutes.len() == 4))
                || (!hourly && tick.skipped.iter().any(|wall| self.matches(*wall)))
        };
        ticks.iter().filter(runs).map(|tick| tick.time).collect()
    }
}

struct Tick {
    time: SystemTime,
    wall: DateTime,
    seen_before: bool,
    skipped: Vec<DateTime>,
}

fn ticks(rules: &TimeZone, year: u16) -> Vec<Tick> {
    let start = Timestamp::try_from(at(&format!("{year}-01-01T00:00Z"))).unwrap().as_second();
    let stamp = |seconds| Timestamp::from_second(seconds).unwrap();
    let wall = |seconds| Offset::UTC.to_datetime(stamp(seconds));
    let local = |seconds| seconds + i64::from(rules.to_offset(stamp(seconds)).seconds());
    let mut highest = local(start) - TICK;
    let tick = |index| {
        let time = start + index * TICK;
        let now = local(time);
        let skipped = (1..(now - highest) / TICK).map(|step| wall(highest + step * TICK)).collect();
        let seen_before = now <= highest;
        highest = highest.max(now);
        Tick { time: stamp(time).try_into().unwrap(), wall: wall(now), seen_before, skipped }
    };
    (0..366 * 96).map(tick).collect()
}

#[test]
fn no_occurrence_of_a_year_is_lost_or_doubled() {
    let mut rng = Rng::with_seed(2);
    for zone in ZONES {
        // Zone files list the earlier changes one by one, and give a rule for the later ones.
        for year in [2024, rng.u16(2038..2100)] {
            let ticks = ticks(&schedule("@daily", zone).0.zone.rules, year);
            for _ in 0..test_size::choose(1, 4, 4) {
                check(&Line::random(&mut rng), zone, &ticks, &mut rng);
            }
        }
    }
}

fn check(line: &Line, zone: &str, ticks: &[Tick], rng: &mut Rng) {
    let schedule = schedule(&line.expression(), zone);
    let runs = line.runs(ticks);
    assert!(runs.len() > 2, "{schedule}");
    let check_at = |time: SystemTime| {
        let next = runs.partition_point(|run| *run <= time);
        if (1..runs.len()).contains(&next) {
            let found = (schedule.latest_at(time), schedule.next_after(time));
            let expected = (Some(runs[next - 1]), Some(runs[next]));
            assert_eq!(found, expected, "{schedule} at {}", Timestamp::try_from(time).unwrap());
        }
    };
    // A dense schedule is sampled between clock changes, to keep a debug build quick.
    runs.iter().copied().step_by(runs.len().div_ceil(400)).for_each(check_at);
    for (index, tick) in ticks.iter().enumerate() {
        if tick.seen_before || !tick.skipped.is_empty() {
            for near in &ticks[index - 6..index + 6] {
                check_at(near.time - Duration::from_micros(1));
                check_at(near.time);
                check_at(near.time + Duration::from_millis(rng.u64(..900_000)));
            }
        }
    }
}
