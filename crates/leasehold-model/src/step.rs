//! The inputs of a server, as data.

use crate::{Bytes, ClientId};

/// One input of a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Sets the clock, in microseconds since the Unix epoch.
    SetTime(i64),
    /// Opens a connection.
    Connect(ClientId),
    /// Sends a command. A closed connection is ignored.
    Request(ClientId, Vec<Bytes>),
    /// Closes a connection.
    Disconnect(ClientId),
}
