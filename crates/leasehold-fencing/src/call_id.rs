//! Recognizes the reply of another call.
//!
//! fred matches replies to commands by their order, but drops some, such as a list of three values that begins with
//! `message`. Each later call on that connection then gets the reply of the next one. A script therefore repeats a random
//! ID in its reply.

use std::hash::{BuildHasher, RandomState};

use fred::error::{Error, ErrorKind};
use fred::types::Value;

use crate::redis_error::with_outcome;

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
            _ => {
                let message = "the fred client returned the reply of another call; if you manage that client, reconnect it";
                Err(with_outcome(ErrorKind::Protocol, message, true))
            }
        }
    }
}
