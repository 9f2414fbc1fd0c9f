//! `stop` and `force-release`: end the hold of another client.

use std::time::Duration;

use leasehold::{Client, Contents, Evicted, Inspection, Kind, Seen, SeenHold, SlotAttempt, StopOutcome};
use tokio::time::{Instant, sleep};
use tracing::{debug, info, warn};

use crate::args::{ForceRelease, Stop, TokenArg};
use crate::connect;
use crate::exit::{self, ExitResult, Failure};
use crate::inspect::Row;
use crate::name::{self, Reading};
use crate::settings::Settings;
use crate::text::{command_for, format_duration, unescape};

/// How often `stop --wait` reads the lock.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

const CHECK_THE_NAME: &str = "it may be an application's data, so check the name and the prefix";

pub(crate) async fn stop(settings: &Settings, stop: &Stop) -> ExitResult {
    let client = connect::client(settings).await?;
    let wanted =
        Wanted::new(&client, settings, &stop.name, stop.if_holder.as_deref(), stop.if_token.as_ref()).await?;
    let name = &wanted.reading.name;
    let seen = client.inspect(name).await?;
    let refuse = |code, reason: String| Failure::new(code, format!("not stopped: {reason}"));
    if !matches!(seen.as_lock(), None | Some(Seen::Held(_) | Seen::Free { .. } | Seen::Resting(_))) {
        let advice = match seen.contents() {
            Contents::Lock(Seen::Foreign(_)) => CHECK_THE_NAME,
            _ => "use force-release",
        };
        let reason = format!("{name} is held by {}, which cannot be asked; {advice}", held_by(&seen));
        return Err(refuse(exit::FOREIGN, reason));
    }
    let hold = wanted.find(&seen).map_err(|reason| refuse(exit::NO, reason))?;
    let holder = hold.holder();
    let reason = stop.reason.as_deref().unwrap_or_default();
    // Read before the request, which may end the run at once.
    let slot = running_slot(&client, name, hold).await;
    let started = Instant::now();
    match request_stop(&client, &seen, hold, reason).await? {
        StopOutcome::Requested => info!(lock = name, "{name} is held by {holder}; asked it to stop"),
        StopOutcome::Unsupported => {
            let reason = format!(
                "{name} is held by {holder}, which cannot be asked; signal that process, or use force-release"
            );
            return Err(refuse(exit::FOREIGN, reason));
        }
        _ => return Err(refuse(exit::NO, format!("the holder of {name} has just changed"))),
    }
    if let Some(slot) = slot {
        info!(
            lock = name,
            "the run for {slot} is not retried unless you use {}; {} also skips the later runs",
            command_for("retry", name),
            command_for("pause", name)
        );
    }
    let Some(limit) = stop.wait else {
        info!(lock = name, "the holder may still be running; --wait waits until it has finished");
        return Ok(exit::OK);
    };
    wait_until_ended(&client, &seen, hold, started, limit).await
}

