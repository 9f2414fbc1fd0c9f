//! Writes and reads what fred's error says about a failed call. `leasehold` uses this too. It is not a part of the stable
//! API.
//!
//! fred's error has only a kind and a text. An error reply begins with the server's code. For a call without a reply of its
//! own, the kind says whether the failure is temporary, and the end of the text says whether the command may have run.

use std::fmt::Display;

use fred::error::{Error, ErrorKind};

const MAY_HAVE_RUN: &str = "the command may or may not have run";
const NOT_RUN: &str = "the command has not run";

/// The codes with which a server refuses a script for now, before its first write.
const TEMPORARY_REFUSALS: [&str; 8] =
    ["BUSY", "LOADING", "MASTERDOWN", "MISCONF", "NOMASTERLINK", "NOREPLICAS", "READONLY", "TRYAGAIN"];

/// Returns the error of a call without a reply of its own. The kinds `IO`, `Timeout` and `Cluster` are temporary.
///
/// If the command may have run, omits each clause of `message` that advises to try again. Such advice is meant for requests
/// that are safe to repeat, and would apply an `INCR` twice.
#[must_use]
pub fn with_outcome(kind: ErrorKind, message: impl Display, may_have_run: bool) -> Error {
    if !may_have_run {
        return Error::new(kind, format!("{message}; {NOT_RUN}"));
    }
    let message = message.to_string();
    let mut clauses = message.split("; ");
    let cause = clauses.next();
    let advice = clauses.filter(|clause| !clause.contains("try again"));
    Error::new(kind, cause.into_iter().chain(advice).chain([MAY_HAVE_RUN]).collect::<Vec<_>>().join("; "))
}

/// Converts the error of a command that follows a write of the same call.
#[cfg(feature = "issue")]
pub(crate) fn after_write(error: &Error) -> Error {
    let details = error.details();
    let message = outcome(error).and(details.rsplit_once("; ")).map_or(details, |(message, _)| message);
    with_outcome(error.kind().clone(), message, true)
}

/// Returns whether the command may have run, or `None` for an error that does not come from [`with_outcome`].
fn outcome(error: &Error) -> Option<bool> {
    match error.details().rsplit("; ").next()? {
        MAY_HAVE_RUN => Some(true),
        NOT_RUN => Some(false),
        _ => None,
    }
}

pub(crate) fn is_temporary(error: &Error) -> bool {
    let has_temporary_kind = matches!(error.kind(), ErrorKind::IO | ErrorKind::Timeout | ErrorKind::Cluster);
    // A `MOVED` reply has the kind `Cluster` too, but reaches the caller only if the client cannot follow it.
    (has_temporary_kind && outcome(error).is_some()) || TEMPORARY_REFUSALS.contains(&code(error))
}

pub(crate) fn may_have_run(error: &Error) -> bool {
    let code = code(error);
    let is_refusal = TEMPORARY_REFUSALS.contains(&code) || code == "OOM";
    outcome(error).unwrap_or(!is_refusal)
}

fn code(error: &Error) -> &str {
    let reply = unwrap_script_error(error.details()).trim_start_matches('-');
    reply.split(' ').next().unwrap_or_default()
}

/// Removes what Redis 6 and Kvrocks put before the error of a command in a script, as in
/// `ERR Error running script (call to f_<digest>): @user_script:3: @user_script: 3: -OOM ...`.
#[must_use]
pub fn unwrap_script_error(reply: &str) -> &str {
    let call =
        reply.strip_prefix("ERR Error running script (").or(reply.strip_prefix("ERR running script ("));
    let call = call.and_then(|rest| rest.split_once("): "));
    let mut reply = call.map_or(reply, |(_, rest)| rest);
    while let Some((_line, rest)) = reply.strip_prefix("@user_script:").and_then(|rest| rest.split_once(": "))
    {
        reply = rest;
    }
    reply.strip_prefix("Invalid argument: ").filter(|rest| rest.starts_with("WRONGTYPE")).unwrap_or(reply)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_error_of_a_command_that_has_not_run_advises_to_try_again() {
        let message = "no connection; if that server has failed, try again later; check its address";
        let details = |may_have_run| with_outcome(ErrorKind::IO, message, may_have_run).details().to_owned();
        assert_eq!(details(false), format!("{message}; {NOT_RUN}"));
        assert_eq!(details(true), format!("no connection; check its address; {MAY_HAVE_RUN}"));
    }

    #[test]
    fn an_error_tells_whether_it_is_temporary_and_whether_the_command_may_have_run() {
        let reply = |text| Error::new(ErrorKind::Unknown, text);
        let of_redis_6 =
            "ERR Error running script (call to f_0): @user_script:1: @user_script: 1: -READONLY You can't";
        for (error, expected) in [
            (with_outcome(ErrorKind::Timeout, "no reply", true), (true, true)),
            (with_outcome(ErrorKind::IO, "no connection", false), (true, false)),
            (with_outcome(ErrorKind::Cluster, "CLUSTERDOWN The cluster is down", true), (true, true)),
            (with_outcome(ErrorKind::Unknown, "LOADING Redis is loading", true), (true, true)),
            (with_outcome(ErrorKind::Auth, "NOAUTH Authentication required", true), (false, true)),
            (with_outcome(ErrorKind::Canceled, "the client is closed", false), (false, false)),
            (Error::new(ErrorKind::Cluster, "MOVED 1 127.0.0.1:1"), (false, true)),
            (reply("BUSY Redis is busy"), (true, false)),
            (reply(of_redis_6), (true, false)),
            (reply("OOM command not allowed"), (false, false)),
            (reply("BUSYGROUP Consumer Group name already exists"), (false, true)),
            (reply("NOGROUP No such key 'READONLY '"), (false, true)),
        ] {
            assert_eq!((is_temporary(&error), may_have_run(&error)), expected, "{error}");
        }
    }
}
