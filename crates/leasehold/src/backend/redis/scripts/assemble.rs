//! Builds the text of a script from its entry point and the functions in `lib/`.
//!
//! Redis scripts cannot load modules, so each script must contain every function that it calls. The line
//! `--@include a b` inserts the library functions `a` and `b`, after the library functions that they call.
//! Functions that are already in scope are not inserted again.
//!
//! Lua creates a closure for every function definition that it runs, on each call of the script. An include
//! therefore belongs after the fast paths, or inside the branch that needs it. The same works within a
//! library function.
//!
//! The assembler does not parse Lua. It relies on indentation to find where functions and blocks end, and
//! `.ci/lua` checks its output for missing and unused definitions.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use leasehold_fencing::lua::{ISSUE, RAISE};

const LIBRARY: [&str; 29] = [
    include_str!("lib/base.lua"),
    include_str!("lib/bounded.lua"),
    include_str!("lib/fingerprint.lua"),
    include_str!("lib/hand_over.lua"),
    include_str!("lib/job.lua"),
    include_str!("lib/job_failure.lua"),
    include_str!("lib/job_pause.lua"),
    include_str!("lib/job_schedule.lua"),
    include_str!("lib/job_start.lua"),
    include_str!("lib/latch.lua"),
    include_str!("lib/liveness.lua"),
    include_str!("lib/lock_acquire.lua"),
    include_str!("lib/lock_release.lua"),
    include_str!("lib/notify.lua"),
    include_str!("lib/numbers.lua"),
    include_str!("lib/queue.lua"),
    include_str!("lib/record.lua"),
    include_str!("lib/redisson.lua"),
    include_str!("lib/release.lua"),
    include_str!("lib/shared_acquire.lua"),
    include_str!("lib/shared_grants.lua"),
    include_str!("lib/shared_hand_over.lua"),
    include_str!("lib/shared_record.lua"),
    include_str!("lib/shared_release.lua"),
    include_str!("lib/shared_uncontended.lua"),
    include_str!("lib/success.lua"),
    include_str!("lib/token.lua"),
    include_str!("lib/until_free.lua"),
    include_str!("lib/waiters.lua"),
];

/// Everything that a script can include, by name.
pub(super) struct Library(pub(super) BTreeMap<&'static str, Definition>);

pub(super) struct Definition {
    source: &'static str,
    /// The names that `source` calls without including them itself. Some are not library functions. They are found at the
    /// first use, because a short-lived process needs only a part of the library.
    calls: OnceLock<Vec<&'static str>>,
}

/// A script that is being assembled.
#[derive(Default)]
struct Output<'a> {
    text: String,
    /// The included names that are in scope, each with the indentation of its block. The innermost block is last.
    scope: Vec<(&'a str, usize)>,
}

impl Library {
    pub(super) fn load() -> Self {
        Self::parse(&LIBRARY)
    }

    pub(super) fn parse(files: &[&'static str]) -> Self {
        let functions = files.iter().flat_map(|file| file.split_inclusive("\nend\n")).filter_map(|source| {
            let (name, _) = source.split_once("\nlocal function ")?.1.split_once('(')?;
            Some((name, source))
        });
        let all = functions.chain([("ISSUE", ISSUE), ("RAISE", RAISE)]);
        Self(all.map(|(name, source)| (name, Definition { source, calls: OnceLock::new() })).collect())
    }

    /// Expands the includes in `source`, and drops comments and blank lines so that the server caches only
    /// code. Fails if an include is unknown.
    pub(super) fn assemble(&self, source: &str) -> Result<String, String> {
        let mut output = Output::default();
        self.expand(source, 0, &mut output)?;
        Ok(output.text)
    }

    fn expand<'a>(&self, source: &'a str, margin: usize, output: &mut Output<'a>) -> Result<(), String> {
        let padding = " ".repeat(margin);
        for line in source.lines() {
            let indent = margin + line.len() - line.trim_ascii_start().len();
            if is_code(line) {
                while output.scope.pop_if(|(_, block)| *block > indent).is_some() {}
                output.text.extend([&padding, line, "\n"]);
            } else {
                includes(line).try_for_each(|name| self.include(name, indent, output))?;
            }
        }
        Ok(())
    }

    fn include<'a>(&self, name: &'a str, indent: usize, output: &mut Output<'a>) -> Result<(), String> {
        let definition = self.0.get(name).ok_or_else(|| format!("unknown include {name}"))?;
        if output.scope.iter().any(|&(included, _)| included == name) {
            return Ok(());
        }
        output.scope.push((name, indent));
        let callees = definition.calls.get_or_init(|| calls(definition.source));
        for callee in callees.iter().filter(|callee| self.0.contains_key(*callee)) {
            self.include(callee, indent, output)?;
        }
        self.expand(definition.source, indent, output)
    }
}

fn is_code(line: &str) -> bool {
    let line = line.trim_ascii_start();
    !line.is_empty() && !line.starts_with("--")
}

fn includes(line: &str) -> impl Iterator<Item = &str> {
    line.trim_ascii_start().strip_prefix("--@include").unwrap_or_default().split_ascii_whitespace()
}

fn calls(source: &str) -> Vec<&str> {
    let included: Vec<_> = source.lines().flat_map(includes).collect();
    source
        .lines()
        .filter(|line| is_code(line))
        .flat_map(|line| line.split_inclusive('(').filter_map(|part| part.strip_suffix('(')))
        .filter_map(|part| part.rsplit(|c: char| !c.is_ascii_alphanumeric() && c != '_' && c != '.').next())
        .filter(|name| !included.contains(name))
        .collect()
}
