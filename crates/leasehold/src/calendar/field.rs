//! Translates one field from the spelling of cron or Spring into the numeric subset of croner's syntax.
//!
//! croner has a dialect of its own, and its errors name neither the field nor the value. It therefore receives only
//! checked items with explicit bounds, which mean the same in every dialect.

use super::text::quoted;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialect {
    /// Five fields, as in Vixie cron.
    Crontab,
    /// Six fields, as in Spring's `CronExpression`.
    Spring,
}

#[derive(PartialEq, Eq)]
pub(super) struct Field {
    label: &'static str,
    min: u32,
    max: u32,
    /// The names of the values from `min` upwards.
    names: &'static [&'static str],
}

/// A field in croner's syntax.
#[derive(Default)]
pub(super) struct Translated {
    pub(super) items: Vec<String>,
    /// The `n` of each `L-n`, which croner lacks.
    pub(super) before_last: Vec<u32>,
}

const MONTHS: [&str; 12] = [
    "JANUARY",
    "FEBRUARY",
    "MARCH",
    "APRIL",
    "MAY",
    "JUNE",
    "JULY",
    "AUGUST",
    "SEPTEMBER",
    "OCTOBER",
    "NOVEMBER",
    "DECEMBER",
];
const WEEKDAYS: [&str; 7] = ["SUNDAY", "MONDAY", "TUESDAY", "WEDNESDAY", "THURSDAY", "FRIDAY", "SATURDAY"];

impl Field {
    pub(super) const SECOND: Self = Self { label: "second", min: 0, max: 59, names: &[] };
    pub(super) const MINUTE: Self = Self { label: "minute", min: 0, max: 59, names: &[] };
    pub(super) const HOUR: Self = Self { label: "hour", min: 0, max: 23, names: &[] };
    pub(super) const DAY: Self = Self { label: "day of month", min: 1, max: 31, names: &[] };
    pub(super) const MONTH: Self = Self { label: "month", min: 1, max: 12, names: &MONTHS };
    pub(super) const WEEKDAY: Self = Self { label: "day of week", min: 0, max: 7, names: &WEEKDAYS };

    pub(super) fn translate(&self, text: &str, dialect: Dialect) -> Result<Translated, String> {
        let mut field = Translated::default();
        for item in text.to_ascii_uppercase().split(',') {
            self.add(item, dialect, &mut field)
                .map_err(|cause| format!("in the {} field {}, {cause}", self.label, quoted(text)))?;
        }
        Ok(field)
    }

    pub(super) fn starts_with_name(&self, text: &str) -> bool {
        text.get(..3).is_some_and(|start| self.named(&start.to_ascii_uppercase()).is_some())
    }

    fn add(&self, item: &str, dialect: Dialect, field: &mut Translated) -> Result<(), String> {
        let day = *self == Self::DAY;
        let weekday = *self == Self::WEEKDAY;
        if day && let Some(offset) = item.strip_prefix("L-") {
            field.before_last.push(number(offset, 1, 30).ok_or("L- must be followed by 1 to 30")?);
            return Ok(());
        }
        field.items.push(match item {
            "?" if day || weekday => "*".to_owned(),
            "?" => return Err("? is allowed only in the two day fields; write *".to_owned()),
            "L" | "LW" if day => item.to_owned(),
            "L" if weekday => return Err("L must follow a day, such as 5L for the last Friday".to_owned()),
            _ => match (item.strip_suffix('W'), item.strip_suffix('L'), item.split_once('#')) {
                (Some(date), _, _) if day => format!("{}W", self.value(date)?),
                (_, _, Some((name, "L"))) | (_, Some(name), None) if weekday => {
                    format!("{}#L", self.value(name)? % 7)
                }
                (_, _, Some((name, nth))) if weekday => {
                    let nth = number(nth, 1, 5).ok_or("# must be followed by 1 to 5")?;
                    format!("{}#{nth}", self.value(name)? % 7)
                }
                _ => self.range(item, dialect)?,
            },
        });
        Ok(())
    }

    fn range(&self, item: &str, dialect: Dialect) -> Result<String, String> {
        let (range, step) = match item.split_once('/') {
            Some((range, step)) => (range, Some(self.step(step)?)),
            None => (item, None),
        };
        let weekday = *self == Self::WEEKDAY;
        // Spring's week runs from Monday to Sunday, which shows in where a step starts.
        let from_monday = weekday && dialect == Dialect::Spring;
        let value = |text: &str| match self.named(text) {
            Some(0) if from_monday => Ok(7),
            _ => self.value(text),
        };
        let (first, last) = match (range.split_once('-'), step) {
            _ if range == "*" => (if from_monday { 1 } else { self.min }, self.max),
            (Some((first, last)), _) if weekday => match (value(first)?, value(last)?) {
                (7, 7) if from_monday => {
                    return Err(
                        "Sunday to Sunday is ambiguous; write SUN for one day, or * for all".to_owned()
                    );
                }
                (7, last @ ..7) => (0, last),
                (first @ 1.., 0) => (first, 7),
                bounds => bounds,
            },
            (Some((first, last)), _) => (value(first)?, value(last)?),
            (None, Some(step)) => {
                let first = value(range)?;
                // Some crons end an open range on Saturday and others on Sunday.
                if weekday && !from_monday && (1..7).contains(&first) && (7 - first) % step == 0 {
                    return Err(format!(
                        "the step is ambiguous; write {first}-6/{step} without Sunday, or {first}-7/{step} with it"
                    ));
                }
                (first, self.max)
            }
            (None, None) => (value(range)?, value(range)?),
        };
        if first > last {
            let Self { min, max, .. } = self;
            return Err(format!("the range runs backwards; write two, such as {first}-{max},{min}-{last}"));
        }
        Ok(format!("{first}-{last}/{}", step.unwrap_or(1)))
    }

    /// Refuses a step that exceeds the field, because cron runs `*/90` every 60 minutes, which is never the intent.
    fn step(&self, text: &str) -> Result<u32, String> {
        let values = if *self == Self::WEEKDAY { 7 } else { self.max - self.min + 1 };
        number(text, 1, values).ok_or_else(|| {
            format!("the step must be from 1 to {values}, because it counts only within this field")
        })
    }

    fn value(&self, text: &str) -> Result<u32, String> {
        let Self { min, max, names, .. } = *self;
        if text.is_empty() {
            return Err("a value is missing".to_owned());
        }
        number(text, min, max).or_else(|| self.named(text)).ok_or_else(|| {
            let or_name = names.first().map(|name| format!(" or a name such as {}", &name[..3]));
            format!("{} is not a number from {min} to {max}{}", quoted(text), or_name.unwrap_or_default())
        })
    }

    fn named(&self, text: &str) -> Option<u32> {
        let mut values = (self.min..).zip(self.names);
        values.find(|(_, name)| text.len() >= 3 && name.starts_with(text)).map(|(value, _)| value)
    }
}

fn number(text: &str, min: u32, max: u32) -> Option<u32> {
    // `parse` alone accepts a sign.
    let digits = text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|value| digits && (min..=max).contains(value))
}
