//! `stop` and `force-release`: end the hold of another client.

use std::time::Duration;

use leasehold::{Client, Contents, Evicted, Inspection, Kind, Seen, SeenHold, StopOutcome};
use tokio::time::{Instant, sleep};
use tracing::{debug, info, warn};

use crate::args::{ForceRelease, Stop, TokenArg};
use crate::connect;
use crate::exit::{self, ExitResult, Failure};
use crate::inspect::Row;
use crate::settings::Settings;
use crate::text::format_duration;

/// How often `stop --wait` reads the lock.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) async fn stop(settings: &Settings, stop: &Stop) -> ExitResult {
    let (client, name) = (connect::client(settings).await?, &stop.name);
    let seen = client.inspect(name).await?;
    let refuse = |code, reason: String| Failure::new(code, format!("not stopped: {reason}"));
    if !matches!(seen.as_lock(), None | Some(Seen::Held(_) | Seen::Free { .. } | Seen::Resting(_))) {
        let reason =
            format!("{name} is held by {}, which cannot be asked; use force-release", held_by(&seen));
        return Err(refuse(exit::FOREIGN, reason));
    }
    let wanted = Wanted {
        full_name: client.lock(name)?.name().to_owned(),
        owner: stop.if_holder.as_deref(),
        token: stop.if_token.as_ref(),
    };
    let hold = wanted.find(&seen).map_err(|reason| refuse(exit::NO, reason))?;
    let (holder, reason) = (hold.holder(), stop.reason.as_deref().unwrap_or_default());
    match request_stop(&client, &seen, hold, reason).await? {
        StopOutcome::Requested => info!(lock = name, "{name} is held by {holder}; asked it to stop"),
        StopOutcome::Unsupported => {
            let reason = format!(
                "{name} is held by {holder} with leasehold 0.2.0 or earlier, which cannot be asked; signal that process, or use force-release"
            );
            return Err(refuse(exit::FOREIGN, reason));
        }
        _ => return Err(refuse(exit::NO, format!("the holder of {name} has just changed"))),
    }
    match stop.wait {
        Some(limit) => wait_until_ended(&client, &seen, hold, limit).await,
        None => Ok(exit::OK),
    }
}

async fn request_stop(
    client: &Client,
    seen: &Inspection,
    hold: &SeenHold,
    reason: &str,
) -> Result<StopOutcome, leasehold::Error> {
    let name = seen.name();
    match seen.kind() {
        Some(Kind::RwLock) => client.rw_lock(name)?.request_stop(hold, reason).await,
        Some(Kind::Semaphore) => client.semaphore(name, 1)?.request_stop(hold, reason).await,
        Some(Kind::NumberedPermits) => client.numbered_permits(name, 1)?.request_stop(hold, reason).await,
        _ => client.lock(name)?.request_stop(&Seen::Held(hold.clone()), reason).await,
    }
}

async fn has_ended(client: &Client, seen: &Inspection, hold: &SeenHold) -> Result<bool, leasehold::Error> {
    if seen.kind() != Some(Kind::Lock) {
        // An inspection lists only some of many holds. Repeating the request changes nothing.
        return Ok(request_stop(client, seen, hold, "").await? != StopOutcome::Requested);
    }
    // `renew` gives a hold a new owner, but keeps its start.
    let current = client.lock(seen.name())?.inspect().await?;
    Ok(current.held().is_none_or(|current| current.holder().since() != hold.holder().since()))
}

async fn wait_until_ended(
    client: &Client,
    seen: &Inspection,
    hold: &SeenHold,
    limit: Duration,
) -> ExitResult {
    let (name, holder, started) = (seen.name(), hold.holder(), Instant::now());
    loop {
        let is_last = started.elapsed() >= limit;
        match has_ended(client, seen, hold).await {
            Ok(true) => return Ok(exit::OK),
            Ok(_) if is_last => {
                let text = format!(
                    "{name} is still held {} after the request to stop; wait longer, end the holder's process, or as a last resort use force-release --if-token {}",
                    format_duration(limit),
                    holder.token()
                );
                return Err(Failure::new(exit::BUSY, text));
            }
            Ok(_) => {}
            Err(error) if error.is_temporary() && !is_last => debug!("waiting for the server: {error}"),
            Err(error) => return Err(error.into()),
        }
        sleep(POLL_INTERVAL.min(limit.saturating_sub(started.elapsed()))).await;
    }
}

