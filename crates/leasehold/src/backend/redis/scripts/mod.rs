//! The Lua texts: put together once, and known to the server by their digest.

use std::sync::LazyLock;

use fred::bytes::Bytes;
use leasehold_fencing::lua::{ISSUE, RAISE};

use crate::base::key::Kind;

pub(super) struct Script {
    pub(super) name: &'static str,
    pub(super) text: String,
    pub(super) sha: Bytes,
}

/// What happens to every hold: a lock has short texts of its own.
pub(super) struct HoldScripts {
    pub(super) acquire: Script,
    pub(super) claim: Script,
    pub(super) renew: Script,
    pub(super) release: Script,
    pub(super) raise: Script,
}

pub(super) struct Scripts {
    lock: HoldScripts,
    shares: HoldScripts,
    pub(super) batch: Script,
    pub(super) acquire_all: Script,
    pub(super) vote: Script,
    pub(super) unvote: Script,
    pub(super) adopt: Script,
    pub(super) change: Script,
    pub(super) inspect: Script,
    pub(super) inspect_shared: Script,
}

impl Scripts {
    pub(super) fn of(&self, kind: Kind) -> &HoldScripts {
        if kind == Kind::Lock { &self.lock } else { &self.shares }
    }
}

pub(super) static SCRIPTS: LazyLock<Scripts> = LazyLock::new(|| Scripts {
    lock: HoldScripts {
        acquire: Script::new("take", include_str!("../lua/take.lua")),
        claim: Script::new("claim", include_str!("../lua/claim.lua")),
        renew: Script::new("renew", include_str!("../lua/renew.lua")),
        release: Script::new("pass", include_str!("../lua/pass.lua")),
        raise: Script::new("raise", include_str!("../lua/raise.lua")),
    },
    shares: HoldScripts {
        acquire: Script::new("take", include_str!("../lua/shares/take.lua")),
        claim: Script::new("claim", include_str!("../lua/shares/claim.lua")),
        renew: Script::new("renew", include_str!("../lua/shares/renew.lua")),
        release: Script::new("pass", include_str!("../lua/shares/pass.lua")),
        raise: Script::new("raise", include_str!("../lua/shares/raise.lua")),
    },
    batch: Script::new("gather", include_str!("../lua/gather.lua")),
    acquire_all: Script::new("take_all", include_str!("../lua/take_all.lua")),
    vote: Script::new("vote", include_str!("../lua/vote.lua")),
    unvote: Script::new("unvote", include_str!("../lua/unvote.lua")),
    adopt: Script::new("adopt", include_str!("../lua/adopt.lua")),
    change: Script::new("change", include_str!("../lua/shares/change.lua")),
    inspect: Script::new("look", include_str!("../lua/look.lua")),
    inspect_shared: Script::new("look", include_str!("../lua/shares/look.lua")),
});

/// What a line `--@splice <name>` stands for.
const FRAGMENTS: [(&str, &str); 17] = [
    ("issue", ISSUE),
    ("raise_counter", RAISE),
    ("bounded", include_str!("../lua/bounded.lua")),
    ("clocked", include_str!("../lua/clocked.lua")),
    ("occupy", include_str!("../lua/occupy.lua")),
    ("mine", include_str!("../lua/mine.lua")),
    ("common", include_str!("../lua/common.lua")),
    ("enter", include_str!("../lua/enter.lua")),
    ("promise", include_str!("../lua/promise.lua")),
    ("judge", include_str!("../lua/judge.lua")),
    ("crowd", include_str!("../lua/crowd.lua")),
    ("state", include_str!("../lua/shares/state.lua")),
    ("serve", include_str!("../lua/shares/serve.lua")),
    ("lengthen", include_str!("../lua/shares/lengthen.lua")),
    ("give", include_str!("../lua/give.lua")),
    ("hand_over", include_str!("../lua/hand_over.lua")),
    ("fingerprint", include_str!("../lua/fingerprint.lua")),
];

impl Script {
    fn new(name: &'static str, source: &str) -> Self {
        let text = splice(source);
        let sha = Bytes::from(sha1_smol::Sha1::from(&text).digest().to_string());
        Self { name, text, sha }
    }
}

