//! What the Sentinels say about the health of the primary.

use std::time::Duration;

use fred::types::Value;

use crate::backend::redis::codec::cluster::field;
use crate::backend::redis::conn::Address;
use crate::backend::redis::routing::vote::Vote;
use crate::base::Moment;

/// A Sentinel pings the primary every second. A count falls only after a wait of this length, so a younger reply is
/// from after the start of that wait.
const MAX_PING_AGE: Duration = Duration::from_secs(2);

pub(crate) struct Sentinels {
    /// One entry per listed Sentinel.
    latest: Vec<Latest>,
    /// The most replicas that any Sentinel has listed. It still applies when the client is cut off from all of them.
    most_replicas: u32,
}

impl Sentinels {
    pub(crate) fn new(count: usize) -> Self {
        Self { latest: vec![Latest::Pending; count], most_replicas: 0 }
    }

    pub(super) fn note_reply(&mut self, index: usize, status: Status) {
        self.most_replicas = self.most_replicas.max(status.replicas);
        self.latest[index] = Latest::Replied(status);
    }

    pub(super) fn note_failure(&mut self, index: usize) {
        self.latest[index] = Latest::Failed;
    }

    pub(crate) fn most_replicas(&self) -> u32 {
        self.most_replicas
    }

    /// Returns how many Sentinels the latest request has failed on.
    pub(crate) fn failures(&self) -> usize {
        self.latest.iter().filter(|latest| matches!(latest, Latest::Failed)).count()
    }

    /// Returns the votes on `server` of the Sentinels that were asked at `since` or later.
    pub(crate) fn votes(&self, server: &Address, since: Moment) -> Vec<Vote> {
        let vote = |latest: &Latest| match latest {
            Latest::Replied(status) if status.asked_at >= since => Some(status.vote(server)),
            _ => None,
        };
        self.latest.iter().filter_map(vote).collect()
    }
}

/// The latest result of asking one Sentinel.
#[derive(Clone)]
enum Latest {
    Pending,
    Failed,
    Replied(Status),
}

#[derive(Clone)]
pub(super) struct Status {
    asked_at: Moment,
    /// Includes the replicas that are down.
    replicas: u32,
    /// While the Sentinel leads a failover, this becomes the promoted replica.
    primary: Address,
    is_healthy: bool,
    /// The primary that the Sentinel is replacing.
    replaces: Option<Address>,
}

impl Status {
    /// `state` is the reply to `SENTINEL MASTER`. An imitation of Sentinel may lack some of its fields.
    pub(super) fn new(asked_at: Moment, state: &Value, primary: Address) -> Self {
        let text = |name| field(state.clone(), name);
        let flags = text("flags").unwrap_or_else(|| "master".to_owned());
        let ping_age = text("last-ok-ping-reply").and_then(|millis| millis.parse().ok());
        let monitored = || Some(Address::new(&text("ip")?, text("port")?.parse().ok()?));
        let is_failing_over = flags.split(',').any(|flag| flag == "failover_in_progress");
        Self {
            asked_at,
            replicas: text("num-slaves").and_then(|count| count.parse().ok()).unwrap_or(0),
            is_healthy: flags == "master"
                && ping_age.is_none_or(|age| Duration::from_millis(age) < MAX_PING_AGE),
            replaces: is_failing_over.then(|| monitored().unwrap_or_else(|| primary.clone())),
            primary,
        }
    }

    /// Returns the Sentinel's vote on whether the announced address `server` is still the primary.
    fn vote(&self, server: &Address) -> Vote {
        match &self.replaces {
            Some(old) if old == server => Vote::Veto,
            // The Sentinel has just promoted the server. Its flags still describe the old primary.
            Some(_) if self.primary == *server => Vote::Yes,
            None if self.primary == *server && self.is_healthy => Vote::Yes,
            _ => Vote::No,
        }
    }
}
