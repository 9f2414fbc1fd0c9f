//! Converts the errors of the server and of fred into [`BackendError`]s.

use std::borrow::Cow;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use fred::error::{Error, ErrorKind};
use fred::types::config::ConnectionConfig;
use leasehold_fencing::redis_error::unwrap_script_error;

use super::io_cause::{self, CLOSED_DURING_LOGIN};
use super::loading::Loading;
use super::{acl, cluster};
use crate::backend::api::BackendError;
use crate::backend::api::BackendErrorKind::{
    self, BadCounter, Denied, OutOfMemory, Protocol, Refusing, TimedOut, TokenOutOfRange, Unavailable,
    Unsupported, WrongType,
};

const CLUSTER_NODE: &str =
    "{server} is a cluster node; connect to it with a `Client`, and do not set another topology";
const MISSING_PERMISSION: &str = "{server} denied a permission ({reply}); the user needs: ";

/// For each start of an error reply: the kind, whether the script may have changed something, and the message.
/// The first match applies. A test compares this table with docs/internals/faults.md.
///
/// The scripts are written so that a refusal hits their first write, and so changes nothing. But a reply that
/// [ends the connection](ends_connection) may belong to another call.
#[rustfmt::skip]
const SERVER_ERRORS: [(&str, BackendErrorKind, bool, &str); 28] = [
    ("LOADING", Refusing, false, "{server} is still loading its data (LOADING); try again later"),
    ("READONLY", Refusing, false, "{server} is a read-only replica (READONLY); connect to the primary"),
    ("MASTERDOWN", Refusing, false, "{server} is a replica without a primary (MASTERDOWN); connect to the primary"),
    ("NOMASTERLINK", Refusing, false, "{server} is a replica without a primary (NOMASTERLINK); connect to the primary"),
    ("NOREPLICAS", Refusing, false, "{server} has too few replicas to accept writes (NOREPLICAS); check its replicas"),
    ("MISCONF", Refusing, false, "{server} refuses writes because it cannot save to disk (MISCONF); check its log"),
    ("BUSY", Refusing, false, "{server} is blocked by a long-running script (BUSY); try again later"),
    ("CLUSTERDOWN", Refusing, true, "the cluster behind {server} is down (CLUSTERDOWN); try again later"),
    ("TRYAGAIN", Refusing, false, "the cluster behind {server} is moving keys (TRYAGAIN); try again later"),
    ("ERR max number of clients", Unavailable, false, "{server} has too many connections; raise its maxclients"),
    ("ERR max concurrent connections", Unavailable, false, "{server} has too many connections; close some, or raise its limit"),
    ("OOM", OutOfMemory, false, "{server} is out of memory (OOM); free some memory or raise its maxmemory"),
    ("NOPERM", Denied, false, MISSING_PERMISSION),
    ("NOAUTH", Denied, true, "{server} requires a password; put it in the URL or use `ClientBuilder::credentials`"),
    ("WRONGPASS", Denied, false, "{server} rejected the user name or password ({reply}); check both, and that the user is enabled"),
    ("ERR AUTH", Denied, false, "{server} has no password, but one was given; remove it or add a user name"),
    ("DENIED", Denied, false, "{server} is in protected mode and accepts only local clients; set a password on it"),
    ("WRONGTYPE", WrongType, false, "a key on {server} has the wrong type: {detail}; use another name or a prefix"),
    // The owner may have joined the queue.
    ("COUNTER", BadCounter, true, "a fencing counter on {server} is unusable: {detail}; set it to the last issued token"),
    ("ABSURD", TokenOutOfRange, false, "{detail}; correct the token in the store"),
    ("MOVED", Unsupported, false, CLUSTER_NODE),
    ("ASK", Unsupported, false, CLUSTER_NODE),
    ("ERR DB index is out of range", Unsupported, false, "{server} has no database with that number; correct the URL"),
    ("ERR SELECT is not allowed", Unsupported, false, "{server} is in a cluster, which has only database 0; check the URL"),
    ("CROSSSLOT", Protocol, false, "{server} cannot use keys of several slots at once (CROSSSLOT); use one hash tag"),
    // Normally handled by sending the script's source.
    ("NOSCRIPT", Protocol, false, "{server} does not have the script (NOSCRIPT); try again"),
    ("unsupported command", Protocol, false, "{server} returned an error: {reply}"),
    ("ERR", Protocol, true, "{server} returned an error: {detail}"),
];

const UNTRUSTED: &str = "the certificate of {server} is not trusted; supply the certificate of its CA \
    with `ClientBuilder::authorities`";
