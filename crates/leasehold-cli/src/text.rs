//! Formatting and printing. Names, labels and values come from the server and are untrusted, so terminal
//! control characters in them are escaped.

use std::borrow::Cow;
use std::io::{self, Write as _};
use std::time::{Duration, SystemTime};

use serde::Serialize;
use unicode_width::UnicodeWidthStr as _;

use crate::exit::{self, Failure};
use crate::{duration, rfc3339};

/// Whether a terminal might interpret `c`: C0 and C1 control characters (C1 has a one-character CSI), Unicode
/// line separators, and bidirectional formatting marks.
fn needs_escape(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}')
}

/// Escapes control characters in Rust notation, such as `\u{1b}`.
pub(crate) fn escape(text: &str) -> Cow<'_, str> {
    escape_with(text, |c| c.escape_default().to_string())
}

/// Reverses [`escape`].
pub(crate) fn unescape(text: &str) -> String {
    if !text.contains('\\') {
        return text.to_owned();
    }
    let escaped = ('\0'..='\u{ffff}').filter(|c| needs_escape(*c));
    escaped.fold(text.to_owned(), |text, c| text.replace(&c.escape_default().to_string(), &c.to_string()))
}

/// Escapes control characters in JSON notation, such as `\u001b`.
pub(crate) fn escape_json(text: &str) -> Cow<'_, str> {
    // All of these characters are in the Basic Multilingual Plane, so none needs a surrogate pair.
    escape_with(text, |c| format!("\\u{:04x}", u32::from(c)))
}

fn escape_with(text: &str, escape: impl Fn(char) -> String) -> Cow<'_, str> {
    if text.contains(needs_escape) {
        text.chars().map(|c| if needs_escape(c) { escape(c) } else { c.into() }).collect::<String>().into()
    } else {
        text.into()
    }
}

/// Describes a request to stop, whose reason can be empty.
pub(crate) fn describe_stop(reason: &str) -> String {
    match reason {
        "" => "the job was asked to stop".to_owned(),
        _ => format!("the job was asked to stop: {reason}"),
    }
}

/// Prints a line to standard output, with control characters escaped.
///
/// # Errors
///
/// A broken pipe, as in `list | head -1`, returns a failure with exit code 0 and no message.
pub(crate) fn print_line(line: &str) -> Result<(), Failure> {
    writeln!(io::stdout().lock(), "{}", escape(line)).map_err(|error| match error.kind() {
        io::ErrorKind::BrokenPipe => Failure::new(exit::OK, ""),
        _ => Failure::system("cannot write to standard output", error),
    })
}

/// Prints a table with aligned columns. The rows are formatted twice, which saves keeping them in memory.
pub(crate) fn print_table<const N: usize>(
    head: [&str; N],
    rows: impl Iterator<Item = [String; N]> + Clone,
) -> Result<(), Failure> {
    /// A longer cell does not widen its column, so that one long name does not pad every line.
    const MAX_COLUMN_WIDTH: usize = 80;
    let lines = [head.map(str::to_owned)]
        .into_iter()
        .chain(rows.map(|row| row.map(|cell| escape(&cell).into_owned())));
    let mut widths = [0; N];
    for line in lines.clone() {
        for (width, cell) in widths.iter_mut().zip(line) {
            *width = cell.width().clamp(*width, MAX_COLUMN_WIDTH);
        }
    }
    for line in lines {
        let cells = line.iter().zip(widths).map(pad);
        print_line(cells.collect::<Vec<_>>().join("  ").trim_end())?;
    }
    Ok(())
}

/// Pads to a width in terminal cells. The padding of `format!` counts characters, which can take none or two.
fn pad((text, width): (&String, usize)) -> String {
    format!("{text}{}", " ".repeat(width.saturating_sub(text.width())))
}

/// Serializes `value` as one line of JSON. `serde_json` itself escapes only control characters below U+0020.
pub(crate) fn json(value: &impl Serialize) -> String {
    // Serialization fails only for maps with non-string keys, which this program does not use.
    let line = serde_json::to_string(value).unwrap_or_default();
    escape_json(&line).into_owned()
}

