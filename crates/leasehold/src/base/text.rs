//! Cleans values that were pasted or read from a file.

pub(crate) const QUOTES: [char; 2] = ['"', '\''];

/// Removes what an environment file or an editor leaves around a value: white space, a byte order mark and one pair of
/// quotes.
pub(crate) fn clean(input: &str) -> &str {
    let is_padding = |c: char| c.is_whitespace() || c == '\u{feff}';
    let input = input.trim_matches(is_padding);
    let unquoted = QUOTES.iter().find_map(|quote| input.strip_prefix(*quote)?.strip_suffix(*quote));
    unquoted.map_or(input, |inner| inner.trim_matches(is_padding))
}
