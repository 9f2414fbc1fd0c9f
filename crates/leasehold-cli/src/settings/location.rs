//! The part of a URL that decides where the locks are.

use std::collections::BTreeSet;
use std::fmt;

use leasehold::ConnectionInfo;

use super::address;
use super::file::File;
use crate::log;

/// Displays as the first host and the database, which are no secrets.
pub(crate) struct Location<'a> {
    address: &'a str,
    hosts: BTreeSet<String>,
    sentinel_service: Option<&'a str>,
    database: u8,
}

impl<'a> Location<'a> {
    pub(crate) fn of(url: &'a ConnectionInfo) -> Self {
        let (hosts, sentinel_service, database) = url.__location();
        Self { address: url.address(), hosts, sentinel_service, database }
    }

    fn agrees_with(&self, other: &Self) -> bool {
        self.hosts == other.hosts
            && self.sentinel_service == other.sentinel_service
            && self.database == other.database
    }
}

impl fmt::Display for Location<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.database {
            0 => write!(f, "{}", self.address),
            database => write!(f, "{}, database {database}", self.address),
        }
    }
}

/// Warns if `REDIS_URL` selects other locks than the file. An application's shell often has its own `REDIS_URL`.
pub(super) fn warn_if_replaced(file: &File, redis_url: &str) {
    let (Some(path), Some(file_url)) = (&file.path, &file.url) else { return };
    // An invalid URL in the file names no server, and the caller reports an invalid `REDIS_URL`.
    let (Ok(replaced), Ok(used)) = (address::parse_url(file_url), address::parse_url(redis_url)) else {
        return;
    };
    let (replaced, used) = (Location::of(&replaced), Location::of(&used));
    if replaced.agrees_with(&used) {
        return;
    }
    let hidden_difference = if replaced.to_string() != used.to_string() {
        ""
    } else if replaced.hosts != used.hosts {
        ", with another list of hosts"
    } else {
        ", with another Sentinel service"
    };
    tracing::warn!(
        target: log::INTERACTIVE,
        "REDIS_URL ({used}) replaces the server in {} ({replaced}{hidden_difference}); unset REDIS_URL to use the file, \
         or set LEASEHOLD_URL to keep using {used}",
        path.display()
    );
}
