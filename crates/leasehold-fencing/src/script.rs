//! Assembles and runs Lua scripts.

use std::time::Duration;

use fred::bytes::Bytes;
use fred::error::Error;
use fred::types::Value;
use tokio::time::Instant;

use crate::call_id::CallId;
use crate::lua;
use crate::transport::Transport;

/// The longest expiry that a script sets, which is about a century. The server rejects one near [`Duration::MAX`].
pub(crate) const MAX_EXPIRY: Duration = Duration::from_hours(100 * 366 * 24);

/// The fragments that a script can insert with a `--@include name` line.
const FRAGMENTS: [(&str, &str); 5] = [
    ("command_size", include_str!("lua/command_size.lua")),
    ("issue", lua::ISSUE),
    ("mark", include_str!("lua/mark.lua")),
    ("raise_counter", lua::RAISE),
    ("server_time", include_str!("lua/server_time.lua")),
];

/// Expands the includes in `source`. An unknown include is left unchanged; a test checks that there are none.
fn assemble(source: &str) -> String {
    let fragment = |line: &str| {
        let name = line.trim().strip_prefix("--@include ")?;
        FRAGMENTS.iter().find(|(known, _)| *known == name).map(|(_, text)| *text)
    };
    source.split_inclusive('\n').map(|line| fragment(line).unwrap_or(line)).collect()
}

pub(crate) struct Script {
    text: String,
    sha: String,
    has_effect: fn(&Value) -> bool,
}

impl Script {
    /// `has_effect` tells whether the replicas must acknowledge a reply, which still has its call ID.
    pub(crate) fn new(source: &str, has_effect: fn(&Value) -> bool) -> Self {
        let text = assemble(source);
        let sha = sha1_smol::Sha1::from(&text).digest().to_string();
        Self { text, sha, has_effect }
    }

    /// Runs the script on the server of the first key, and sends its text if that server has not cached it.
    ///
    /// The script gets a [`CallId`] before `arguments`, and must reply with an error or a list that begins with that ID.
    /// Returns the rest of the list. `policy_at` is an index of `arguments`, for [`Transport::send`].
    pub(crate) async fn call(
        &self,
        transport: &dyn Transport,
        timeout: Option<Duration>,
        keys: &[&[u8]],
        arguments: &[&[u8]],
        policy_at: Option<usize>,
    ) -> Result<Vec<Value>, Error> {
        // The script, the number of keys, the keys and the call ID come first.
        let policy_at = policy_at.map(|index| keys.len() + 3 + index);
        let started = Instant::now();
        let key = keys.first().copied().unwrap_or_default();
        let send = |command, arguments| {
            let remaining = timeout.map(|timeout| timeout.saturating_sub(started.elapsed()));
            transport.send(command, key, arguments, policy_at, remaining, self.has_effect)
        };
        let id = CallId::new();
        let with_script = |script: &str| {
            let key_count = keys.len().to_string();
            let all = [script.as_bytes(), key_count.as_bytes()]
                .into_iter()
                .chain(keys.iter().copied())
                .chain([id.as_bytes()])
                .chain(arguments.iter().copied());
            all.map(Bytes::copy_from_slice).collect()
        };
        let reply = match send("EVALSHA", with_script(&self.sha)).await {
            Err(error) if error.details().starts_with("NOSCRIPT") => {
                send("EVAL", with_script(&self.text)).await
            }
            reply => reply,
        };
        id.strip_from(reply?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCRIPTS: [(&str, &str); 6] = [
        ("claim", lua::CLAIM),
        ("call", lua::CALL),
        ("current", include_str!("issue/scripts/current.lua")),
        ("issue", include_str!("issue/scripts/issue.lua")),
        ("raise", include_str!("issue/scripts/raise.lua")),
        ("fenced", include_str!("redis/fenced.lua")),
    ];

    /// Also writes the scripts to the directory in `LEASEHOLD_LUA_OUT`, if set, for `luacheck`.
    #[test]
    fn assembled_scripts_have_no_unknown_includes() {
        for (name, source) in SCRIPTS {
            let text = assemble(source);
            assert!(!text.contains("--@"), "{name} has an unknown include:\n{text}");
            if let Some(directory) = std::env::var_os("LEASEHOLD_LUA_OUT") {
                std::fs::create_dir_all(&directory).unwrap();
                let file = std::path::Path::new(&directory).join(format!("fencing_{name}.lua"));
                std::fs::write(file, text).unwrap();
            }
        }
    }
}
