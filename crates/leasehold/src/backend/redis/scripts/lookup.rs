//! Identifies the script that a request calls, for tests.

use super::SCRIPTS;

/// Returns the file name and the source of a script that concerns a hold, given its digest or its source.
pub(crate) fn find_script(script: &[u8]) -> Option<(&'static str, &'static str)> {
    let per_kind = [&SCRIPTS.lock, &SCRIPTS.shared].into_iter().flat_map(|of| {
        ["acquire", "claim", "renew", "release", "raise"].into_iter().zip([
            &of.acquire,
            &of.claim,
            &of.renew,
            &of.release,
            &of.raise,
        ])
    });
    let others = [
        ("acquire_all", &SCRIPTS.acquire_all),
        ("adopt", &SCRIPTS.adopt),
        ("change", &SCRIPTS.change),
        ("inspect", &SCRIPTS.inspect),
        ("unvote", &SCRIPTS.unvote),
    ];
    let (name, found) =
        per_kind.chain(others).find(|(_, known)| known.sha == script || known.text.as_bytes() == script)?;
    Some((name, &found.text))
}
