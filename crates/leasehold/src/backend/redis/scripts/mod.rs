//! The Lua scripts.
//!
//! The entry points are in `lock/` (exclusive locks), `shared/` (read-write locks, semaphores, numbered
//! permits, latches and barriers), `job/` (slots and jobs) and `quorum/`.
//! Each begins with its keys, arguments, replies, first write and counterparts in `codec/`. For `job/`, `lib/job.lua`
//! has the common parts.
//!
//! The first write matters because a full or read-only server decides there whether the script may write at all.
//! On Redis 6, an `HDEL` without effect replaces each `PEXPIRE` that would have none.
//!
//! `lib/` has the functions that the entry points include. `docs/internals/protocol.md` describes the stored data.

mod assemble;
#[cfg(test)]
pub(super) mod lookup;
#[cfg(test)]
mod tests;

use std::sync::LazyLock;

use fred::bytes::Bytes;

use self::assemble::Library;
use crate::base::Kind;

pub(super) struct Script {
    /// The `script` label in metrics and logs. Labels are stable, so some differ from the file names.
    pub(super) name: &'static str,
    pub(super) text: String,
    /// The SHA-1 of `text`, for `EVALSHA`.
    pub(super) sha: Bytes,
}

/// The scripts that exist once for exclusive locks and once for the shared kinds.
pub(super) struct HoldScripts {
    pub(super) acquire: LazyLock<Script>,
    pub(super) claim: LazyLock<Script>,
    pub(super) renew: LazyLock<Script>,
    pub(super) release: LazyLock<Script>,
    pub(super) raise: LazyLock<Script>,
    pub(super) batch: LazyLock<Script>,
}

pub(super) struct Scripts {
    lock: HoldScripts,
    shared: HoldScripts,
    pub(super) acquire_all: LazyLock<Script>,
    pub(super) vote: LazyLock<Script>,
    pub(super) unvote: LazyLock<Script>,
    pub(super) adopt: LazyLock<Script>,
    pub(super) observe: LazyLock<Script>,
    pub(super) probe: LazyLock<Script>,
    pub(super) touch: LazyLock<Script>,
    pub(super) untrack: LazyLock<Script>,
    pub(super) proclaim: LazyLock<Script>,
    pub(super) change: LazyLock<Script>,
    pub(super) inspect: LazyLock<Script>,
    pub(super) inspect_shared: LazyLock<Script>,
    pub(super) describe: LazyLock<Script>,
    pub(super) stop: LazyLock<Script>,
    pub(super) check_shares: LazyLock<Script>,
    pub(super) check_slot: LazyLock<Script>,
    pub(super) start_attempt: LazyLock<Script>,
    pub(super) record_success: LazyLock<Script>,
    pub(super) record_failure: LazyLock<Script>,
    pub(super) register_job: LazyLock<Script>,
    pub(super) stop_attempt: LazyLock<Script>,
    pub(super) retry_slot: LazyLock<Script>,
    pub(super) pause_job: LazyLock<Script>,
    pub(super) forget_job: LazyLock<Script>,
}

impl Scripts {
    pub(super) fn of(&self, kind: Kind) -> &HoldScripts {
        if kind == Kind::Lock { &self.lock } else { &self.shared }
    }
}

/// Each script is assembled at its first use. Assembling all of them takes longer than a short-lived process needs
/// to acquire and release a lock.
macro_rules! script {
    ($name:literal, $file:literal) => {
        LazyLock::new(|| Script::new(&LIBRARY, $name, include_str!($file)))
    };
}

static LIBRARY: LazyLock<Library> = LazyLock::new(Library::load);

pub(super) static SCRIPTS: Scripts = Scripts {
    lock: HoldScripts {
        acquire: script!("take", "lock/acquire.lua"),
        claim: script!("claim", "lock/claim.lua"),
        renew: script!("renew", "lock/renew.lua"),
        release: script!("pass", "lock/release.lua"),
        raise: script!("raise", "lock/raise.lua"),
        batch: script!("gather", "lock/batch.lua"),
    },
    shared: HoldScripts {
        acquire: script!("take", "shared/acquire.lua"),
        claim: script!("claim", "shared/claim.lua"),
        renew: script!("renew", "shared/renew.lua"),
        release: script!("pass", "shared/release.lua"),
        raise: script!("raise", "shared/raise.lua"),
        batch: script!("gather", "shared/batch.lua"),
    },
    acquire_all: script!("take_all", "lock/acquire_all.lua"),
    vote: script!("vote", "quorum/vote.lua"),
    unvote: script!("unvote", "quorum/unvote.lua"),
    adopt: script!("adopt", "lock/adopt.lua"),
    observe: script!("observe", "lock/observe.lua"),
    probe: script!("probe", "lock/probe.lua"),
    touch: script!("touch", "lock/touch.lua"),
    untrack: script!("untrack", "lock/untrack.lua"),
    proclaim: script!("proclaim", "lock/proclaim.lua"),
    change: script!("change", "shared/change.lua"),
    inspect: script!("look", "lock/inspect.lua"),
    inspect_shared: script!("look", "shared/inspect.lua"),
    describe: script!("describe", "lock/describe.lua"),
    stop: script!("stop", "lock/stop.lua"),
    check_shares: script!("check_shares", "shared/check.lua"),
    check_slot: script!("check_slot", "job/check_slot.lua"),
    start_attempt: script!("start_attempt", "job/start_attempt.lua"),
    record_success: script!("record_success", "job/record_success.lua"),
    record_failure: script!("record_failure", "job/record_failure.lua"),
    register_job: script!("register_job", "job/register_job.lua"),
    stop_attempt: script!("stop_attempt", "job/stop_attempt.lua"),
    retry_slot: script!("retry_slot", "job/retry_slot.lua"),
    pause_job: script!("pause_job", "job/pause_job.lua"),
    forget_job: script!("forget_job", "job/forget_job.lua"),
};

impl Script {
    fn new(library: &Library, name: &'static str, source: &str) -> Self {
        // A unit test assembles every script. If one were invalid anyway, its calls would fail without a panic.
        let text = library
            .assemble(source)
            .unwrap_or_else(|error| format!("return redis.error_reply([[ERR invalid script: {error}]])"));
        let sha = Bytes::from(sha1_smol::Sha1::from(&text).digest().to_string());
        Self { name, text, sha }
    }
}
