//! What all clients need to create lock handles.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use crate::base::{Keys, Kind};
use crate::engine::{self, Driver};
use crate::primitives::Lock;
use crate::types::{Error, Health};

#[derive(Clone)]
pub(super) struct Handles {
    pub(super) driver: Arc<Driver>,
    pub(super) defaults: Arc<Defaults>,
}

/// The initial options of a new lock handle.
#[derive(Debug, Clone)]
pub(super) struct Defaults {
    pub(super) prefix: String,
    pub(super) label: String,
    pub(super) lease: Duration,
    /// The user has not chosen the lease.
    pub(super) lease_may_grow: bool,
}

impl Handles {
    pub(super) fn named(&self, name: &str, kind: Kind) -> Result<Lock, Error> {
        let keys = Keys::new(&self.defaults.prefix, name);
        Ok(self.for_keys(
            keys.map_err(|error| Error::invalid(error.to_string()).with_lock(&abbreviate(name)))?
                .of_kind(kind),
        ))
    }

    pub(super) fn for_keys(&self, keys: Keys) -> Lock {
        let Defaults { lease, lease_may_grow, label, .. } = &*self.defaults;
        Lock::new(self.driver.clone(), keys, *lease, *lease_may_grow, label)
    }

    pub(super) async fn health(&self) -> Health {
        engine::health(&self.driver.context, &self.defaults.prefix).await
    }

    pub(super) fn address(&self) -> &str {
        self.driver.context.backend.address()
    }
}

/// Shortens an invalid name for its error, because it may have any length.
fn abbreviate(name: &str) -> String {
    const MAX_CHARS: usize = 64;
    name.char_indices()
        .nth(MAX_CHARS)
        .map_or_else(|| name.to_owned(), |(end, _)| format!("{}…", &name[..end]))
}

impl fmt::Debug for Handles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client")
            .field("address", &self.address())
            .field("defaults", &self.defaults)
            .finish_non_exhaustive()
    }
}