/// The advice for a certificate with another name. The router replaces it if a Sentinel chose the address.
pub(crate) const USE_LISTED_NAME: &str = "use a name that it lists";
const UNRESOLVED: &str =
    "cannot connect to {server}: the host name cannot be resolved; check the URL and DNS";

/// Messages for DNS and TLS failures. fred keeps only the `Debug` form of these errors, so each row matches a
/// part of that. The first match applies.
#[rustfmt::skip]
const TRANSPORT_ERRORS: [(&str, &str); 14] = [
    ("failed to lookup address", UNRESOLVED),
    ("Failed to resolve", UNRESOLVED),
    ("InvalidCertificate(Expired", "the certificate of {server} has expired; renew it, or correct this machine's clock"),
    ("InvalidCertificate(NotValidYet", "the certificate of {server} is not valid yet; check this machine's clock"),
    ("InvalidCertificate(NotValidForName", "the certificate of {server} was issued for another host name; \
        use a name that it lists"),
    ("InvalidCertificate(Revoked", "the certificate of {server} was revoked; replace it"),
    ("InvalidCertificate(", UNTRUSTED),
    ("AlertReceived(CertificateRequired", "{server} requires a client certificate; supply one and its private key"),
    ("AlertReceived(UnknownCA", "{server} does not trust the client certificate; use one from a CA that it trusts"),
    ("AlertReceived(", "{server} rejected the TLS handshake; check the client certificate and the server's log"),
    ("PeerIncompatible", "{server} offers no supported TLS version or cipher; enable TLS 1.2 or 1.3 on it"),
    ("InvalidMessage(", "{server} did not reply in TLS; check the port, or use redis:// instead of rediss://"),
    ("InvalidDnsName", "the host name of {server} is not valid for TLS; correct the URL"),
    ("tls handshake eof", "{server} closed the connection during the TLS handshake; check that the port uses TLS"),
];

/// Converts the errors of one server, whose address appears in the messages.
#[derive(Clone)]
pub(crate) struct ErrorDecoder {
    pub(crate) address: String,
    /// The key prefix, for the ACL rule in permission errors.
    pub(crate) prefix: String,
    pub(crate) uses_tls: bool,
    /// The version from the last handshake. The ACL rule depends on it.
    pub(crate) version: Arc<Mutex<Option<acl::Version>>>,
    /// Records each `LOADING`, whether a command or a connection attempt has got it.
    pub(crate) loading: Arc<Loading>,
}

impl ErrorDecoder {
    /// Records the `redis_version` that the server reports, such as `7.0.15`.
    pub(crate) fn set_version(&self, version: Option<&str>) {
        let mut numbers = version.unwrap_or_default().split('.').map_while(|number| number.parse().ok());
        *self.version.lock().unwrap_or_else(PoisonError::into_inner) = numbers.next().zip(numbers.next());
    }

