//! The part of a URL that decides where the locks are.

use std::collections::BTreeSet;
use std::fmt;

use leasehold::ConnectionInfo;

use super::address;
use super::file::File;
use crate::exit::{self, Failure};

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
        self.canonical_hosts() == other.canonical_hosts()
            && self.sentinel_service == other.sentinel_service
            && self.database == other.database
    }

    /// Returns the hosts, with `localhost` written as its address.
    fn canonical_hosts(&self) -> BTreeSet<String> {
        let canonical = |host: &String| {
            host.strip_prefix("localhost:").map_or_else(|| host.clone(), |port| format!("127.0.0.1:{port}"))
        };
        self.hosts.iter().map(canonical).collect()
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

/// Fails if `REDIS_URL` selects other locks than the file. An application's shell often has its own `REDIS_URL`.
pub(super) fn check_agreement(file: &File, redis_url: &str) -> Result<(), Failure> {
    let (Some(path), Some(file_url)) = (&file.path, &file.url) else { return Ok(()) };
    // An invalid URL in the file names no server, and the caller reports an invalid `REDIS_URL`.
    let (Ok(in_file), Ok(in_variable)) = (address::parse_url(file_url), address::parse_url(redis_url)) else {
        return Ok(());
    };
    let (in_file, in_variable) = (Location::of(&in_file), Location::of(&in_variable));
    if in_file.agrees_with(&in_variable) {
        return Ok(());
    }
    let hidden_difference = if in_file.to_string() != in_variable.to_string() {
        ""
    } else if in_file.hosts != in_variable.hosts {
        ", with another list of hosts"
    } else {
        ", with another Sentinel service"
    };
    let message = format!(
        "REDIS_URL ({in_variable}) and {} ({in_file}{hidden_difference}) select different locks; to use the file, start the \
         command with `env -u REDIS_URL`, or else set LEASEHOLD_URL to the URL of the server that has the locks",
        path.display()
    );
    Err(Failure::new(exit::CONFIG, message))
}
