//! The local times that an expression selects, in a form that does not depend on its spelling.
//!
//! A local time is a count of seconds since 1970-01-01 00:00 on the wall clock.

use std::ops::Range;

use croner::parser::CronParser;
use croner::{CronComponent, CronPattern, Weekday};
use jiff::Timestamp;
use jiff::tz::Offset;

use super::field::{Dialect, Field, Translated};

const DAY: i64 = 86_400;

/// The 12 months of a common year, then February of a leap year, each as its number and its length.
const MONTH_SHAPES: [(u32, usize); 13] = [
    (1, 31),
    (2, 28),
    (3, 31),
    (4, 30),
    (5, 31),
    (6, 30),
    (7, 31),
    (8, 31),
    (9, 30),
    (10, 31),
    (11, 30),
    (12, 31),
    (2, 29),
];
const LEAP_FEBRUARY: usize = 12;

/// A year, a month and its length, for each length from 28 to 31 days.
const SAMPLE_MONTHS: [(i32, u32, u32); 4] = [(2001, 2, 28), (2004, 2, 29), (2001, 4, 30), (2001, 1, 31)];

const WEEK: [Weekday; 7] = [
    Weekday::Sunday,
    Weekday::Monday,
    Weekday::Tuesday,
    Weekday::Wednesday,
    Weekday::Thursday,
    Weekday::Friday,
    Weekday::Saturday,
];

/// In each set, bit `n` stands for the value `n`.
#[derive(Clone)]
pub(super) struct Pattern {
    seconds: u64,
    minutes: u64,
    hours: u64,
    /// The selected days, by [`MONTH_SHAPES`] and by the weekday of the 1st. These two determine every day rule, and
    /// every combination occurs within 40 years.
    days: [[u32; 7]; 13],
}

#[derive(Clone, Copy)]
pub(super) enum Direction {
    Forward,
    Backward,
}

impl Pattern {
    /// Takes the six fields, beginning with the second.
    pub(super) fn new(fields: [&str; 6], dialect: Dialect) -> Result<Self, String> {
        let [second, minute, hour, day, month, weekday] = fields;
        let list = |field: &Field, text| field.translate(text, dialect).map(|field| field.items.join(","));
        let time = [list(&Field::SECOND, second)?, list(&Field::MINUTE, minute)?, list(&Field::HOUR, hour)?];
        let Translated { items: dates, before_last } = Field::DAY.translate(day, dialect)?;
        let months = list(&Field::MONTH, month)?;
        let weekdays = list(&Field::WEEKDAY, weekday)?;

        // The day fields are matched separately, because croner combines them as neither dialect does.
        let main = parse(&format!("{} * {months} {weekdays}", time.join(" ")))?;
        let dates =
            (!dates.is_empty()).then(|| parse(&format!("0 0 {} * *", dates.join(",")))).transpose()?;
        let both =
            dialect == Dialect::Spring || day.starts_with(['*', '?']) || weekday.starts_with(['*', '?']);

        let by_length = SAMPLE_MONTHS.map(|(year, month, length)| {
            let mut sets = [0; 7];
            for (first, set) in sets.iter_mut().enumerate() {
                for (day, weekday) in (1..=length).zip(WEEK.into_iter().cycle().skip(first)) {
                    let selects = |by: &CronPattern| by.day_match(year, month, day, weekday) == Ok(true);
                    let by_date =
                        dates.as_ref().is_some_and(selects) || before_last.contains(&(length - day));
                    let selected = if both { by_date && selects(&main) } else { by_date || selects(&main) };
                    *set |= u32::from(selected) << day;
                }
            }
            sets
        });
        let days = MONTH_SHAPES.map(|(month, length)| {
            if main.month_match(month) == Ok(true) { by_length[length - 28] } else { [0; 7] }
        });
        Ok(Self {
            seconds: bits(&main.seconds),
            minutes: bits(&main.minutes),
            hours: bits(&main.hours),
            days,
        })
    }