    /// Returns the server's version, if it has reported one.
    pub(crate) fn version(&self) -> Option<acl::Version> {
        *self.version.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Converts the error of a command.
    pub(crate) fn command(&self, error: &Error) -> BackendError {
        if error.details().starts_with("WRONGPASS") {
            // The reply to a renewed login. The next connection attempt shows whether the refusal lasts.
            let message = format!("the connection to {} was lost: a new login was refused", self.address);
            return BackendError::maybe_applied(Unavailable, message);
        }
        let failure = Failure::of(error);
        let specific = self.specific(error).map(|decoded| BackendError {
            may_have_run: decoded.may_have_run || failure == Failure::SharedReply,
            ..decoded
        });
        specific.unwrap_or_else(|| match error.kind() {
            ErrorKind::Timeout => BackendError::timed_out(&self.address),
            _ if failure == Failure::NotSent => self.disconnected(),
            _ => {
                let message = format!("the connection to {} was lost: {}", self.address, cause(error));
                BackendError::maybe_applied(Unavailable, message).with_detail(io_cause::of(error))
            }
        })
    }

    /// Converts the error of a connection attempt.
    pub(crate) fn connect(&self, error: &Error) -> BackendError {
        if let Some(specific) = self.specific(error) {
            return specific.without_effect();
        }
        let (kind, cause) = match error.kind() {
            ErrorKind::Timeout => (TimedOut, "timed out".to_owned()),
            _ => (Unavailable, cause(error)),
        };
        // A plain port never answers a TLS handshake, and a TLS port drops a plain client.
        let was_dropped = cause == CLOSED || error.details().contains("ConnectionReset");
        let hint = match kind {
            TimedOut if self.uses_tls => "; check the address, and that the port uses TLS",
            Unavailable if was_dropped && !self.uses_tls => {
                "; if the port uses TLS, use rediss:// in the URL"
            }
            _ => "",
        };
        BackendError::not_applied(kind, format!("cannot connect to {}: {cause}{hint}", self.address))
            .with_detail(io_cause::of(error))
    }

    /// Converts the error of a login. Hosted services and proxies refuse `AUTH` with a plain `ERR`.
    pub(crate) fn login(&self, error: &Error) -> BackendError {
        let decoded = self.connect(error);
        let reply = trim_reply(error.details());
        if decoded.kind != Protocol || !reply.starts_with("ERR ") {
            return decoded;
        }
        let message = format!("{} rejected the login ({reply}); check the credentials", self.address);
        BackendError::not_applied(Denied, message)
    }

    /// Returns the error for a cluster node that is used as a standalone server.
    pub(crate) fn cluster_node(&self) -> BackendError {
        BackendError::not_applied(Unsupported, CLUSTER_NODE.replace("{server}", &self.address))
    }

    pub(crate) fn disconnected(&self) -> BackendError {
        let message = format!("there is no connection to {}; the client is reconnecting", self.address);
        BackendError::not_applied(Unavailable, message)
    }

    /// Converts an error reply. Returns `None` if it does not start with a known error code.
    pub(crate) fn reply(&self, reply: &str) -> Option<BackendError> {
        let reply = &*with_code(reply);
        // Some proxies put `ERR` before this code.
        let reply = reply.strip_prefix("ERR ").filter(|rest| rest.starts_with("CROSSSLOT")).unwrap_or(reply);
        let (detail, &(_, mut kind, mut may_have_run, mut template)) =
            SERVER_ERRORS.iter().find_map(|row| {
                let detail =
                    reply.strip_prefix(row.0).filter(|rest| !rest.starts_with(char::is_alphanumeric))?;
                Some((detail.trim_start(), row))
            })?;
        if code(reply) == "LOADING" {
            self.loading.note();
        }
        // A command was denied inside a script, which ran up to that point. Redis 6 and 7.0 have their own wording.
        if reply.contains("The user executing the script can't") || reply.contains("ACL failure") {
            kind = Denied;
            may_have_run = true;
            template = MISSING_PERMISSION;
        }
        let message = template.replace("{server}", &self.address);
        let mut message = message.replace("{reply}", reply).replace("{detail}", detail);
        if template == MISSING_PERMISSION {
            message += &acl::advice(&self.prefix, self.version());
        }
        if let Some(advice) = advice_for_non_local_key(reply) {
            message = format!("{message}; {advice}");
        }
        let redirect = cluster::redirect(reply).map(Box::new);
        Some(BackendError { kind, message, may_have_run, is_reply: true, redirect, detail: None })
    }

    /// Converts the errors whose message is the same for a command and a connection attempt.
    fn specific(&self, error: &Error) -> Option<BackendError> {
        let address = &self.address;
        let details = error.details();
        self.reply(details).or_else(|| match error.kind() {
            ErrorKind::Auth => Some(BackendError::not_applied(
                Denied,
                format!("{address} rejected the login: {}", cause(error)),
            )),
            ErrorKind::Protocol if details == CLOSED_DURING_LOGIN => None,
            ErrorKind::Protocol | ErrorKind::Parse => Some(BackendError::maybe_applied(
                Protocol,
                format!(
                    "{address} did not reply in the Redis protocol; check the port, and whether it uses TLS"
                ),
            )),
            _ => {
                let (_, template) = TRANSPORT_ERRORS.iter().find(|(part, _)| details.contains(part))?;
                let message = template.replace("{server}", address);
                Some(BackendError::maybe_applied(Unavailable, message).with_detail(io_cause::of(error)))
            }
        })
    }
}

const CLOSED: &str = "connection closed";

/// Returns a short, lower-case description of an error, without Rust debug syntax.
fn cause(error: &Error) -> String {
    let details = trim_reply(error.details());
    // An operating system error looks like `Os { code: 111, kind: ConnectionRefused, message: "..." }`.
    let os_message = details.split_once("message: \"").and_then(|(_, rest)| rest.split('"').next());
    let cause = match os_message {
        Some(message) => message,
        None if error.is_canceled()
            || details == CLOSED_DURING_LOGIN
            || details.contains("UnexpectedEof") =>
        {
            CLOSED
        }
        None if details.contains(['{', '(']) => {
            tracing::debug!(details, "unrecognised I/O error");
            "network error"
        }
        None => details,
    };
    cause.trim_end_matches('.').to_lowercase()
}

/// Removes the parts of an error reply that must not or need not be shown.
fn trim_reply(reply: &str) -> &str {
    // An "unknown command" error repeats the arguments, and those of `AUTH` are the credentials.
    let reply = reply.split_once(", with args beginning with").map_or(reply, |(start, _)| start);
    // An error inside a script ends with the script's digest and a line number.
    let location = reply.rsplit_once(" script: ").filter(|(_, end)| end.contains(", on @user_script"));
    unwrap_script_error(location.map_or(reply, |(start, _)| start)).trim_start_matches('-').trim_end()
}

/// Returns the code of an error reply. Redis 6 and Kvrocks omit `ERR` from the errors of a command in a script.
pub(crate) fn code(reply: &str) -> &str {
    leading_code(trim_reply(reply)).unwrap_or("ERR")
}

fn leading_code(reply: &str) -> Option<&str> {
    reply.split(' ').next().filter(|word| word.bytes().all(|byte| byte.is_ascii_uppercase()))
}

/// Trims an error reply, and adds the code that Redis 6 omits from some of the errors in a script.
fn with_code(reply: &str) -> Cow<'_, str> {
    let trimmed = trim_reply(reply);
    let has_code = leading_code(trimmed).is_some();
    if has_code || !reply.contains("@user_script") { trimmed.into() } else { format!("ERR {trimmed}").into() }
}