/// Returns the slot in which `hold` is running a job, if any. A record that cannot be read must not prevent the stop.
async fn running_slot(client: &Client, name: &str, hold: &SeenHold) -> Option<String> {
    let job = client.lock(name).ok()?.job_status().await.ok()??;
    job.running().filter(|attempt| attempt.holder().owner() == hold.holder().owner()).map(SlotAttempt::slot)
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
        // Repeating the request changes nothing, and is cheaper than reading all holds.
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
    started: Instant,
    limit: Duration,
) -> ExitResult {
    let name = seen.name();
    loop {
        let is_last = started.elapsed() >= limit;
        match has_ended(client, seen, hold).await {
            Ok(true) => {
                info!(lock = name, "the holder of {name} has finished");
                return Ok(exit::OK);
            }
            Ok(_) if is_last => {
                let advice = advice(client, name, hold, started).await;
                let text = format!(
                    "{name} is still held {} after the request to stop; {advice}",
                    format_duration(limit)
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

/// Says what to do about a hold that has outlasted the wait. Only a renewal proves that its holder has the request.
async fn advice(client: &Client, name: &str, hold: &SeenHold, asked: Instant) -> String {
    let seen = client.inspect(name).await;
    // `renew` gives the hold of a lock a new owner.
    let is_lock = seen.as_ref().is_ok_and(|seen| seen.kind() == Some(Kind::Lock));
    let mut holds = seen.iter().flat_map(Inspection::holds);
    let current = holds.find(|current| is_lock || current.holder().owner() == hold.holder().owner());
    let holder = current.unwrap_or(hold).holder();
    let renewed_ago = current.and_then(SeenHold::renewed_ago);
    if renewed_ago.is_some_and(|ago| ago < asked.elapsed()) {
        return format!(
            "the holder has the request; wait longer, end its process, or as a last resort use force-release --if-token {}",
            holder.token()
        );
    }
    let due = (holder.lease().unwrap_or_default() / 3).checked_sub(renewed_ago.unwrap_or_default());
    match due.map(format_duration) {
        Some(due) => {
            format!("the holder may learn of it only at its next renewal, within {due}; wait longer")
        }
        None => {
            "the holder is not renewing its lease; end its process, or wait until the lease ends".to_owned()
        }
    }
}

pub(crate) async fn force_release(settings: &Settings, force: &ForceRelease) -> ExitResult {
    let client = connect::client(settings).await?;
    let wanted =
        Wanted::new(&client, settings, &force.name, force.if_holder.as_deref(), force.if_token.as_ref())
            .await?;
    let name = &wanted.reading.name;
    let lock = client.lock(name)?;
    let seen = client.inspect(name).await?;
    let refuse = |reason: String| Failure::new(exit::NO, format!("not released: {reason}"));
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

/// The hold that the name and `--if-holder` or `--if-token` selects.
struct Wanted<'a> {
    reading: Reading,
    /// The lock's name with its prefix.
    full_name: String,
    owner: Option<&'a str>,
    token: Option<&'a TokenArg>,
}

impl<'w> Wanted<'w> {
    async fn new(
        client: &Client,
        settings: &Settings,
        typed: &str,
        owner: Option<&'w str>,
        token: Option<&'w TokenArg>,
    ) -> Result<Self, Failure> {
        let reading = name::find(client, &settings.prefix, typed).await?;
        let spelling = reading.spelling();
        // Without an owner or a token, a wrong guess would end the hold of another lock.
        if owner.is_none() && token.is_none() && spelling != typed && spelling != unescape(typed) {
            return Err(Failure::new(exit::NO, format!("nothing is named {typed}; use the name {spelling}")));
        }
        Ok(Self { full_name: format!("{}{}", settings.prefix, reading.name), reading, owner, token })
    }

    /// Returns the selected hold, or why there is none.
    fn find<'a>(&self, seen: &'a Inspection) -> Result<&'a SeenHold, String> {
        let name = seen.name();
        if let Some(number) = self.reading.number {
            let hold = seen.holds().iter().rfind(|hold| hold.number() == Some(number));
            let hold = hold.ok_or_else(|| format!("{name}#{number} is free"))?;
            return self.mismatch(hold).map_or(Ok(hold), Err);
        }
        if let Some(TokenArg { key: Some(resource), .. }) = self.token
            && !name::readings("", resource).iter().any(|reading| reading.name == self.full_name)
        {
            return Err(format!("the token is for {resource}, not {}", self.full_name));
        }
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
                format!(
                    "none of the {} holders of {name} is the one given; `leasehold show` prints their owners and tokens",
                    holds.len()
                )
            }),
        }
    }

    /// Describes how a hold differs from the selected one, if it does.
    fn mismatch(&self, hold: &SeenHold) -> Option<String> {
        let holder = hold.holder();
        let name = &self.full_name;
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
            let advice = match seen.contents() {
                Contents::Lock(Seen::Foreign(_)) => CHECK_THE_NAME,
                _ => "use --if-holder or --seen",
            };
            Err(format!("{} has no fencing token; {advice}", seen.name()))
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
