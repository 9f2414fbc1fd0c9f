//! Looks up time zones, and gives each an identity that does not depend on its name or on the host.

use std::iter;

use jiff::Timestamp;
use jiff::tz::{TimeZone, TimeZoneDatabase};

use super::text::quoted;
use crate::base::text::clean;
use crate::types::error::Error;

const MAX_NAME_BYTES: usize = 64;

/// 2026-01-01 00:00 UTC. An identity covers only the past, because each release of the zone database revises the
/// future. Stored fingerprints depend on this value.
const IDENTITY_UNTIL: i64 = 1_767_225_600;

/// 2037-01-01 00:00 UTC. Old zone files list no changes after that year.
const COMPARE_UNTIL: i64 = 2_114_380_800;

/// Entries of a zone database that are not places.
const PLACEHOLDERS: [&str; 4] = ["Etc/Unknown", "Factory", "localtime", "posixrules"];

/// Zones that share their rules with less populous places, so that London's file is not named after Guernsey.
const PREFERRED: [&str; 20] = [
    "Africa/Johannesburg",
    "Africa/Lagos",
    "Africa/Nairobi",
    "America/Panama",
    "America/Phoenix",
    "America/Puerto_Rico",
    "America/Toronto",
    "Asia/Bangkok",
    "Asia/Dubai",
    "Asia/Riyadh",
    "Asia/Singapore",
    "Europe/Belgrade",
    "Europe/Berlin",
    "Europe/Brussels",
    "Europe/London",
    "Europe/Paris",
    "Europe/Prague",
    "Europe/Rome",
    "Europe/Zurich",
    "Pacific/Auckland",
];

#[derive(Clone)]
pub(super) struct Zone {
    pub(super) name: String,
    pub(super) rules: TimeZone,
    /// A hash of the offsets since 1970, which is also how the zone database tells zones from aliases.
    pub(super) identity: [u8; 20],
}

impl Zone {
    pub(super) fn named(name: &str) -> Result<Self, Error> {
        let name = clean(name);
        if name.len() > MAX_NAME_BYTES {
            return Err(Error::invalid(format!(
                "the name of the time zone is too long: {} bytes, and the limit is {MAX_NAME_BYTES}",
                name.len()
            )));
        }
        Self::find(jiff::tz::db(), name).ok_or_else(|| {
            Error::invalid(format!(
                "unknown time zone {}; use an IANA name, such as Europe/Berlin, America/New_York or UTC",
                quoted(name)
            ))
        })
    }

    /// Looks in `system`, then in the built-in database.
    pub(super) fn find(system: &TimeZoneDatabase, name: &str) -> Option<Self> {
        if !is_presentable(name) || PLACEHOLDERS.iter().any(|other| other.eq_ignore_ascii_case(name)) {
            return None;
        }
        let built_in = TimeZoneDatabase::bundled().get(name).ok();
        let rules = match &built_in {
            // Mounting a host's /etc/localtime into a container overwrites the file that it links to, Etc/UTC.
            Some(fixed) if fixed.following(Timestamp::MIN).next().is_none() => fixed.clone(),
            _ => system.get(name).ok().or_else(|| built_in.clone())?,
        };
        // Distributions disagree about the history of some zones, and the built-in copy is the same everywhere.
        let identity = identity(built_in.as_ref().unwrap_or(&rules));
        Some(Self { name: rules.iana_name().unwrap_or(name).to_owned(), rules, identity })
    }

    /// Returns a zone that is not in any database, and is shown as `label` if possible.
    pub(super) fn custom(rules: TimeZone, label: &str) -> Self {
        let name = if is_presentable(label) { label } else { "localtime" };
        Self { name: name.to_owned(), identity: identity(&rules), rules }
    }

    /// Names the contents of a zone file after a zone with the same rules, so that it shares that zone's identity.
    pub(super) fn recognize(system: &TimeZoneDatabase, rules: TimeZone) -> Self {
        let name = if same_rules(&rules, &TimeZone::UTC) {
            Some("UTC".to_owned())
        } else {
            name_in(system, &rules).or_else(|| name_in(&TimeZoneDatabase::bundled(), &rules))
        };
        match name.and_then(|name| Self::find(system, &name)) {
            Some(zone) => Self { rules, ..zone },
            None => Self::custom(rules, "localtime"),
        }
    }
}

fn name_in(database: &TimeZoneDatabase, rules: &TimeZone) -> Option<String> {
    let history = |zone: &TimeZone| zone.following(Timestamp::MIN).next().map(|change| change.timestamp());
    let name = database
        .available()
        .filter_map(|name| database.get(name.as_str()).ok())
        .filter(|zone| same_rules(zone, rules) && zone.location().is_some())
        .filter_map(|zone| {
            let name = zone.iana_name()?.to_owned();
            // Of several names for one set of rules, prefer the one that a host is most likely to have.
            let minor = !PREFERRED.contains(&name.as_str());
            Some((history(&zone) != history(rules), minor, !zone.is_primary(), name))
        })
        .min();
    // The database would otherwise keep every zone in memory.
    database.reset();
    name.map(|(.., name)| name)
}

pub(super) fn same_rules(one: &TimeZone, other: &TimeZone) -> bool {
    offsets(one, COMPARE_UNTIL).eq(offsets(other, COMPARE_UNTIL))
}

fn identity(rules: &TimeZone) -> [u8; 20] {
    let mut hash = sha1_smol::Sha1::new();
    for (since, offset) in offsets(rules, IDENTITY_UNTIL) {
        hash.update(&since.to_be_bytes());
        hash.update(&offset.to_be_bytes());
    }
    hash.digest().bytes()
}

/// Lists each offset since 1970 with its start, leaving out changes of the abbreviation alone.
fn offsets(rules: &TimeZone, until: i64) -> impl Iterator<Item = (i64, i32)> {
    let changes = rules
        .following(Timestamp::UNIX_EPOCH)
        .map(|change| (change.timestamp().as_second(), change.offset().seconds()));
    let mut current = None;
    iter::once((0, rules.to_offset(Timestamp::UNIX_EPOCH).seconds()))
        .chain(changes)
        .take_while(move |(since, _)| *since < until)
        .filter(move |(_, offset)| current.replace(*offset) != Some(*offset))
}

fn is_presentable(name: &str) -> bool {
    (1..=MAX_NAME_BYTES).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_graphic())
}
