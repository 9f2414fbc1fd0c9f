//! `acquire`, `renew`, `release` and `force-release`: operations on a hold without a job.
//!
//! Between two commands, no process owns the hold. Each command prints a hand-off string, which the next
//! command adopts. Adoption issues a larger fencing token, so only one of two scripts with the same string
//! can continue.

use leasehold::{Client, Evicted, Guard, HandOff, Outcome, Seen};
use tracing::{error, warn};

use crate::acquire::{self, AcquireOutcome};
use crate::args::{Acquire, ForceRelease, Release, Renew};
use crate::connect;
use crate::exit::{self, ExitResult, Failure};
use crate::inspect::Row;
use crate::settings::Settings;
use crate::signals::BlockedSignals;
use crate::text::print_line;

pub(crate) async fn acquire(settings: &Settings, args: &Acquire, blocked: BlockedSignals) -> ExitResult {
    let signals = blocked.listen()?;
    let mode = acquire::Mode::Lock { min_hold: std::time::Duration::ZERO };
    match acquire::acquire(settings, &args.name, &args.lock_options, mode, &signals).await? {
        AcquireOutcome::Guard(_, guard) => print_hand_off(&guard),
        AcquireOutcome::Signal(code) => Ok(code),
        AcquireOutcome::Busy(busy) => {
            error!(lock = args.name, "{} is busy: {busy}", args.name);
            Ok(exit::BUSY)
        }
    }
}

pub(crate) async fn renew(settings: &Settings, renew: &Renew) -> ExitResult {
    let (client, hand_off) = connect_for_hand_off(settings, &renew.hold).await?;
    let lock = client.lock(hand_off.lock())?;
    let lease = match renew.ttl {
        Some(lease) => Some(lease),
        None => lock.inspect().await?.held().and_then(|hold| hold.holder().lease()),
    };
    let lock = match lease {
        Some(lease) => lock.renewed(lease)?,
        None => lock,
    };
    print_hand_off(&lock.adopt(&hand_off).await?)
}

pub(crate) async fn release(settings: &Settings, release: &Release) -> ExitResult {
    let (client, hand_off) = connect_for_hand_off(settings, &release.hold).await?;
    match client.adopt(&hand_off).await?.release().await? {
        Outcome::Released | Outcome::StillHeld => Ok(exit::OK),
        Outcome::Lost(reason) => {
            Err(Failure::new(exit::LOST, format!("{} was lost: {reason}", hand_off.lock())))
        }
        _ => Err(Failure::new(
            exit::UNAVAILABLE,
            "the server has not confirmed the release; the lock is freed when its lease expires",
        )),
    }
}

/// Parses a hand-off string and connects. The client has no prefix, because the string has the full key.
async fn connect_for_hand_off(settings: &Settings, hold: &str) -> Result<(Client, HandOff), Failure> {
    let hand_off = hold.parse::<HandOff>()?;
    Ok((settings.builder().prefix("").connect().await.map_err(connect::failure)?, hand_off))
}

/// Hands off the hold and prints the string for the next command.
fn print_hand_off(guard: &Guard) -> ExitResult {
    let hand_off = guard.hand_off()?;
    let printed = print_line(&hand_off.to_string());
    if printed.is_err() {
        warn!("cannot print the hand-off string; {} stays held until its lease expires", hand_off.lock());
    }
    printed.map(|()| exit::OK)
}

pub(crate) async fn force_release(settings: &Settings, force: &ForceRelease) -> ExitResult {
    let client = connect::client(settings).await?;
    let lock = client.lock(&force.name)?;
    let seen = lock.inspect().await?;
    let mut row = Row::resolve(&client, &force.name, lock.name(), &seen).await?;
    let holder_matches = force.if_holder.is_none() || force.if_holder == row.owner;
    row.hide_value();
    let refuse = |reason: String| Err(Failure::new(exit::NO, format!("not released: {reason}")));
    if let Some(kind) = row.state.other_primitive() {
        // The lock API sees these as foreign values, and would delete the key with all its holds.
        return refuse(format!("{} is {kind}, and force-release works only on locks", force.name));
    }
    match &seen {
        Seen::Free { .. } => return refuse(format!("{} is free", force.name)),
        Seen::Resting(_) => {
            return refuse(format!("{} has no holder, but its minimum hold time has not ended", force.name));
        }
        _ => {}
    }
    if let Some(reason) = mismatch(force, lock.name(), &row, holder_matches) {
        return refuse(reason);
    }
    match lock.force_release(&seen).await? {
        Evicted::Freed => {
            let reason = force.reason.as_deref().unwrap_or("none given");
            warn!(
                lock = force.name,
                "force-released {}, held by {}; reason: {reason}",
                force.name,
                row.held_by()
            );
            Ok(exit::OK)
        }
        _ => refuse(format!("the holder of {} has just changed", force.name)),
    }
}

/// Describes how the current hold differs from `--if-token` or `--if-holder`, if it does.
fn mismatch(force: &ForceRelease, key: &str, row: &Row, holder_matches: bool) -> Option<String> {
    let expected = force.if_token.as_ref();
    if let Some(other) = expected.and_then(|token| token.key.as_deref()).filter(|other| *other != key) {
        return Some(format!("the token is for {other}, not {key}"));
    }
    match (expected.map(|token| token.sequence), row.token) {
        (Some(expected), Some(token)) if token != expected => {
            Some(format!("the token is {token}, not {expected}"))
        }
        (Some(_), None) => Some(format!("{} has no fencing token; use --if-holder or --seen", force.name)),
        _ if !holder_matches => {
            Some(format!("the owner is {}, not the one given", row.owner.as_deref().unwrap_or_default()))
        }
        _ => None,
    }
}
