//! Finds the host's time zone.
//!
//! jiff's own lookup cannot tell a host without a zone from one with a broken zone, and does not use the built-in
//! database on a host that has only some zone files.

use std::path::Path;
use std::{env, fs, io, iter};

use jiff::tz::{TimeZone, TimeZoneDatabase};

use super::text::quoted;
use super::zone::{Zone, same_rules};
use crate::base::text::clean;
use crate::types::error::Error;

/// Real zone files have a few kilobytes.
const MAX_FILE_BYTES: u64 = 1 << 20;
const MAX_LINKS: usize = 8;

pub(super) fn zone() -> Result<Zone, Error> {
    let system = jiff::tz::db();
    match env::var_os("TZ") {
        Some(value) => from_variable(system, &value.to_string_lossy()),
        None if cfg!(unix) => from_localtime(system, Path::new("/etc/localtime")),
        None => TimeZone::try_system()
            .ok()
            .and_then(|rules| Zone::find(system, rules.iana_name()?))
            .ok_or_else(|| Error::invalid("the host's time zone is unknown; name a zone, or set TZ")),
    }
}

/// Interprets the value of `TZ` as the C library does, except that an unknown zone is an error rather than UTC.
pub(super) fn from_variable(system: &TimeZoneDatabase, value: &str) -> Result<Zone, Error> {
    let value = clean(value);
    let value = value.strip_prefix(':').unwrap_or(value);
    if value == "/etc/localtime" {
        return from_localtime(system, Path::new(value));
    }
    if value.starts_with('/') {
        return from_file(system, Path::new(value)).map_err(|cause| {
            Error::invalid(format!(
                "the time zone file {} in the variable TZ is unusable: {cause}",
                quoted(value)
            ))
        });
    }
    Zone::find(system, if value.is_empty() { "UTC" } else { without_variant(value) })
        .or_else(|| Some(Zone::custom(TimeZone::posix(value).ok()?, value)))
        .ok_or_else(|| {
            Error::invalid(format!(
                "unknown time zone {} in the variable TZ; use an IANA name, such as Europe/Berlin or UTC",
                quoted(value)
            ))
        })
}

pub(super) fn from_localtime(system: &TimeZoneDatabase, path: &Path) -> Result<Zone, Error> {
    if fs::symlink_metadata(path).is_err_and(|error| error.kind() == io::ErrorKind::NotFound) {
        return Zone::named("UTC");
    }
    from_file(system, path).map_err(|cause| {
        Error::invalid(format!(
            "the host's time zone file {} is unusable: {cause}; name a zone, or set TZ",
            path.display()
        ))
    })
}

fn from_file(system: &TimeZoneDatabase, path: &Path) -> io::Result<Zone> {
    match (read(path), named_by_path(system, path)) {
        // The contents decide, as for cron: a file can be mounted over the target of the link.
        (Ok(rules), Some(zone)) if same_rules(&rules, &zone.rules) => Ok(zone),
        (Ok(rules), _) => Ok(Zone::recognize(system, rules)),
        // An image without zone files can still have the link.
        (Err(error), Some(zone)) if error.kind() == io::ErrorKind::NotFound => Ok(zone),
        (Err(error), _) => Err(error),
    }
}

fn read(path: &Path) -> io::Result<TimeZone> {
    let malformed = || io::Error::other("it is not a zone file");
    let metadata = fs::metadata(path)?;
    if !metadata.is_file() || metadata.len() > MAX_FILE_BYTES {
        return Err(malformed());
    }
    TimeZone::tzif("localtime", &fs::read(path)?).map_err(|_| malformed())
}

/// Returns the zone that `path`, or a link on the way to its file, names below a `zoneinfo` directory.
fn named_by_path(system: &TimeZoneDatabase, path: &Path) -> Option<Zone> {
    iter::successors(Some(path.to_owned()), |link| Some(link.parent()?.join(fs::read_link(link).ok()?)))
        .take(MAX_LINKS)
        .find_map(|path| Zone::find(system, without_variant(path.to_str()?.rsplit_once("zoneinfo/")?.1)))
}

/// The `posix` directory holds a second copy of each zone.
fn without_variant(name: &str) -> &str {
    name.strip_prefix("posix/").unwrap_or(name)
}
