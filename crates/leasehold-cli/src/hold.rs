//! `acquire`, `renew` and `release`: operations on a hold without a job.
//!
//! Between two commands, no process owns the hold. Each command prints a hand-off string, which the next
//! command adopts. Adoption issues a larger fencing token, so only one of two scripts with the same string
//! can continue.

use std::time::Duration;

use leasehold::{Client, Guard, HandOff, Outcome, SeenHold};
use tracing::{error, warn};

use crate::acquire::{self, AcquireOutcome};
use crate::args::{Acquire, Release, Renew};
use crate::connect;
use crate::exit::{self, ExitResult, Failure};
use crate::platform::BlockedSignals;
use crate::settings::Settings;
use crate::text::{describe_stop, print_line};

pub(crate) async fn acquire(settings: &Settings, args: &Acquire, blocked: BlockedSignals) -> ExitResult {
    if settings.chosen_lease(args.lock_options.hold.ttl).is_none() {
        return Err(Failure::usage(
            "`acquire` needs a lease, because nothing renews its lock; pass a time that is longer than the work, such \
             as --ttl 10m",
        ));
    }
    let signals = blocked.listen()?;
    let mode = acquire::Mode::Lock { min_hold: std::time::Duration::ZERO };
    match acquire::acquire(settings, &args.name, &args.lock_options, mode, &signals).await? {
        AcquireOutcome::Guard(_, guard) => print_hand_off(&guard),
        AcquireOutcome::Signal(code) => Ok(code),
        AcquireOutcome::Busy(busy) => {
            error!(lock = args.name, "{} is busy: {}", args.name, busy.description);
            Ok(exit::BUSY)
        }
    }
}

pub(crate) async fn renew(settings: &Settings, renew: &Renew) -> ExitResult {
    let (client, hand_off) = connect_for_hand_off(settings, &renew.hold).await?;
    let lock = client.lock(hand_off.lock())?;
    let seen = lock.inspect().await?;
    let lease = renew.ttl.or_else(|| seen.held()?.holder().lease());
    let lock = match lease {
        Some(lease) => lock.renewed(lease)?,
        None => lock,
    };
    let guard = lock.adopt(&hand_off).await?;
    if let Some(reason) = seen.held().and_then(SeenHold::stop_reason) {
        warn!("{}; finish and release {}", describe_stop(reason), hand_off.lock());
    }
    print_hand_off(&guard)
}

pub(crate) async fn release(settings: &Settings, release: &Release) -> ExitResult {
    let (client, hand_off) = connect_for_hand_off(settings, &release.hold).await?;
    // With a renewed lease, the client would warn that this brief hold does not survive a failover.
    let lock = client.lock(hand_off.lock())?.fixed(Duration::from_secs(30))?;
    match lock.adopt(&hand_off).await?.release().await? {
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
