//! The last argument of the `requests` command.

use std::str::FromStr;

/// How a request releases its lock.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Release {
    /// The request waits for the server's reply.
    Awaited,
    /// The request starts the release in another task.
    Spawned,
    /// The request drops the guard, and the library sends the release.
    Dropped,
}

impl FromStr for Release {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        match name {
            "Awaited" => Ok(Self::Awaited),
            "Spawned" => Ok(Self::Spawned),
            "Dropped" => Ok(Self::Dropped),
            _ => Err(format!("unknown release {name}")),
        }
    }
}
