//! What an error of the client library or the server means to a caller.

use fred::error::{Error, ErrorKind};

use super::acl;
use crate::backend::api::{BackendError, BackendErrorKind};

impl BackendError {
    pub(crate) fn new(why: BackendErrorKind, text: impl Into<String>, may_have_run: bool) -> Self {
        Self { kind: why, text: text.into(), may_have_run }
    }

    pub(crate) fn closed() -> Self {
        Self::new(BackendErrorKind::Closed, "the client was closed", false)
    }

    /// The server was a primary once, or will never be one: another may have its address by now.
    pub(crate) fn is_demotion(&self) -> bool {
        self.kind == BackendErrorKind::Refusing
            && ["READONLY", "MASTERDOWN"].iter().any(|word| self.text.starts_with(word))
    }

    pub(crate) fn protocol(text: impl Into<String>) -> Self {
        Self::new(BackendErrorKind::Protocol, text, true)
    }
}

/// Is it the server that speaks, and it does not know the script?
pub(crate) fn is_noscript(error: &Error) -> bool {
    error.details().starts_with("NOSCRIPT")
}

/// Whether the server replied, possibly with an error.
pub(crate) fn is_reply<T>(outcome: &Result<T, Error>) -> bool {
    let Err(error) = outcome else { return true };
    !matches!(error.kind(), ErrorKind::Timeout | ErrorKind::IO | ErrorKind::Canceled)
}

/// Any error of a call. `prefix` goes into the rule that would allow what was denied.
pub(crate) fn fault(error: &Error, prefix: &str) -> BackendError {
    from_server(error.details(), prefix).unwrap_or_else(|| from_client(error))
}

/// What a server's error means, by how it begins, and whether the script may have run: the first row
/// that fits counts. docs/failures.md has the same table, for people.
///
/// Nothing has happened when a script's *first write* is refused, and the scripts are written so that
/// every such refusal hits the first write (docs/protocol.md).
const TABLE: [(&str, BackendErrorKind, bool); 25] = [
    ("LOADING", BackendErrorKind::Refusing, false),
    ("READONLY", BackendErrorKind::Refusing, false),
    ("MASTERDOWN", BackendErrorKind::Refusing, false),
    ("NOMASTERLINK", BackendErrorKind::Refusing, false),
    ("NOREPLICAS", BackendErrorKind::Refusing, false),
    ("MISCONF", BackendErrorKind::Refusing, false),
    ("BUSY", BackendErrorKind::Refusing, false),
    ("CLUSTERDOWN", BackendErrorKind::Refusing, false),
    ("TRYAGAIN", BackendErrorKind::Refusing, false),
    ("ERR max number of clients", BackendErrorKind::Unavailable, false),
    ("OOM", BackendErrorKind::Full, false),
    ("NOPERM", BackendErrorKind::Denied, false),
    ("NOAUTH", BackendErrorKind::Denied, false),
    ("WRONGPASS", BackendErrorKind::Denied, false),
    ("ERR AUTH", BackendErrorKind::Denied, false),
    ("DENIED", BackendErrorKind::Denied, false),
    ("WRONGTYPE", BackendErrorKind::WrongType, false),
    // A waiter may stand in the queue.
    ("COUNTER", BackendErrorKind::Counter, true),
    ("ABSURD", BackendErrorKind::Absurd, false),
    // Only a cluster's node says so.
    ("MOVED", BackendErrorKind::Unfit, false),
    ("ASK", BackendErrorKind::Unfit, false),
    ("ERR DB index is out of range", BackendErrorKind::Unfit, false),
    ("CROSSSLOT", BackendErrorKind::Protocol, false),
    // To a script's digest; it is sent again with its text then.
    ("NOSCRIPT", BackendErrorKind::Protocol, false),
    ("ERR", BackendErrorKind::Protocol, true),
];

/// An error reply; `None` if these are not a server's words.
pub(crate) fn from_server(text: &str, prefix: &str) -> Option<BackendError> {
    let text = text.strip_prefix('-').unwrap_or(text);
    // An "unknown command" error repeats the arguments, and those of `AUTH` are the credentials.
    let text = text.split_once(", with args beginning with").map_or(text, |(error, _)| error);
    let fits =
        |begin: &str| text.strip_prefix(begin).is_some_and(|rest| !rest.starts_with(char::is_alphanumeric));
    let (_, mut why, mut may_have_run) = *TABLE.iter().find(|(begin, ..)| fits(begin))?;
    // A command that the user may not run, inside a script that did run up to there, as 7.0 and as later
    // releases word it.
    if text.contains("The user executing the script can't") || text.contains("ACL failure") {
        (why, may_have_run) = (BackendErrorKind::Denied, true);
    }
    let ours = ["COUNTER ", "ABSURD "].iter().find_map(|word| text.strip_prefix(word));
    let mut text = ours.unwrap_or(text).to_owned();
    if why == BackendErrorKind::Denied && (text.starts_with("NOPERM") || may_have_run) {
        text.push_str("; the user needs: ");
        text.push_str(&acl::rule(prefix));
    }
    Some(BackendError { kind: why, text, may_have_run })
}