    /// Returns the days of the week that are selected in any January, from 0 for Sunday.
    pub(super) fn weekdays(&self) -> Vec<usize> {
        let selects = |weekday| {
            (0..7).any(|first| {
                (1..=31).any(|day| (first + day - 1) % 7 == weekday && self.days[0][first] >> day & 1 == 1)
            })
        };
        (0..7).filter(|weekday| selects(*weekday)).collect()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.days.as_flattened().iter().all(|set| *set == 0)
    }

    /// Returns `true` if a local time that a clock change skips occurs at the change instead.
    pub(super) fn makes_up_skipped_times(&self) -> bool {
        !self.is_hourly()
    }

    /// Returns `true` if a local time that a clock change repeats occurs twice.
    ///
    /// cron decides this by a `*` in the minute or the hour. Two spellings must agree, so this looks at the values,
    /// and takes two times in an hour, such as `0,30 2`, for fixed times.
    pub(super) fn repeats(&self) -> bool {
        let every = |step| (0..60).step_by(step).fold(0, |set, minute| set | 1 << minute);
        self.is_hourly() || (1..30).any(|step| self.minutes == every(step))
    }

    fn is_hourly(&self) -> bool {
        self.hours.count_ones() == 24
    }

    /// Adds the canonical form. Stored fingerprints depend on these bytes.
    pub(super) fn hash_into(&self, hash: &mut sha1_smol::Sha1) {
        for set in [self.seconds, self.minutes, self.hours] {
            hash.update(&set.to_be_bytes());
        }
        for set in self.days.as_flattened() {
            hash.update(&set.to_be_bytes());
        }
    }

    /// Returns the first or the last selected local time in `range`.
    pub(super) fn find(&self, range: Range<i64>, direction: Direction) -> Option<i64> {
        let mut time = match direction {
            Direction::Forward => range.start,
            Direction::Backward => range.end - 1,
        };
        while range.contains(&time) {
            let Some(unselected) = self.unselected_around(time)? else { return Some(time) };
            time = match direction {
                Direction::Forward => unselected.end,
                Direction::Backward => unselected.start - 1,
            };
        }
        None
    }

    /// Returns the largest unit of the calendar around `time` that can be passed over, or `Some(None)` if `time` is
    /// selected.
    #[expect(clippy::option_option, reason = "the outer `None` is a time outside the calendar")]
    fn unselected_around(&self, time: i64) -> Option<Option<Range<i64>>> {
        let local = Offset::UTC.to_datetime(Timestamp::from_second(time).ok()?);
        let unit = |length: i64| {
            let start = time - time.rem_euclid(length);
            start..start + length
        };
        let length = local.days_in_month();
        let shape = if length == 29 { LEAP_FEBRUARY } else { usize::try_from(local.month() - 1).ok()? };
        let first = usize::try_from(local.first_of_month().weekday().to_sunday_zero_offset()).ok()?;
        let days = u64::from(self.days[shape][first]);
        let lacks = |set: u64, value: i8| set >> value & 1 == 0;
        Some(if days == 0 {
            let start = unit(DAY).start - i64::from(local.day() - 1) * DAY;
            Some(start..start + i64::from(length) * DAY)
        } else if lacks(days, local.day()) {
            Some(unit(DAY))
        } else if lacks(self.hours, local.hour()) {
            Some(unit(3600))
        } else if lacks(self.minutes, local.minute()) {
            Some(unit(60))
        } else {
            lacks(self.seconds, local.second()).then(|| unit(1))
        })
    }
}

fn parse(translated: &str) -> Result<CronPattern, String> {
    CronParser::new().parse(translated).map(|cron| cron.pattern).map_err(|error| error.to_string())
}

fn bits(component: &CronComponent) -> u64 {
    component.values().into_iter().fold(0, |set, value| set | 1 << value)
}
