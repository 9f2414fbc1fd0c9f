//! Splits an expression into its zone prefix and its fields, and decides the dialect.

use super::field::{Dialect, Field};
use super::pattern::Pattern;
use super::text::quoted;
use super::weekdays;
use super::zone::Zone;
use crate::base::text::clean;
use crate::types::error::Error;

const MAX_BYTES: usize = 256;

const NICKNAMES: [(&str, [&str; 5]); 7] = [
    ("@hourly", ["0", "*", "*", "*", "*"]),
    ("@daily", ["0", "0", "*", "*", "*"]),
    ("@midnight", ["0", "0", "*", "*", "*"]),
    ("@weekly", ["0", "0", "*", "*", "0"]),
    ("@monthly", ["0", "0", "1", "*", "*"]),
    ("@yearly", ["0", "0", "1", "1", "*"]),
    ("@annually", ["0", "0", "1", "1", "*"]),
];

const FORMS: &str =
    "write five (minute, hour, day of month, month, day of week), or six that begin with the second";

/// A valid expression that occurs.
pub(super) struct Expression {
    /// The fields, separated by single spaces.
    pub(super) text: String,
    pub(super) pattern: Pattern,
    /// The zone that the prefix names.
    pub(super) zone: Option<Zone>,
}

impl Expression {
    pub(super) fn parse(input: &str) -> Result<Self, Error> {
        let input = clean(input);
        if input.len() > MAX_BYTES {
            return Err(Error::invalid(format!(
                "the cron expression is too long: {} bytes, and the limit is {MAX_BYTES}",
                input.len()
            )));
        }
        let mut words: Vec<&str> = input.split_whitespace().collect();
        let zone = words.first().and_then(|word| zone_prefix(word)).map(Zone::named).transpose()?;
        if zone.is_some() {
            words.remove(0);
        }
        let text = words.join(" ");
        let pattern = pattern(&words)
            .map_err(|cause| Error::invalid(format!("invalid cron expression {}: {cause}", quoted(&text))))?;
        if pattern.is_empty() {
            return Err(Error::invalid(format!(
                "the cron expression {} never occurs: none of its months has such a day",
                quoted(&text)
            )));
        }
        Ok(Self { text, pattern, zone })
    }

    /// Fails if the days of the week have another meaning in Quartz, whose expressions look the same.
    pub(super) fn refuse_weekday_numbers(self) -> Result<Self, Error> {
        let Some(field) = self.text.split(' ').nth(5) else { return Ok(self) };
        let Some([spring, quartz]) = weekdays::ambiguous_readings(field) else { return Ok(self) };
        Err(Error::invalid(format!(
            "the cron expression {} is ambiguous: {field} means {spring} in Spring, but {quartz} in Quartz and the \
             cron crate; write the days as names",
            quoted(&self.text)
        )))
    }
}

fn zone_prefix(word: &str) -> Option<&str> {
    let (key, zone) = word.split_once('=')?;
    (key.eq_ignore_ascii_case("CRON_TZ") || key.eq_ignore_ascii_case("TZ")).then_some(zone)
}

fn pattern(words: &[&str]) -> Result<Pattern, String> {
    if let Some(c) = words.iter().flat_map(|word| word.chars()).find(|c| !c.is_ascii_graphic()) {
        return Err(format!("the character U+{:04X} is not printable ASCII", u32::from(c)));
    }
    match *words {
        [] => Err("it is empty; write five fields, such as \"0 2 * * *\" for 02:00 every day".to_owned()),
        [name, ..] if name.starts_with('@') => nickname(name, words.len()),
        [minute, hour, day, month, weekday] => {
            Pattern::new(["0", minute, hour, day, month, weekday], Dialect::Crontab)
        }
        _ if has_command(words) => Err(format!(
            "{} is not a day of the week; if this is a crontab line, keep only its first five fields, without \
             the user or the command",
            quoted(words[5])
        )),
        [second, minute, hour, day, month, weekday] | [second, minute, hour, day, month, weekday, "*"] => {
            Pattern::new([second, minute, hour, day, month, weekday], Dialect::Spring)
                .map_err(|cause| format!("{cause} (six fields begin with the second, and have no year)"))
        }
        [_, _, _, _, _, _, year] if year.starts_with(|c: char| c == '*' || c.is_ascii_digit()) => Err(
            "it has 7 fields, and a year is not supported; remove it, and write days of the week as names, \
             because Quartz numbers them differently"
                .to_owned(),
        ),
        [_] => Err(format!("it has 1 field; {FORMS}; in a shell, put the expression in quotes")),
        _ => Err(format!("it has {} fields; {FORMS}", words.len())),
    }
}

/// Returns `true` if five valid fields are followed by a word that resembles a command rather than a sixth field.
fn has_command(words: &[&str]) -> bool {
    words.get(5).is_some_and(|word| {
        !word.starts_with(|c: char| c.is_ascii_digit() || matches!(c, '*' | '?'))
            && !Field::WEEKDAY.starts_with_name(word)
            && pattern(&words[..5]).is_ok()
    })
}

fn nickname(name: &str, words: usize) -> Result<Pattern, String> {
    let name = name.to_ascii_lowercase();
    match NICKNAMES.iter().find(|(known, _)| *known == name) {
        Some((_, fields)) if words == 1 => pattern(fields),
        Some(_) => Err(format!("nothing may follow {name}; remove the rest, such as a command")),
        None if name == "@reboot" => Err("@reboot is an event on one host, not a time".to_owned()),
        None if name == "@every" => Err(
            "@every counts from the start of a process, on which hosts do not agree; write a step, such as \
             \"*/5 * * * *\" for every five minutes"
                .to_owned(),
        ),
        None => Err(format!("the known names are {}", NICKNAMES.map(|(known, _)| known).join(", "))),
    }
}
