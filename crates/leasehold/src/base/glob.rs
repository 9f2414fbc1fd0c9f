//! The glob patterns of `SCAN`, for names that the server cannot match itself.

/// Escapes the glob characters in `text`.
pub(crate) fn escape(text: &str) -> String {
    text.chars().flat_map(|c| r"*?[]\".contains(c).then_some('\\').into_iter().chain([c])).collect()
}

/// Returns the only name that `pattern` matches, or `None` if it has a wildcard.
pub(crate) fn exact_name(pattern: &str) -> Option<String> {
    let mut name = String::new();
    let mut chars = pattern.chars();
    while let Some(c) = chars.next() {
        name.push(match c {
            '*' | '?' | '[' => return None,
            '\\' => chars.next().unwrap_or(c),
            c => c,
        });
    }
    Some(name)
}

/// Returns `true` if `pattern` may also be meant as a name, such as `job[1]`, which does not match itself.
pub(crate) fn may_be_name(pattern: &str) -> bool {
    pattern.contains('[') && !pattern.contains(['*', '?'])
}

/// Returns `true` if `pattern` matches `name` as it would on a server, or [is that name](may_be_name).
pub(crate) fn selects(pattern: &str, name: &str) -> bool {
    matches(pattern.as_bytes(), name.as_bytes()) || (may_be_name(pattern) && pattern == name)
}

fn matches(mut pattern: &[u8], mut text: &[u8]) -> bool {
    // The pattern after the latest star, and the text that the star has not consumed.
    let mut star = None;
    loop {
        if let [b'*', rest @ ..] = pattern {
            pattern = rest;
            star = Some((rest, text));
        } else if let Some(rest) = text.first().and_then(|byte| consume(pattern, *byte)) {
            pattern = rest;
            text = &text[1..];
        } else if let Some((rest, [_, shorter @ ..])) = star.filter(|_| !text.is_empty()) {
            pattern = rest;
            text = shorter;
            star = Some((rest, shorter));
        } else {
            return pattern.is_empty() && text.is_empty();
        }
    }
}

/// Returns the rest of `pattern` if its first item matches `byte`.
fn consume(pattern: &[u8], byte: u8) -> Option<&[u8]> {
    let (is_match, rest) = match pattern {
        [] => return None,
        [b'?', rest @ ..] => (true, rest),
        [b'[', b'^', class @ ..] => {
            let (is_member, rest) = in_class(class, byte);
            (!is_member, rest)
        }
        [b'[', class @ ..] => in_class(class, byte),
        [b'\\', literal, rest @ ..] | [literal, rest @ ..] => (*literal == byte, rest),
    };
    is_match.then_some(rest)
}

/// Returns whether a class contains `byte`, and the pattern after the class.
fn in_class(mut class: &[u8], byte: u8) -> (bool, &[u8]) {
    let mut is_member = false;
    loop {
        let (from, to, rest) = match class {
            [] => return (is_member, class),
            [b']', rest @ ..] => return (is_member, rest),
            [b'\\', literal, rest @ ..] => (literal, literal, rest),
            [from, b'-', to, rest @ ..] => (from, to, rest),
            [literal, rest @ ..] => (literal, literal, rest),
        };
        is_member |= (from.min(to)..=from.max(to)).contains(&&byte);
        class = rest;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use leasehold_testkit::{Reply, Server};

    use super::*;

    #[test]
    fn an_escaped_name_is_exact() {
        assert_eq!(escape("app[1]*:"), r"app\[1\]\*:");
        assert_eq!(exact_name(&escape(r"a[1]*?\")).as_deref(), Some(r"a[1]*?\"));
        assert_eq!(exact_name(r"a\\*"), None);
    }

    #[tokio::test]
    async fn random_patterns_match_as_on_a_server() {
        let server = Server::dedicated().await;
        let mut admin = server.admin().await;
        let mut rng = fastrand::Rng::with_seed(1);
        let mut text = |letters: &str, longest| -> String {
            (0..rng.usize(1..=longest))
                .filter_map(|_| rng.choice(letters.as_bytes()))
                .map(|byte| char::from(*byte))
                .collect()
        };
        let names: BTreeSet<_> = (0..150).map(|_| text(r"aabbc-]\*", 4)).collect();
        for name in &names {
            admin.call(&["SET", name, ""]).await;
        }
        for _ in 0..500 {
            let pattern = text(r"aabc**?[[]]^-\", 6);
            let on_server: BTreeSet<_> =
                admin.call(&["KEYS", &pattern]).await.array().iter().map(Reply::text).collect();
            let here =
                names.iter().filter(|name| matches(pattern.as_bytes(), name.as_bytes())).cloned().collect();
            assert_eq!(on_server, here, "{pattern}");
        }
    }
}
