//! The result of a health check.

use std::fmt;

use super::error::Error;

/// The state of a client and its servers, from [`Client::health`](crate::Client::health).
///
/// It displays as one line, such as `reachable, push working, 3 holds, 0 at risk, waits for 1 replica`.
#[derive(Debug, Clone)]
#[must_use = "the client may not be ready"]
pub struct Health {
    pub(crate) reachable: bool,
    pub(crate) error: Option<Error>,
    pub(crate) push: bool,
    /// `None` if the client waits for no replicas, and knows of none that it should wait for.
    pub(crate) replicas: Option<u32>,
    pub(crate) holds: usize,
    pub(crate) holds_at_risk: usize,
}

impl Health {
    /// Returns `true` if the server replied. In a cluster every primary must reply, and in a quorum a majority.
    #[must_use]
    pub fn is_reachable(&self) -> bool {
        self.reachable
    }

    /// Returns why no lock can be acquired: the server is not [reachable](Self::is_reachable), is a replica, is full,
    /// or has too few replicas.
    #[must_use]
    pub fn error(&self) -> Option<&Error> {
        self.error.as_ref()
    }

    /// Returns `true` if the server is reachable and can notify waiters. Otherwise waiters poll, which is slower.
    #[must_use]
    pub fn is_push_working(&self) -> bool {
        self.push
    }

    /// Returns how many replicas the client [waits for](crate::Ack). In a cluster, this is the lowest count of any primary.
    ///
    /// By default, the count falls while a replica is missing, and the client stays [ready](Self::is_ready).
    #[must_use]
    pub fn replicas(&self) -> u32 {
        self.replicas.unwrap_or(0)
    }

    /// Returns the number of this client's holds.
    #[must_use]
    pub fn holds(&self) -> usize {
        self.holds
    }

    /// Returns the number of holds that are [at risk](crate::HoldState::AtRisk), because their last renewal failed.
    #[must_use]
    pub fn holds_at_risk(&self) -> usize {
        self.holds_at_risk
    }

    /// Returns `true` if there is no [error](Self::error) and no hold is at risk. Locks work without push, so it is not
    /// required.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.error.is_none() && self.holds_at_risk == 0
    }
}

impl fmt::Display for Health {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.error {
            Some(error) if self.reachable => write!(f, "reachable, but cannot acquire locks ({error})")?,
            Some(error) => write!(f, "unreachable ({error})")?,
            None if self.push => f.write_str("reachable, push working")?,
            None => f.write_str("reachable, waiters poll")?,
        }
        let plural = if self.holds == 1 { "" } else { "s" };
        write!(f, ", {} hold{plural}, {} at risk", self.holds, self.holds_at_risk)?;
        match self.replicas {
            None => Ok(()),
            Some(1) => f.write_str(", waits for 1 replica"),
            Some(count) => write!(f, ", waits for {count} replicas"),
        }
    }
}
