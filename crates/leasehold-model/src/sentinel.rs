//! The replies of a Sentinel.

use leasehold_testkit::Reply;

use crate::Bytes;
use crate::arguments::{Outcome, upper, wrong_arguments};
use crate::commands::bulk;

/// What one Sentinel reports. The model holds no elections, so its caller sets this.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Monitored {
    /// The name of the group.
    pub name: String,
    /// The `host:port` of the primary.
    pub primary: String,
    /// The epoch of the last failover, or zero after `SENTINEL MONITOR`.
    pub epoch: u64,
    /// The setting `down-after-milliseconds`.
    pub down_after: u64,
    /// The number of replicas that the Sentinel has ever seen, including those that are down.
    pub replicas: usize,
    /// The milliseconds since the primary last answered a ping.
    pub last_ping_reply: u64,
    /// This Sentinel leads a failover that has not ended.
    pub is_failing_over: bool,
}

impl Monitored {
    /// The milliseconds between two pings: a second, and half a period of the Sentinel's timer.
    pub const PING_INTERVAL: u64 = 1_050;

    fn flags(&self) -> String {
        // `down_after` counts from the first ping without a reply.
        let is_down = self.last_ping_reply > Self::PING_INTERVAL + self.down_after;
        let flags = [(is_down, "s_down"), (true, "master"), (self.is_failing_over, "failover_in_progress")];
        flags.into_iter().filter_map(|(is_set, flag)| is_set.then_some(flag)).collect::<Vec<_>>().join(",")
    }
}

pub(crate) fn run(monitored: Option<&Monitored>, arguments: &[Bytes]) -> Outcome {
    let [question, name] = arguments else { return Err(wrong_arguments("sentinel")) };
    let monitored = monitored.filter(|monitored| monitored.name.as_bytes() == name);
    let address = monitored.and_then(|monitored| monitored.primary.rsplit_once(':'));
    match (&*upper(question), monitored.zip(address)) {
        ("GET-MASTER-ADDR-BY-NAME", None) => Ok(Reply::Nil),
        ("GET-MASTER-ADDR-BY-NAME", Some((_, (host, port)))) => {
            Ok(Reply::Array(vec![bulk(host), bulk(port)]))
        }
        ("MASTER", None) => Err("ERR No such master with that name".into()),
        ("MASTER", Some((monitored, (host, port)))) => {
            let fields = [
                ("name", monitored.name.clone()),
                ("ip", host.to_owned()),
                ("port", port.to_owned()),
                ("flags", monitored.flags()),
                ("last-ok-ping-reply", monitored.last_ping_reply.to_string()),
                ("down-after-milliseconds", monitored.down_after.to_string()),
                ("config-epoch", monitored.epoch.to_string()),
                ("num-slaves", monitored.replicas.to_string()),
            ];
            Ok(Reply::Array(fields.into_iter().flat_map(|(name, value)| [bulk(name), bulk(value)]).collect()))
        }
        (question, _) => Err(format!("ERR unknown subcommand '{question}'")),
    }
}
