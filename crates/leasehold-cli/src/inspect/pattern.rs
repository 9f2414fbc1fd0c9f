//! The glob patterns of `SCAN`.

/// Escapes the glob characters in `text`.
pub(super) fn escape(text: &str) -> String {
    text.chars().flat_map(|c| r"*?[]\".contains(c).then_some('\\').into_iter().chain([c])).collect()
}

/// Returns the only name that `pattern` matches, or `None` if it has a wildcard.
pub(super) fn exact_name(pattern: &str) -> Option<String> {
    let (mut name, mut chars) = (String::new(), pattern.chars());
    while let Some(c) = chars.next() {
        name.push(match c {
            '*' | '?' | '[' => return None,
            '\\' => chars.next().unwrap_or(c),
            c => c,
        });
    }
    Some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_escaped_name_is_exact() {
        assert_eq!(escape("app[1]*:"), r"app\[1\]\*:");
        assert_eq!(exact_name(&escape(r"a[1]*?\")).as_deref(), Some(r"a[1]*?\"));
        assert_eq!(exact_name(r"a\\*"), None);
    }
}
