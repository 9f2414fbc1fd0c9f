//! Quotes text for SQL statements that take no parameters.

pub(crate) fn quote_identifier(name: &str, quote: &str) -> String {
    format!("{quote}{}{quote}", name.replace(quote, &quote.repeat(2)))
}

/// An `E` string has the same meaning with any `standard_conforming_strings`. The server rejects an escaped
/// NUL as it does one in a parameter, whereas a raw NUL would end the message.
pub(crate) fn postgres_literal(text: &str) -> String {
    format!("E'{}'", text.replace('\\', r"\\").replace('\'', "''").replace('\0', r"\000"))
}
