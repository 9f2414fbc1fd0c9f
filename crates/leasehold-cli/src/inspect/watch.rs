//! `watch`: prints the changes between polls as lines of JSON.
//!
//! A single lock is also watched, and each change starts a poll at once.

use std::collections::BTreeMap;
use std::time::Duration;

use leasehold::Seen;
use serde::Serialize;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use super::poller::Poller;
use super::row::{Row, State};
use crate::args::Watch;
use crate::clock::{self, BootTime};
use crate::exit::{self, ExitResult, Failure};
use crate::settings::Settings;
use crate::text::{json, print_line, wall_clock};

/// How long a new holder may take to claim its grant, which adds its label, host and process.
const CLAIM_WAIT: Duration = Duration::from_millis(200);

/// The shortest time before a change starts another poll, which bounds the load and the output for a busy lock.
const MIN_PAUSE: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Change {
    /// The lock was already held at the first poll.
    Held,
    Acquired,
    Released,
    /// The lock disappeared after its lease had run out.
    Expired,
    /// A read-write lock, semaphore or latch is still in use, with other holders or another mode, count or size.
    Changed,
}

#[derive(Serialize)]
struct Line<'a> {
    event: Change,
    at: String,
    #[serde(flatten)]
    lock: &'a Row,
}

type Snapshot = BTreeMap<String, (BootTime, Row)>;

pub(crate) async fn watch(settings: &Settings, watch: &Watch) -> ExitResult {
    if watch.name.is_empty() {
        return Err(Failure::usage("the name is empty"));
    }
    let mut poller = Poller::new(settings, Some(&watch.name), watch.values.show);
    let mut before: Option<Snapshot> = None;
    let mut disconnected = false;
    let mut updates = None;
    loop {
        // A poll can follow an expiry at once, so the remaining lease must not count from later than it was read.
        let started = updates.is_some().then(clock::now);
        let failures = match poller.poll_all().await {
            Ok(failures) => {
                let now = clock::now();
                let held = poller.rows().filter(|row| row.state != State::Resting);
                let polled_at = started.unwrap_or(now);
                let after: Snapshot = held.map(|row| (row.key.clone(), (polled_at, row.clone()))).collect();
                for (event, lock) in changes(before.as_ref(), &after, now) {
                    print_line(&json(&Line { event, at: wall_clock(), lock }))?;
                }
                before = Some(after);
                failures
            }
            // An unavailable server is fatal only at the first poll. Later outages may be temporary.
            Err(failure) if before.is_none() || failure.code != exit::UNAVAILABLE => return Err(failure),
            Err(failure) => vec![failure],
        };
        if let Some(failure) = poller.denied() {
            return Err(failure);
        }
        match (std::mem::replace(&mut disconnected, !failures.is_empty()), failures.is_empty()) {
            (false, false) => failures.iter().for_each(|failure| warn!("{}; retrying", failure.text)),
            (true, true) => info!("reconnected to the server"),
            _ => {}
        }
        updates = updates.or_else(|| Some(poller.only_lock()?.watch()));
        tokio::select! {
            () = sleep(watch.every) => {}
            Some(()) = async { next_change(updates.as_mut()?).await } => {}
        }
    }
}

/// Waits until the lock changes or becomes unreadable. The poll that follows reports either.
async fn next_change(updates: &mut leasehold::Watch<Seen>) -> Option<()> {
    sleep(MIN_PAUSE).await;
    if matches!(updates.next().await?, Ok(Seen::Held(hold)) if hold.holder().process().is_none()) {
        let _ = timeout(CLAIM_WAIT, updates.next()).await;
    }
    Some(())
}

/// Returns the changes since the previous poll. Ended holds come first, so that a hand-over appears as a
/// release followed by an acquisition.
fn changes<'a>(before: Option<&'a Snapshot>, after: &'a Snapshot, now: BootTime) -> Vec<(Change, &'a Row)> {
    let Some(before) = before else { return after.values().map(|(_, row)| (Change::Held, row)).collect() };
    let same = |a: &Row, b: &Row| {
        (a.state, &a.owner, a.token, &a.hidden_value) == (b.state, &b.owner, b.token, &b.hidden_value)
    };
    let unchanged = |key: &str, row: &Row, other: &Snapshot| {
        other.get(key).is_some_and(|(_, other_row)| same(row, other_row))
    };
    let ended =
        before.iter().filter(|(key, (_, row))| !unchanged(key, row, after)).map(|(_, (polled_at, row))| {
            let expired = row.remaining_ms.is_some_and(|ms| now >= *polled_at + Duration::from_millis(ms));
            (if expired { Change::Expired } else { Change::Released }, row)
        });
    let current = after.iter().filter_map(|(key, (_, row))| match before.get(key) {
        Some((_, old)) if same(old, row) => (!same_shares(old, row)).then_some((Change::Changed, row)),
        _ => Some((Change::Acquired, row)),
    });
    ended.chain(current).collect()
}

fn same_shares(a: &Row, b: &Row) -> bool {
    let holds = |row: &Row| {
        row.holders()
            .iter()
            .map(|holder| (holder.owner.clone(), holder.token, holder.permits))
            .collect::<Vec<_>>()
    };
    (a.mode, a.count, a.size, holds(a)) == (b.mode, b.count, b.size, holds(b))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn snapshot(at: u64, rows: &[(&str, u64)]) -> Snapshot {
        let row = |(name, token): &(&str, u64)| {
            let mut row = Row { name: (name).to_string(), key: (name).to_string(), ..Row::default() };
            row.state = State::Held;
            row.token = Some(*token);
            row.remaining_ms = Some(10);
            ((*name).to_owned(), (BootTime(at), row))
        };
        rows.iter().map(row).collect()
    }

    #[test]
    fn reports_acquired_released_and_expired_locks() {
        let first = snapshot(0, &[("a", 1), ("b", 1), ("c", 1)]);
        let second = snapshot(5, &[("a", 1), ("c", 2)]);
        let describe = |changes: Vec<(Change, &Row)>| {
            let descriptions = changes.iter().map(|(change, row)| format!("{change:?} {}", row.name));
            descriptions.collect::<Vec<_>>().join(", ")
        };
        assert_eq!(describe(changes(None, &first, BootTime(0))), "Held a, Held b, Held c");
        assert_eq!(
            describe(changes(Some(&first), &second, BootTime(5))),
            "Released b, Released c, Acquired c"
        );
        assert_eq!(
            describe(changes(Some(&first), &second, BootTime(10_000))),
            "Expired b, Expired c, Acquired c"
        );
        assert_eq!(describe(changes(Some(&second), &second, BootTime(9))), "");
    }
}