/// What an error of fred says about its command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Failure {
    /// The server has replied to this command with the error.
    Reply,
    /// The reply has [ended the connection](ends_connection), and may belong to another command. This one may have run.
    SharedReply,
    NotSent,
    /// The command may have run.
    NoReply,
}

impl Failure {
    pub(crate) fn of(error: &Error) -> Self {
        use ErrorKind::{Auth, Backpressure, Cluster, Config, InvalidArgument, InvalidCommand, Unknown};
        // fred gives the kind `Unknown` to most replies, but also to errors of its own.
        const UNSENT: [&str; 2] = ["Client is not initialized", "Failed to send command to router"];
        const UNANSWERED: [&str; 3] =
            ["channel closed", "Failed to route command", "Too many failed write attempts"];
        let is_one_of = |starts: &[&str]| starts.iter().any(|start| error.details().starts_with(start));
        match error.kind() {
            Backpressure => Self::NotSent,
            _ if is_one_of(&UNSENT) => Self::NotSent,
            _ if is_one_of(&UNANSWERED) => Self::NoReply,
            // This is the reply to a renewed login, which fred passes to all calls in flight.
            _ if is_one_of(&["WRONGPASS"]) => Self::NoReply,
            _ if ends_connection(error) => Self::SharedReply,
            Auth | Cluster | Config | InvalidArgument | InvalidCommand | Unknown => Self::Reply,
            _ => Self::NoReply,
        }
    }
}

/// Returns `true` for the replies at which fred closes the connection. It gives that error to every call in flight,
/// including those that the server has run.
pub(crate) fn ends_connection(error: &Error) -> bool {
    // Any crate in the program can enable fred's feature `custom-reconnect-errors`, which adds this field.
    static HAS_FEATURE: LazyLock<bool> =
        LazyLock::new(|| format!("{:?}", ConnectionConfig::default()).contains("reconnect_errors"));
    let is_one_of = |codes: &[&str]| codes.iter().any(|code| error.details().starts_with(code));
    is_one_of(&["CLUSTERDOWN", "NOAUTH", "WRONGPASS"])
        || (is_one_of(&["LOADING", "READONLY"]) && *HAS_FEATURE)
}

/// Returns the remedy if an error reply says that a script has used a key of another hash slot.
///
/// After one such script, the named versions give this reply to every script (valkey-io/valkey#5191).
pub(crate) fn advice_for_non_local_key(reply: &str) -> Option<&'static str> {
    // Valkey 9.1 has the first wording, and 9.0 the second.
    let wordings = ["access a non local key", "access keys that don't hash to the same slot"];
    wordings.iter().any(|wording| reply.contains(wording)).then_some(
        "if every script fails, restart that node, as Valkey 9.0.0 to 9.0.7 and 9.1.0 to 9.1.3 need after a script has \
         used keys of two hash slots",
    )
}

/// Returns `true` if an error reply shows that the server is a replica.
pub(crate) fn is_demotion(reply: &str) -> bool {
    ["READONLY", "MASTERDOWN"].iter().any(|code| trim_reply(reply).starts_with(code))
}

/// Returns `true` if the server replied, possibly with an error.
pub(crate) fn is_reply<T>(result: &Result<T, Error>) -> bool {
    let Err(error) = result else { return true };
    matches!(Failure::of(error), Failure::Reply | Failure::SharedReply)
}

#[cfg(test)]
mod tests;
