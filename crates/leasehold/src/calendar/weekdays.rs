//! Finds the days of the week that Spring and Quartz read differently. Day 1 is Monday in Spring, and Sunday in Quartz.

use std::collections::BTreeSet;

use super::field::Dialect;
use super::pattern::Pattern;

const NAMES: [&str; 7] = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];

/// Days, each as its index in [`NAMES`] and a suffix such as `#2` or `L`.
type Days<'a> = BTreeSet<(usize, &'a str)>;

/// Returns what the valid sixth field `field` means in Spring and in Quartz, as lists of names. Returns `None` if the
/// two are equal, or if the field has a 0, which Quartz rejects.
pub(super) fn ambiguous_readings(field: &str) -> Option<[String; 2]> {
    let field = field.to_ascii_uppercase();
    let (mut spring, mut quartz) = (Days::new(), Days::new());
    for item in field.split(',') {
        let end = item.find('#').or_else(|| item.strip_suffix('L').map(str::len));
        let (days, suffix) = item.split_at(end.unwrap_or(item.len()));
        let own = Pattern::new(["0", "0", "0", "*", "*", days], Dialect::Spring).ok()?.weekdays();
        let other = if has_number(days) { in_quartz(days)? } else { own.clone() };
        spring.extend(own.into_iter().map(|day| (day, suffix)));
        quartz.extend(other.into_iter().map(|day| (day, suffix)));
    }
    (spring != quartz).then(|| [list(&spring), list(&quartz)])
}

/// Returns `true` if `days` has a day's number, or a step that counts from the first day of the week.
fn has_number(days: &str) -> bool {
    days.starts_with("*/") || days.chars().take_while(|c| *c != '/').any(|c| c.is_ascii_digit())
}

fn in_quartz(days: &str) -> Option<Vec<usize>> {
    let index = |day: &str| match day.parse::<usize>() {
        Ok(number) => number.checked_sub(1),
        Err(_) => NAMES.iter().position(|name| day.starts_with(name)),
    };
    let (range, step) = days.split_once('/').map_or((days, None), |(range, step)| (range, Some(step)));
    let (first, last) = match range.split_once('-') {
        Some((first, last)) => (index(first)?, index(last)?),
        None if range == "*" => (0, 6),
        None if step.is_some() => (index(range)?, 6),
        None => (index(range)?, index(range)?),
    };
    // A range that runs backwards continues into the next week.
    let last = if last < first { last + 7 } else { last };
    Some((first..=last).step_by(step.unwrap_or("1").parse().ok()?).map(|day| day % 7).collect())
}

fn list(days: &Days<'_>) -> String {
    days.iter().map(|(day, suffix)| format!("{}{suffix}", NAMES[*day])).collect::<Vec<_>>().join(",")
}
