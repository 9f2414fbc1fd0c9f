//! Reads the replicas from `INFO`.

use crate::backend::redis::conn::connection::info_field;

/// What a server says about its replicas. It is only a hint, because a frozen replica stays online for a minute.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Listing {
    /// Of the `online` links, `proven` have acknowledged a write. The others may be loading their snapshot, or may have had
    /// nothing to acknowledge yet.
    Shown { online: u32, proven: u32 },
    /// The server has `online` replicas, but has no lines for them, or its lines may describe another server.
    Unproven { online: u32 },
    /// The lines are placeholders, or may describe another server, and none shows an online replica.
    Unclear,
    /// The server refuses the command, or omits the section.
    Hidden,
}

impl Listing {
    /// A server that has not identified itself may be a proxy, which can send `INFO` and `WAIT` to different servers.
    pub(crate) fn parse(info: &str, is_identified: bool) -> Self {
        let mut links: Vec<_> = info.lines().filter_map(link_fields).collect();
        match info_field(info, "connected_slaves:") {
            None => return Self::Hidden,
            Some("0") => return Self::Shown { online: 0, proven: 0 },
            Some(count) if links.is_empty() => return Self::unproven(count.parse().unwrap_or(0)),
            Some(_) => {}
        }
        let has = |link: &str, field| link.split(',').any(|other| other == field);
        // `redis-cli --replica` looks like this, and never acknowledges. So does the placeholder of some hosted services.
        links.retain(|link| !(has(link, "port=0") && has(link, "offset=0")));
        if links.is_empty() {
            return Self::Unclear;
        }
        let mut online = 0;
        let mut proven = 0;
        // Kvrocks reports no state, and Dragonfly no offset.
        for link in links.into_iter().filter(|link| has(link, "state=online") || !link.contains("state=")) {
            online += 1;
            proven += u32::from(!has(link, "offset=0"));
        }
        if is_identified { Self::Shown { online, proven } } else { Self::unproven(online) }
    }

    fn unproven(online: u32) -> Self {
        if online > 0 { Self::Unproven { online } } else { Self::Unclear }
    }
}

/// Returns the fields of a line such as `slave0:ip=10.0.0.2,port=6379,state=online,offset=14,lag=0`.
fn link_fields(line: &str) -> Option<&str> {
    let (number, fields) = line.strip_prefix("slave")?.split_once(':')?;
    number.parse::<u32>().is_ok().then_some(fields)
}

#[cfg(test)]
mod tests;
