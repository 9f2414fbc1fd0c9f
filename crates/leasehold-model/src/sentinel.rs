//! The replies of a Sentinel.

use leasehold_testkit::Reply;

use crate::Bytes;
use crate::arguments::{Outcome, upper, wrong_arguments};
use crate::commands::bulk;

/// What one Sentinel reports. The model holds no elections, so its caller sets this.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Monitored {
    /// The name of the group.
    pub name: String,
    /// The `host:port` of the primary.
    pub primary: String,
    /// The epoch of the last failover, or zero after `SENTINEL MONITOR`.
    pub epoch: u64,
    /// The setting `down-after-milliseconds`.
    pub down_after: u64,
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
        ("MASTER", Some((Monitored { name, epoch, down_after, .. }, (host, port)))) => {
            let down_after = down_after.to_string();
            let epoch = epoch.to_string();
            let fields = [
                "name",
                name,
                "ip",
                host,
                "port",
                port,
                "down-after-milliseconds",
                &down_after,
                "config-epoch",
                &epoch,
            ];
            Ok(Reply::Array(fields.map(bulk).into()))
        }
        (question, _) => Err(format!("ERR unknown subcommand '{question}'")),
    }
}
