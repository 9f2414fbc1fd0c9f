//! Reads the replicas from `INFO replication`.

use crate::backend::redis::conn::connection::info_field;

/// What a server says about its replicas. It is only a hint, because a frozen replica stays online for a minute.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Listing {
    /// This many replicas should be able to acknowledge a write.
    Online(u32),
    /// The server has links to replicas, but does not show one that can acknowledge.
    Unclear,
    /// The server refuses the command, or omits the section.
    Hidden,
}

impl Listing {
    /// A server that has not identified itself may be a proxy, which can send `INFO` and `WAIT` to different servers.
    pub(super) fn parse(info: &str, is_identified: bool) -> Self {
        let online = info.lines().filter(|line| can_acknowledge(line)).count();
        match info_field(info, "connected_slaves:") {
            None => Self::Hidden,
            Some("0") => Self::Online(0),
            Some(_) if online == 0 || !is_identified => Self::Unclear,
            Some(_) => Self::Online(online.try_into().unwrap_or(u32::MAX)),
        }
    }
}

/// Checks a line such as `slave0:ip=10.0.0.2,port=6379,state=online,offset=14,lag=0`.
fn can_acknowledge(line: &str) -> bool {
    let Some((name, fields)) = line.split_once(':') else { return false };
    let field = |name| fields.split(',').find_map(|field| field.strip_prefix(name));
    let is_replica = name.strip_prefix("slave").is_some_and(|number| number.parse::<u32>().is_ok());
    // `redis-cli --replica` has the port 0, and never acknowledges. Kvrocks reports no state.
    is_replica && field("port=") != Some("0") && field("state=").is_none_or(|state| state == "online")
}

#[cfg(test)]
mod tests;
