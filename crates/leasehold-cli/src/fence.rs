//! `fence`: shows or raises the counter that issues a lock's fencing tokens.

use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use leasehold::Seen;
use leasehold_fencing::{IssueError, Issuer};
use tracing::{info, warn};

use crate::args::{FenceCommand, TokenArg};
use crate::connect;
use crate::exit::{self, ExitResult, Failure};
use crate::name::{Reading, readings};
use crate::settings::{Acknowledgement, Settings};
use crate::text::print_line;

/// How long a counter written by `fence raise` is kept if no token is issued. The lock's clients may use
/// plain tokens, which would restart at 1 if the counter expired first.
const KEEP_RAISED: Duration = Duration::from_secs(24 * 3600);

pub(crate) async fn fence(settings: &Settings, command: &FenceCommand) -> ExitResult {
    let token = match command {
        FenceCommand::Show { name } => show(settings, name).await?,
        FenceCommand::Raise { name, at_least } => raise(settings, name, at_least).await?,
    };
    match token {
        Some(token) => print_line(&token.to_string()).map(|()| exit::OK),
        None => Ok(exit::NO),
    }
}

async fn show(settings: &Settings, typed: &str) -> Result<Option<u64>, Failure> {
    for Reading { name, .. } in readings(&settings.prefix, typed) {
        let key = format!("{}{name}", settings.prefix);
        let token = match on_owner(settings, async |issuer| issuer.current(&key).await).await? {
            Some(token) => Some(token),
            None => holder_token(settings, &name).await?,
        };
        if token.is_some() {
            if name != typed {
                info!("{typed} has no token of its own; using {name}");
            }
            return Ok(token);
        }
    }
    Ok(None)
}

/// Raises the counter of every reading of the name, and returns that of the literal one. An idle lock has no key that
/// could show which one is meant, and a higher token is always safe.
async fn raise(settings: &Settings, typed: &str, at_least: &TokenArg) -> Result<Option<u64>, Failure> {
    let mut keys = Vec::new();
    let mut counters = Vec::new();
    for Reading { name, .. } in readings(&settings.prefix, typed) {
        let key = format!("{}{name}", settings.prefix);
        let counter = on_owner(settings, async |issuer| issuer.raise(&key, at_least.sequence).await).await?;
        if settings.acknowledgement != Acknowledgement::Off {
            wait_for_replicas(settings, &name).await?;
            ensure_still_raised(settings, &key, at_least.sequence).await?;
        }
        if counter > at_least.sequence {
            info!("the counter of {key} is already higher, and was not changed");
        } else if name != typed {
            info!("also raised the counter of {key}, whose tokens can have the resource {typed}");
        }
        keys.push(key);
        counters.push(counter);
    }
    if let Some(resource) = &at_least.key
        && !readings("", resource).iter().any(|reading| keys.contains(&reading.name))
    {
        warn!("the token is for {resource}, whose counter was not raised; use that name without --prefix");
    }
    Ok(counters.first().copied())
}

/// Runs `operation` on the primary that has the counter.
///
/// The operation is sent to every primary at once. In a cluster, all but the owner reply with `MOVED`.
async fn on_owner<T>(
    settings: &Settings,
    operation: impl AsyncFn(&Issuer) -> Result<T, IssueError>,
) -> Result<T, Failure> {
    let (_, primaries) = connect::discover(settings).await?;
    let attempt = async |primary| {
        let connection = connect::raw(settings, primary).await?;
        let issuer = Issuer::new(connection.client())
            .timeout(connect::raw_timeout(settings))
            .keep_counters(KEEP_RAISED);
        let issuer = if settings.redisson { issuer.redisson() } else { issuer };
        match operation(&issuer).await {
            Ok(result) => Ok(Some(result)),
            Err(IssueError::Server(error)) if is_redirection(error.details()) => Ok(None),
            Err(error) => Err(Failure::from(error)),
        }
    };
    let mut attempts = primaries.iter().map(attempt).collect::<FuturesUnordered<_>>();
    let mut failure =
        Failure::new(exit::UNAVAILABLE, "the counter's slot is being migrated; try again later");
    while let Some(outcome) = attempts.next().await {
        match outcome {
            Ok(Some(done)) => return Ok(done),
            Ok(None) => {}
            // This may be another shard.
            Err(error) if error.code == exit::UNAVAILABLE => failure = error,
            Err(error) => return Err(error),
        }
    }
    Err(failure)
}

fn is_redirection(error: &str) -> bool {
    error.starts_with("MOVED ") || error.starts_with("ASK ")
}

/// Waits until the replicas have the counter of the lock `name`, even if an earlier command wrote it.
async fn wait_for_replicas(settings: &Settings, name: &str) -> Result<(), Failure> {
    let wait = async { Ok(connect::client(settings).await?.__wait_for_replicas(name).await?) };
    wait.await.map_err(|Failure { code, text }| {
        Failure::new(code, format!("a failover can lower the counter again: {text}"))
    })
}

/// After a failover, the replicas that acknowledged are those of the new primary, which may lack the raised counter.
async fn ensure_still_raised(settings: &Settings, key: &str, at_least: u64) -> Result<(), Failure> {
    let counter = on_owner(settings, async |issuer| issuer.current(key).await).await?;
    if counter.unwrap_or(0) < at_least {
        let text =
            format!("the counter of {key} is lower again, probably after a failover; run the command again");
        return Err(Failure::new(exit::UNAVAILABLE, text));
    }
    Ok(())
}

/// Returns the highest token in the lock's record. A long hold can outlast its counter.
async fn holder_token(settings: &Settings, name: &str) -> Result<Option<u64>, Failure> {
    let seen = connect::client(settings).await?.inspect(name).await?;
    Ok(match seen.as_lock() {
        Some(Seen::Resting(hold)) => Some(hold.holder().token()),
        _ => seen.holds().iter().map(|hold| hold.holder().token()).max(),
    })
}
