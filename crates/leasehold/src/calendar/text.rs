//! Quotes input for messages.

const MAX_QUOTED_CHARS: usize = 80;

/// Quotes input for a message: shortened, and with anything but printable ASCII written as a code point.
pub(super) fn quoted(text: &str) -> String {
    let show = |c: char| match c {
        ' '..='~' => c.to_string(),
        _ => format!("<U+{:04X}>", u32::from(c)),
    };
    let mut chars = text.chars();
    let shown: String = chars.by_ref().take(MAX_QUOTED_CHARS).map(show).collect();
    format!("\"{shown}{}\"", if chars.next().is_some() { "..." } else { "" })
}
