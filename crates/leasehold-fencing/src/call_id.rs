//! Recognizes the reply of another call.
//!
//! fred matches replies to commands by their order, but drops some, such as a list of three values that begins with
//! `message`. Each later call on that connection then gets the reply of the next one. A script therefore repeats a random
//! ID in its reply. An error reply need not come from the script, so `Session::confirm_reply_order` checks it instead.

use std::hash::{BuildHasher, RandomState};

use fred::error::{Error, ErrorKind};
use fred::types::Value;

/// The codes with which a server refuses a script because of its own state or the user's rights.
const GENERAL_REFUSALS: [&str; 6] = ["BUSY", "CLUSTERDOWN", "LOADING", "MASTERDOWN", "NOAUTH", "NOPERM"];

/// Consists of hexadecimal digits, so that fred cannot take a reply that begins with it for a message.
pub(crate) struct CallId(String);

impl CallId {
    pub(crate) fn new() -> Self {
        Self(format!("{:016x}", RandomState::new().hash_one(())))
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }

    /// Returns the values that follow the ID in `reply`. Fails if the reply does not begin with it.
    pub(crate) fn strip_from(&self, reply: Value) -> Result<Vec<Value>, Error> {
        match reply {
            Value::Array(mut values) if values.first().and_then(Value::as_bytes) == Some(self.as_bytes()) => {
                values.remove(0);
                Ok(values)
            }
            _ => Err(Error::new(
                ErrorKind::Protocol,
                "the fred client returned the reply of another call; the command may or may not have run; reconnect that \
                 client, and use `connect` instead of `new` to get a connection that is not shared",
            )),
        }
    }
}

/// Returns the error for a call whose error reply could not be checked, because the check failed with `cause`.
///
/// It keeps the kind and the first word of `cause`, by which callers decide whether to try again.
pub(crate) fn unconfirmed(cause: &Error) -> Error {
    let message = format!(
        "{}; the command may or may not have run, because the fred client may have returned the reply of another call; if \
         the server is healthy, reconnect that client, and use `connect` instead of `new` to get a connection that is not \
         shared",
        cause.details().trim_end_matches('.')
    );
    Error::new(cause.kind().clone(), message)
}

/// Like [`unconfirmed`], for a check that got an error reply.
pub(crate) fn refused(reply: &Error) -> Error {
    let code = reply.details().split(' ').next().unwrap_or_default();
    if GENERAL_REFUSALS.contains(&code) {
        return unconfirmed(reply);
    }
    // Callers must not act on the code of another call. NOSCRIPT would run the command twice.
    unconfirmed(&Error::new(
        ErrorKind::Protocol,
        format!("the check of an error failed ({})", reply.details()),
    ))
}