/// Fragments are spliced, not loaded as functions: a script's text must be whole, and a call costs
/// more than a line. Comments stay behind, so that the server's cache holds only what runs.
fn splice(source: &str) -> String {
    let mut text = String::with_capacity(source.len());
    for line in source.lines() {
        let bare = line.trim_start();
        if let Some(name) = bare.strip_prefix("--@splice ") {
            let fragment = FRAGMENTS.iter().find(|(known, _)| *known == name);
            text.push_str(&splice(fragment.map_or("", |(_, text)| text)));
        } else if !bare.starts_with("--") && !bare.is_empty() {
            text.push_str(line);
            text.push('\n');
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sources() -> Vec<(&'static str, &'static str)> {
        let mut all = FRAGMENTS.to_vec();
        all.push(("take", include_str!("../lua/take.lua")));
        all.push(("vote", include_str!("../lua/vote.lua")));
        all.push(("gather", include_str!("../lua/gather.lua")));
        all.push(("unvote", include_str!("../lua/unvote.lua")));
        all.push(("take_all", include_str!("../lua/take_all.lua")));
        all.push(("claim", include_str!("../lua/claim.lua")));
        all.push(("renew", include_str!("../lua/renew.lua")));
        all.push(("pass", include_str!("../lua/pass.lua")));
        all.push(("adopt", include_str!("../lua/adopt.lua")));
        all.push(("raise", include_str!("../lua/raise.lua")));
        all.push(("look", include_str!("../lua/look.lua")));
        all.push(("shares/take", include_str!("../lua/shares/take.lua")));
        all.push(("shares/claim", include_str!("../lua/shares/claim.lua")));
        all.push(("shares/renew", include_str!("../lua/shares/renew.lua")));
        all.push(("shares/pass", include_str!("../lua/shares/pass.lua")));
        all.push(("shares/raise", include_str!("../lua/shares/raise.lua")));
        all.push(("shares/change", include_str!("../lua/shares/change.lua")));
        all.push(("shares/look", include_str!("../lua/shares/look.lua")));
        all
    }

    #[test]
    fn every_splice_names_a_fragment() {
        for (name, source) in sources() {
            for line in source.lines() {
                if let Some(wanted) = line.trim_start().strip_prefix("--@splice ") {
                    assert!(FRAGMENTS.iter().any(|(known, _)| *known == wanted), "{name}: {wanted}");
                }
            }
        }
        assert!(SCRIPTS.lock.acquire.text.contains("'INCR', fence"));
        assert!(SCRIPTS.inspect.text.starts_with("#!lua flags=no-writes\n"));
        assert!(!SCRIPTS.lock.release.text.contains("--"));
    }

    /// Beyond 10^14 Lua's own formatting drops digits: a token written so would be another token.
    #[test]
    fn trap_f7_no_number_is_formatted_by_lua() {
        // What may stand beside `..`: texts. Whatever holds a number has one of these names.
        let numbers =
            ["now", "token", "promise", "count", "place", "score", "life", "remaining", "rest", "seen"];
        for (name, source) in sources() {
            for (at, line) in source.lines().enumerate() {
                let code = line.split("--").next().unwrap_or("");
                for never in ["tostring", "cjson", "cmsgpack"] {
                    assert!(!code.contains(never), "{name}.lua:{}: {never}", at + 1);
                }
                if let Some((_, format)) = code.split_once("string.format(") {
                    let exact = format.matches("%.0f").count() + format.matches("%s").count();
                    assert_eq!(format.matches('%').count(), exact, "{name}.lua:{}: {format}", at + 1);
                }
                let words: Vec<&str> = code.split_whitespace().collect();
                for pair in words.windows(2) {
                    let (left, right) = (pair[0], pair[1]);
                    let beside = if right == ".." {
                        left
                    } else if left == ".." {
                        right
                    } else {
                        continue;
                    };
                    let bare = beside.trim_matches(|c: char| !c.is_alphanumeric() && c != '_');
                    assert!(!numbers.contains(&bare), "{name}.lua:{}: {beside} beside ..", at + 1);
                }
            }
        }
    }
}
