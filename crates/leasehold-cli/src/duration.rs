//! The duration parser. Its errors never quote the input, which may be a misplaced secret.
//!
//! jiff's parsers do not fit: they refuse `1.5d`, and give months and years no length without a date.

use std::time::Duration;

const DAY: Duration = Duration::from_hours(24);

const MALFORMED: &str = "expected a number and a unit (ms, s, m, h, d), for example 30s or 500ms";
const OUT_OF_RANGE: &str = "the number is out of range";
pub(crate) const AMBIGUOUS: &str = "M can mean minutes or months; write m for minutes, or PT5M in ISO 8601";
const PROBABLY_MILLISECONDS: &str =
    "a number without a unit is in seconds, but this one looks like milliseconds; add the unit s or ms";

/// Parses a duration such as `30s`, `1H`, `1h 30m` or `PT30S`. A number without a unit is in seconds.
pub(crate) fn parse(text: &str) -> Result<Duration, &'static str> {
    let text = text.trim();
    if let Ok(seconds) = text.parse::<f64>() {
        let cause = if seconds.is_finite() { OUT_OF_RANGE } else { MALFORMED };
        return Duration::try_from_secs_f64(seconds).map_err(|_| cause);
    }
    match text.strip_prefix(['P', 'p']) {
        Some(rest) => iso_8601(&rest.to_ascii_lowercase().replace(',', ".")),
        None => sum(text, |unit| if unit == "M" { Err(AMBIGUOUS) } else { Ok(()) }),
    }
}

/// Like [`parse`], for a time that Redisson and `ShedLock` take in milliseconds, such as a lease. Refuses a multiple of 1,000
/// without a unit, unless it is a whole number of hours up to a day.
pub(crate) fn parse_hold_time(text: &str) -> Result<Duration, &'static str> {
    let time = parse(text)?;
    let is_multiple_of = |seconds| time.subsec_nanos() == 0 && time.as_secs().is_multiple_of(seconds);
    let has_no_unit = text.trim().parse::<f64>().is_ok();
    let is_whole_hours = is_multiple_of(3_600) && time <= DAY;
    if has_no_unit && is_multiple_of(1_000) && !is_whole_hours {
        Err(PROBABLY_MILLISECONDS)
    } else {
        Ok(time)
    }
}

/// Whether a duration has months or years, which stand for 30.44 and 365.25 days.
pub(crate) fn has_months_or_years(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    text.split(|c: char| !c.is_alphabetic()).any(|unit| unit.starts_with("mo") || unit.starts_with('y'))
}

/// Parses what follows the `P`, in lower case.
fn iso_8601(text: &str) -> Result<Duration, &'static str> {
    let date = |text| {
        sum(text, |unit| match unit {
            "w" | "d" => Ok(()),
            "y" | "m" => Err("years and months have no fixed length; minutes follow a T, as in PT5M"),
            _ => Err(MALFORMED),
        })
    };
    let time = |text| sum(text, |unit| matches!(unit, "h" | "m" | "s").then_some(()).ok_or(MALFORMED));
    match text.split_once('t') {
        None => date(text),
        Some(("", clock)) => time(clock),
        Some((days, clock)) => date(days)?.checked_add(time(clock)?).ok_or(OUT_OF_RANGE),
    }
}

/// Adds up one or more pairs of a number and a unit that passes `check`.
fn sum(mut text: &str, check: impl Fn(&str) -> Result<(), &'static str>) -> Result<Duration, &'static str> {
    let mut total = Duration::ZERO;
    loop {
        let (number, rest) = split_while(text, |c| c.is_ascii_digit() || c == '.');
        let (unit, rest) = split_while(rest, char::is_alphabetic);
        if !number.contains(|c: char| c.is_ascii_digit()) || unit.is_empty() {
            return Err(MALFORMED);
        }
        check(unit)?;
        let part = multiply(number, unit_length(unit).ok_or(MALFORMED)?)?;
        total = total.checked_add(part).ok_or(OUT_OF_RANGE)?;
        if rest.is_empty() {
            return Ok(total);
        }
        text = rest;
    }
}

fn unit_length(unit: &str) -> Option<Duration> {
    Some(match unit.to_ascii_lowercase().as_str() {
        "ns" | "nsec" | "nanos" => Duration::from_nanos(1),
        "us" | "µs" | "usec" => Duration::from_micros(1),
        "ms" | "msec" | "millis" => Duration::from_millis(1),
        "s" | "sec" | "secs" | "second" | "seconds" => Duration::from_secs(1),
        "m" | "min" | "mins" | "minute" | "minutes" => Duration::from_mins(1),
        "h" | "hr" | "hrs" | "hour" | "hours" => Duration::from_hours(1),
        "d" | "day" | "days" => DAY,
        "w" | "wk" | "wks" | "week" | "weeks" => DAY * 7,
        "month" | "months" => DAY * 3_044 / 100,
        "y" | "yr" | "yrs" | "year" | "years" => DAY * 36_525 / 100,
        _ => return None,
    })
}

/// Multiplies `unit` by a number that consists of digits and points. The result must be whole nanoseconds.
fn multiply(number: &str, unit: Duration) -> Result<Duration, &'static str> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, "0"));
    if fraction.is_empty() || fraction.contains('.') {
        return Err(MALFORMED);
    }
    let times_unit = |digits| format!("0{digits}").parse::<u128>().ok()?.checked_mul(unit.as_nanos());
    let product = || {
        let scale = 10_u128.checked_pow(fraction.len().try_into().ok()?)?;
        let fraction = times_unit(fraction).filter(|nanos| nanos.is_multiple_of(scale))? / scale;
        let nanos = times_unit(whole)?.checked_add(fraction)?;
        (nanos <= Duration::MAX.as_nanos()).then(|| Duration::from_nanos_u128(nanos))
    };
    product().ok_or(OUT_OF_RANGE)
}

/// Splits off the leading characters that match, and drops the white space after them.
fn split_while(text: &str, matches: impl Fn(char) -> bool) -> (&str, &str) {
    let (head, rest) = text.split_at(text.find(|c| !matches(c)).unwrap_or(text.len()));
    (head, rest.trim_start())
}

#[cfg(test)]
mod tests;