/// Formats a duration as `0.4 s`, `12.3 s`, `5 m 07 s`, `3 h 12 m` or `2 d 4 h`.
pub(crate) fn format_duration(duration: Duration) -> String {
    let seconds = duration.as_secs();
    match seconds {
        0..60 => format!("{:.1} s", duration.as_secs_f64()),
        60..3_600 => format!("{} m {:02} s", seconds / 60, seconds % 60),
        3_600..86_400 => format!("{} h {:02} m", seconds / 3_600, seconds / 60 % 60),
        _ => format!("{} d {} h", seconds / 86_400, seconds / 3_600 % 24),
    }
}

/// Formats a time in RFC 3339 format, which ends with the year 9999.
pub(crate) fn timestamp(time: SystemTime) -> String {
    rfc3339::format(time, 3)
}

/// Returns the current date and time in RFC 3339 format.
pub(crate) fn wall_clock() -> String {
    #[expect(clippy::disallowed_methods, reason = "used only for display")]
    let now = SystemTime::now();
    timestamp(now)
}

/// Parses a duration from the command line, the environment or the configuration file.
pub(crate) fn parse_duration(text: &str) -> Result<Duration, String> {
    duration::parse(clean(text)).map_err(str::to_owned)
}

/// Parses a lease, or a limit on a hold.
pub(crate) fn parse_hold_time(text: &str) -> Result<Duration, String> {
    duration::parse_hold_time(clean(text)).map_err(str::to_owned)
}

/// Whether `c` is white space or a byte order mark.
pub(crate) fn is_padding(c: char) -> bool {
    c.is_whitespace() || c == '\u{feff}'
}

/// Removes the padding and the pair of quotes that an environment file or an editor leaves around a value.
pub(crate) fn clean(text: &str) -> &str {
    let text = text.trim_matches(is_padding);
    unquote(text).map_or(text, |inner| inner.trim_matches(is_padding))
}

pub(crate) fn is_quoted(text: &str) -> bool {
    unquote(text).is_some()
}

fn unquote(text: &str) -> Option<&str> {
    ['"', '\''].into_iter().find_map(|quote| text.strip_prefix(quote)?.strip_suffix(quote))
}

/// Returns a command line for the lock `name` in backticks, which a user can paste into a shell.
pub(crate) fn command_for(subcommand: &str, name: &str) -> String {
    let separator = if name.starts_with('-') { "-- " } else { "" };
    format!("`leasehold {subcommand} {separator}{}`", shell_word(name))
}

/// Quotes `text` for a shell, if it needs that.
pub(crate) fn shell_word(text: &str) -> String {
    if text.chars().all(|letter| letter.is_alphanumeric() || "-_.:/@".contains(letter)) {
        text.to_owned()
    } else {
        format!("'{}'", text.replace('\'', r#"'"'"'"#))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONTROL_CHARS: &str = "a\u{1b}[2J\u{9b}31m\n\r\u{7f}\u{202e}\"\\é";

    #[test]
    fn escapes_control_characters() {
        let escaped = escape(CONTROL_CHARS);
        assert!(!escaped.contains(needs_escape), "{escaped:?}");
        assert!(escaped.starts_with(r"a\u{1b}[2J\u{9b}31m\n\r") && escaped.ends_with('é'), "{escaped}");
        assert_eq!(escape("orders/42"), "orders/42");
    }

    #[test]
    fn json_escapes_control_characters_and_round_trips() {
        let line = json(&serde_json::json!({ "name": CONTROL_CHARS }));
        assert!(!line.contains(needs_escape), "{line:?}");
        let parsed: serde_json::Value = serde_json::from_str(&line).unwrap();
        assert_eq!(parsed["name"], CONTROL_CHARS);
    }

    #[test]
    fn parses_and_formats_durations() {
        for (text, millis) in
            [("30s", 30_000), ("500ms", 500), ("1h 30m", 5_400_000), ("0.5", 500), ("2", 2_000)]
        {
            assert_eq!(parse_duration(text), Ok(Duration::from_millis(millis)), "{text}");
        }
        for bad in ["", "-1", "x", "1 fortnight", "nan", "inf"] {
            assert!(parse_duration(bad).is_err(), "{bad}");
        }
        for (seconds, text) in [(12, "12.0 s"), (307, "5 m 07 s"), (11_520, "3 h 12 m"), (190_000, "2 d 4 h")]
        {
            assert_eq!(format_duration(Duration::from_secs(seconds)), text);
        }
    }
}
