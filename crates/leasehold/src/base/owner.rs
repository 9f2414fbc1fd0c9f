//! Owner IDs. Each acquisition uses a new one, which is valid for a single hold.

use std::fmt;
use std::str::FromStr;

use uuid::Uuid;

/// `<client UUID>:<counter>`. A hold belongs to its guard, not to a thread or task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct OwnerId {
    pub(crate) client: Uuid,
    pub(crate) count: u64,
}

impl OwnerId {
    /// Returns the 16 bytes that identify this owner in a token: the client's UUID, with the counter added to its
    /// low half (wrapping). A store can keep them without a text column.
    pub(crate) fn holder(self) -> [u8; 16] {
        let (high, low) = self.client.as_u64_pair();
        Uuid::from_u64_pair(high, low.wrapping_add(self.count)).into_bytes()
    }
}

impl fmt::Display for OwnerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.client, self.count)
    }
}

/// The string is not an owner ID of this library.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("invalid owner ID")]
pub(crate) struct ParseOwnerError;

impl FromStr for OwnerId {
    type Err = ParseOwnerError;

    fn from_str(text: &str) -> Result<Self, ParseOwnerError> {
        let (client, count) = text.split_once(':').ok_or(ParseOwnerError)?;
        Ok(Self {
            client: Uuid::try_parse(client).map_err(|_| ParseOwnerError)?,
            count: count.parse().map_err(|_| ParseOwnerError)?,
        })
    }
}

#[cfg(test)]
mod tests;