pub(crate) async fn force_release(settings: &Settings, force: &ForceRelease) -> ExitResult {
    let (client, name) = (connect::client(settings).await?, &force.name);
    let (lock, seen) = (client.lock(name)?, client.inspect(name).await?);
    let refuse = |reason: String| Failure::new(exit::NO, format!("not released: {reason}"));
    let wanted = Wanted {
        full_name: lock.name().to_owned(),
        owner: force.if_holder.as_deref(),
        token: force.if_token.as_ref(),
    };
    let (evicted, holder) = if let Some(value @ Seen::Foreign(_)) = seen.as_lock() {
        wanted.check_foreign(&seen).map_err(refuse)?;
        (lock.force_release(&value).await?, held_by(&seen))
    } else {
        let hold = wanted.find(&seen).map_err(refuse)?;
        (release_hold(&client, &seen, hold).await?, hold.holder().to_string())
    };
    if evicted != Evicted::Freed {
        return Err(refuse(format!("the holder of {name} has just changed")));
    }
    let reason = force.reason.as_deref().unwrap_or("none given");
    warn!(lock = name, "force-released {name}, held by {holder}; reason: {reason}");
    Ok(exit::OK)
}

/// Ends one of the holds in `seen`.
pub(crate) async fn release_hold(
    client: &Client,
    seen: &Inspection,
    hold: &SeenHold,
) -> Result<Evicted, leasehold::Error> {
    let name = seen.name();
    match seen.kind() {
        Some(Kind::RwLock) => client.rw_lock(name)?.force_release(hold).await,
        Some(Kind::Semaphore) => client.semaphore(name, 1)?.force_release(hold).await,
        Some(Kind::NumberedPermits) => client.numbered_permits(name, 1)?.force_release(hold).await,
        _ => client.lock(name)?.force_release(&Seen::Held(hold.clone())).await,
    }
}

fn held_by(seen: &Inspection) -> String {
    Row::new(seen, false).held_by()
}

/// The hold that `--if-holder` or `--if-token` selects.
struct Wanted<'a> {
    /// The lock's name with its prefix.
    full_name: String,
    owner: Option<&'a str>,
    token: Option<&'a TokenArg>,
}

impl Wanted<'_> {
    /// Returns the selected hold, or why there is none.
    fn find<'a>(&self, seen: &'a Inspection) -> Result<&'a SeenHold, String> {
        let name = seen.name();
        match (seen.holds(), seen.contents()) {
            ([], Contents::Latch { .. }) => Err(format!("{name} is a latch, which has no holder")),
            ([], Contents::Lock(Seen::Resting(_))) => {
                Err(format!("{name} has no holder, but its minimum hold time has not ended"))
            }
            ([], _) => Err(format!("{name} is free")),
            ([hold], _) => self.mismatch(hold).map_or(Ok(hold), Err),
            (holds, _) if self.owner.is_none() && self.token.is_none() => Err(format!(
                "{name} has {} holders; select one with --if-token or --if-holder, which `leasehold show` prints",
                holds.len()
            )),
            (holds, _) => holds.iter().find(|hold| self.mismatch(hold).is_none()).ok_or_else(|| {
                format!("none of the {} listed holders of {name} is the one given", holds.len())
            }),
        }
    }

    /// Describes how a hold differs from the selected one, if it does.
    fn mismatch(&self, hold: &SeenHold) -> Option<String> {
        let (holder, name) = (hold.holder(), &self.full_name);
        let resource = hold.number().map_or_else(|| name.clone(), |number| format!("{name}#{number}"));
        match self.token {
            Some(TokenArg { key: Some(other), .. }) if *other != resource => {
                Some(format!("the token is for {other}, not {resource}"))
            }
            Some(token) if token.sequence != holder.token() => {
                Some(format!("the token is {}, not {}", holder.token(), token.sequence))
            }
            _ => self.owner.filter(|owner| *owner != holder.owner()).map(|_| other_owner(holder.owner())),
        }
    }

    /// Fails unless the value of another program or library is selected.
    fn check_foreign(&self, seen: &Inspection) -> Result<(), String> {
        let owner = |show_values| Row::new(seen, show_values).owner;
        if self.token.is_some() {
            Err(format!("{} has no fencing token; use --if-holder or --seen", seen.name()))
        } else if self.owner.is_some() && self.owner != owner(true).as_deref() {
            Err(other_owner(&owner(false).unwrap_or_else(|| held_by(seen))))
        } else {
            Ok(())
        }
    }
}

fn other_owner(owner: &str) -> String {
    format!("the owner is {owner}, not the one given")
}
