//! Formats requests and replies for the trace.

use std::fmt::Write as _;

use leasehold_model::{Bytes, Reply};

use super::Inbound;

/// Formats a command, with a script's source cut short.
pub(super) fn describe(command: &[Bytes]) -> String {
    command.iter().fold(String::new(), |mut text, word| {
        write!(text, "{:.90} ", String::from_utf8_lossy(word).escape_debug().to_string()).unwrap();
        text
    })
}

pub(super) fn describe_inbound(inbound: &Inbound) -> String {
    fn frame(reply: &Reply) -> String {
        match reply {
            Reply::Array(items) => format!("[{}]", items.iter().map(frame).collect::<Vec<_>>().join(", ")),
            Reply::Bulk(bytes) => format!("{:?}", String::from_utf8_lossy(bytes)),
            Reply::Int(number) => number.to_string(),
            other => format!("{other:?}"),
        }
    }
    if let Inbound::Frame(reply) = inbound { frame(reply) } else { format!("{inbound:?}") }
}
