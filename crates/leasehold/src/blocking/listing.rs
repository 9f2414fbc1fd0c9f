//! Blocking lists of locks and jobs.

use super::call::block_on;
use crate::{Error, Inspection};

/// An iterator over locks or jobs. An error means that the list is incomplete. See [`Listing`](crate::Listing).
#[derive(Debug)]
#[must_use = "an iterator does nothing unless it is consumed"]
pub struct Listing<T>(pub(super) crate::Listing<T>);

impl<T: Send> Iterator for Listing<T> {
    type Item = Result<T, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        block_on(self.0.next())
    }
}

/// One pass over the keyspace in small steps. See [`Scan`](crate::Scan).
#[derive(Debug)]
pub struct Scan(pub(super) crate::Scan);

impl Scan {
    forward! { Scan:
        /// Returns the only name that the pattern can match, if it has no wildcard.
        get fn exact_name() -> Option<String>;
        /// Returns `true` once the scan of every primary has ended or failed.
        get fn is_complete() -> bool;
    }

    /// Scans about 500 keys on each primary, and returns those that may be locks.
    ///
    /// # Errors
    ///
    /// See [`Scan::step`](crate::Scan::step).
    pub fn step(&mut self) -> Result<Vec<Result<FoundKey, Error>>, Error> {
        Ok(block_on(self.0.step())?.into_iter().map(|key| key.map(FoundKey)).collect())
    }
}

/// A key that a [`Scan`] has found. See [`FoundKey`](crate::FoundKey).
#[derive(Debug, Clone)]
pub struct FoundKey(crate::FoundKey);

impl FoundKey {
    forward! { FoundKey:
        /// Returns the Redis key.
        get fn key() -> &[u8];
        /// Returns the address of the primary on which the key was found.
        get fn server() -> &str;
        /// Reads the key, unless it is gone or not a lock.
        wait fn read() -> Option<Inspection>;
    }
}
