//! Text for people and for machines. Names, labels and values come from a server that others write to:
//! whatever is in them, a terminal shows it and does not obey it.

use std::borrow::Cow;
use std::io::{self, Write as _};
use std::time::Duration;

use serde::Serialize;

use crate::exit::{self, Failure};

/// Whether a terminal may do something else than show it: control characters, old and new (C1 has a
/// one-character CSI), line ends that are none in ASCII, and marks that turn the direction of text.
fn is_active(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}')
}

/// The text with every active character written out: `\u{1b}`.
pub(crate) fn plain(text: &str) -> Cow<'_, str> {
    escaped(text, |c| c.escape_default().to_string())
}

/// The same within JSON's strings: `\u001b`.
pub(crate) fn plain_json(text: &str) -> Cow<'_, str> {
    // All of them are in the first plane: one escape each.
    escaped(text, |c| format!("\\u{:04x}", u32::from(c)))
}

fn escaped(text: &str, escape: impl Fn(char) -> String) -> Cow<'_, str> {
    if text.contains(is_active) {
        text.chars().map(|c| if is_active(c) { escape(c) } else { c.into() }).collect::<String>().into()
    } else {
        text.into()
    }
}

/// Prints a line on the standard output.
///
/// # Errors
///
/// The end of the command, without a word and in peace, when nobody reads any more: `list | head -1`.
pub(crate) fn say(line: &str) -> Result<(), Failure> {
    writeln!(io::stdout().lock(), "{}", plain(line)).map_err(|error| match error.kind() {
        io::ErrorKind::BrokenPipe => Failure::new(exit::OK, ""),
        _ => Failure::system("the standard output", error),
    })
}

/// One line of JSON. `serde_json` escapes what is below U+0020 only.
pub(crate) fn json(value: &impl Serialize) -> String {
    // It fails for maps whose keys are no strings, and there are none here.
    let line = serde_json::to_string(value).unwrap_or_default();
    plain_json(&line).into_owned()
}

/// A span as people say it: `0.4 s`, `12.3 s`, `5 m 07 s`, `3 h 12 m`, `2 d 4 h`.
pub(crate) fn span(span: Duration) -> String {
    let seconds = span.as_secs();
    match seconds {
        0..60 => format!("{:.1} s", span.as_secs_f64()),
        60..3_600 => format!("{} m {:02} s", seconds / 60, seconds % 60),
        3_600..86_400 => format!("{} h {:02} m", seconds / 3_600, seconds / 60 % 60),
        _ => format!("{} d {} h", seconds / 86_400, seconds / 3_600 % 24),
    }
}

/// The date and time, for people and their logs: it decides nothing.
pub(crate) fn wall_clock() -> String {
    #[expect(clippy::disallowed_methods, reason = "it decides nothing")]
    let now = std::time::SystemTime::now();
    humantime::format_rfc3339_millis(now).to_string()
}

/// Reads a span as the options take it: `30s`, `500ms`, `1h 30m`; a bare number is of seconds.
pub(crate) fn parse_span(text: &str) -> Result<Duration, String> {
    match text.parse::<f64>() {
        Ok(seconds) => Duration::try_from_secs_f64(seconds).map_err(|error| error.to_string()),
        // humantime's error quotes the input, which may be a misplaced secret.
        Err(_) => humantime::parse_duration(text).map_err(|error| match error {
            humantime::DurationError::NumberOverflow => "the number is out of range".to_owned(),
            _ => "expected a number and a unit (ms, s, m, h, d), for example 30s or 500ms".to_owned(),
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NASTY: &str = "a\u{1b}[2J\u{9b}31m\n\r\u{7f}\u{202e}\"\\é";

    #[test]
    fn nothing_active_reaches_a_terminal() {
        let shown = plain(NASTY);
        assert!(!shown.contains(is_active), "{shown:?}");
        assert!(shown.starts_with(r"a\u{1b}[2J\u{9b}31m\n\r") && shown.ends_with('é'), "{shown}");
        assert_eq!(plain("orders/42"), "orders/42");
    }

    #[test]
    fn json_is_json_and_shows_nothing_active() {
        let line = json(&serde_json::json!({ "name": NASTY }));
        assert!(!line.contains(is_active), "{line:?}");
        let back: serde_json::Value = serde_json::from_str(&line).unwrap();
        assert_eq!(back["name"], NASTY);
    }

    #[test]
    fn spans_are_read_and_written() {
        for (text, millis) in
            [("30s", 30_000), ("500ms", 500), ("1h 30m", 5_400_000), ("0.5", 500), ("2", 2_000)]
        {
            assert_eq!(parse_span(text), Ok(Duration::from_millis(millis)), "{text}");
        }
        for bad in ["", "-1", "x", "1 fortnight", "nan", "inf"] {
            assert!(parse_span(bad).is_err(), "{bad}");
        }
        for (seconds, text) in [(12, "12.0 s"), (307, "5 m 07 s"), (11_520, "3 h 12 m"), (190_000, "2 d 4 h")]
        {
            assert_eq!(span(Duration::from_secs(seconds)), text);
        }
    }
}
