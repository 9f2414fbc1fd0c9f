//! The process ID, host and label that a holder stores for other clients to display.
//!
//! The format is `p<process>@<host>/<label>`. It starts with a letter, so that another library's script cannot
//! mistake it for a re-entry count. It is at most 64 bytes long, so that the server keeps its compact hash encoding.

use std::borrow::Cow;
use std::sync::LazyLock;

const MAX_BYTES: usize = 64;

/// The maximum length of a label, in bytes.
pub(crate) const MAX_LABEL_BYTES: usize = 32;

static HOST: LazyLock<String> =
    LazyLock::new(|| gethostname::gethostname().to_string_lossy().replace(['/', '\0'], "-"));

/// Describes this process, shortening the host name to fit. `label` must be at most [`MAX_LABEL_BYTES`] long.
pub(crate) fn encode(label: &str) -> String {
    let process = format!("p{}@", std::process::id());
    let room = MAX_BYTES - process.len() - label.len() - 1;
    format!("{process}{}/{label}", shorten(&HOST, room))
}

/// Replaces the middle of a name that is longer than `room` bytes. The names of a service's pods differ at their end.
fn shorten(host: &str, room: usize) -> Cow<'_, str> {
    const CUT: &str = "..";
    if host.len() <= room {
        return host.into();
    }
    let kept = room - CUT.len();
    // A cut inside a character moves to the next boundary.
    let head = (0..=kept / 2).rev().find_map(|end| host.get(..end)).unwrap_or_default();
    let tail_start = host.len() - (kept - head.len());
    let tail = (tail_start..host.len()).find_map(|start| host.get(start..)).unwrap_or_default();
    format!("{head}{CUT}{tail}").into()
}

/// Returns the process ID, host and label. Missing or malformed parts are `None`.
pub(crate) fn parse(text: &str) -> (Option<u32>, Option<&str>, Option<&str>) {
    let Some((process, rest)) = text.strip_prefix('p').and_then(|text| text.split_once('@')) else {
        return (None, None, None);
    };
    let (host, label) = rest.split_once('/').unwrap_or((rest, ""));
    (process.parse().ok(), (!host.is_empty()).then_some(host), (!label.is_empty()).then_some(label))
}

/// Returns the label, process and host for a message, or else the owner ID.
pub(crate) fn describe(text: &str, owner: &str) -> String {
    match parse(text) {
        (Some(process), Some(host), Some(label)) => format!("{label} (process {process} on {host})"),
        (Some(process), Some(host), None) => format!("process {process} on {host}"),
        (.., Some(label)) => label.to_owned(),
        _ => format!("owner {owner}"),
    }
}

#[cfg(test)]
mod tests;
