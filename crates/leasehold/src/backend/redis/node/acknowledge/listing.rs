//! Reads the replicas from `INFO`.

use crate::backend::redis::conn::connection::info_field;

/// What a server says about its replicas. It is only a hint, because a frozen replica stays online for a minute.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Listing {
    /// Of the `online` links, `proven` have acknowledged a write. The others may be loading their snapshot, may have had
    /// nothing to acknowledge yet, or may never do so, like `redis-cli --replica`.
    Shown { online: u32, proven: u32 },
    /// The server has links to replicas, but does not describe them.
    Unclear,
    /// The server refuses the command, or omits the section.
    Hidden,
}

impl Listing {
    /// A server that has not identified itself may be a proxy, which can send `INFO` and `WAIT` to different servers.
    pub(crate) fn parse(info: &str, is_identified: bool) -> Self {
        let links: Vec<_> = info.lines().filter_map(link_fields).collect();
        let Some(connected) = info_field(info, "connected_slaves:") else { return Self::Hidden };
        if connected != "0" && (links.is_empty() || !is_identified) {
            return Self::Unclear;
        }
        let (mut online, mut proven) = (0, 0);
        for fields in links {
            let field = |name| fields.split(',').find_map(|field| field.strip_prefix(name));
            // Kvrocks reports no state, and Dragonfly no offset.
            if field("state=").is_none_or(|state| state == "online") {
                online += 1;
                proven += u32::from(field("offset=") != Some("0"));
            }
        }
        Self::Shown { online, proven }
    }
}

/// Returns the fields of a line such as `slave0:ip=10.0.0.2,port=6379,state=online,offset=14,lag=0`.
fn link_fields(line: &str) -> Option<&str> {
    let (number, fields) = line.strip_prefix("slave")?.split_once(':')?;
    number.parse::<u32>().is_ok().then_some(fields)
}

#[cfg(test)]
mod tests;