/// What fred says for itself. Only two of its errors prove that nothing was sent.
fn from_client(error: &Error) -> BackendError {
    let details = error.details();
    let unsent = matches!(error.kind(), ErrorKind::Backpressure)
        || details.starts_with("Client is not initialized")
        || details.starts_with("Failed to send command to router");
    match error.kind() {
        ErrorKind::Timeout => BackendError::new(BackendErrorKind::TimedOut, "no reply in time", true),
        ErrorKind::Auth => BackendError::new(BackendErrorKind::Denied, details, false),
        // What fred makes of a connection that ends while it logs in.
        ErrorKind::Protocol if details == "Expected string." => {
            BackendError::new(BackendErrorKind::Unavailable, "the connection ended at the log-in", false)
        }
        ErrorKind::Protocol | ErrorKind::Parse => BackendError::protocol(details),
        ErrorKind::IO => {
            BackendError::new(BackendErrorKind::Unavailable, format!("the connection broke: {details}"), true)
        }
        _ if unsent => BackendError::new(BackendErrorKind::Unavailable, "not connected", false),
        _ => {
            BackendError::new(BackendErrorKind::Unavailable, format!("the connection broke: {details}"), true)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_word_decides() {
        let cases = [
            ("LOADING Redis is loading the dataset in memory", BackendErrorKind::Refusing, false),
            (
                "READONLY You can't write against a read only replica. script: abc",
                BackendErrorKind::Refusing,
                false,
            ),
            ("MISCONF Redis is configured to save RDB snapshots", BackendErrorKind::Refusing, false),
            ("NOREPLICAS Not enough good replicas to write.", BackendErrorKind::Refusing, false),
            ("BUSY Redis is busy running a script.", BackendErrorKind::Refusing, false),
            ("OOM command not allowed when used memory > 'maxmemory'.", BackendErrorKind::Full, false),
            (
                "NOPERM this user has no permissions to run the 'evalsha' command",
                BackendErrorKind::Denied,
                false,
            ),
            ("NOPERM ACL failure in script: no permissions", BackendErrorKind::Denied, true),
            ("NOAUTH Authentication required.", BackendErrorKind::Denied, false),
            ("WRONGTYPE {a}:queue is not a sorted set", BackendErrorKind::WrongType, false),
            ("COUNTER {a}:fence is out of range", BackendErrorKind::Counter, true),
            ("ABSURD mark 9007199254740991", BackendErrorKind::Absurd, false),
            ("ERR max number of clients reached", BackendErrorKind::Unavailable, false),
            ("ERR DB index is out of range", BackendErrorKind::Unfit, false),
            ("MOVED 3999 127.0.0.1:6381", BackendErrorKind::Unfit, false),
            (
                "ERR The user executing the script can't run this command or subcommand",
                BackendErrorKind::Denied,
                true,
            ),
            ("ERR user_script:3: attempt to index a nil value", BackendErrorKind::Protocol, true),
        ];
        for (text, why, may_have_run) in cases {
            let fault = from_server(text, "app:").unwrap();
            assert_eq!((fault.kind, fault.may_have_run), (why, may_have_run), "{text}");
        }
        assert!(from_server("Connection closed.", "").is_none());
        assert!(from_server("", "").is_none());
    }

    /// Every row has its own in the docs, in the same order, and the docs have no other.
    #[test]
    fn trap_f33_the_table_is_that_of_the_docs() {
        let docs = include_str!("../../../../../../docs/failures.md");
        let (_, docs) = docs.split_once("## What the server says\n").unwrap();
        let rows = docs.lines().filter(|line| line.starts_with("| `")).collect::<Vec<_>>();
        assert_eq!(rows.len(), TABLE.len());
        for (row, (begin, ..)) in rows.into_iter().zip(TABLE) {
            let fault = from_server(&format!("{begin} and more"), "").unwrap();
            let yes = |yes| if yes { "yes" } else { "no" };
            let (again, changed) = (yes(fault.is_temporary()), yes(fault.may_have_run));
            let kind = crate::Error::from(fault).kind();
            assert!(row.starts_with(&format!("| `{begin}` | `{kind:?}` | {again} | {changed} |")), "{row}");
        }
    }

    #[test]
    fn a_denial_names_the_rule() {
        let fault =
            from_server("NOPERM this user has no permissions to run the 'evalsha' command", "app:").unwrap();
        assert!(fault.text.contains("~app:* ~{app:* &app:push:* +evalsha"), "{}", fault.text);
        let fault = from_server("NOAUTH Authentication required.", "app:").unwrap();
        assert!(!fault.text.contains("app:"), "a rule would not help: {}", fault.text);
    }

    #[test]
    fn a_server_that_was_demoted_is_left_and_one_that_loads_is_not() {
        for (text, is) in [("READONLY no writes", true), ("MASTERDOWN no link", true), ("LOADING", false)] {
            assert_eq!(from_server(text, "").unwrap().is_demotion(), is, "{text}");
        }
    }

    #[test]
    fn only_what_was_never_sent_is_certain_not_to_have_run() {
        let not_sent = Error::new(ErrorKind::Unknown, "Client is not initialized.");
        assert!(!fault(&not_sent, "").may_have_run);
        for kind in [ErrorKind::IO, ErrorKind::Canceled, ErrorKind::Timeout, ErrorKind::Unknown] {
            assert!(fault(&Error::new(kind, "x"), "").may_have_run);
        }
    }

    #[test]
    fn the_client_librarys_own_errors_have_their_meaning() {
        let why = |kind, text: &'static str| fault(&Error::new(kind, text), "").kind;
        assert_eq!(why(ErrorKind::Auth, "x"), BackendErrorKind::Denied);
        assert_eq!(why(ErrorKind::Parse, "x"), BackendErrorKind::Protocol);
        assert_eq!(why(ErrorKind::Protocol, "x"), BackendErrorKind::Protocol);
        assert_eq!(
            why(ErrorKind::Protocol, "Expected string."),
            BackendErrorKind::Unavailable,
            "cut off at the log-in"
        );
    }
}
