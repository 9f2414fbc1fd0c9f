//! `fence`: shows or raises the counter that issues a lock's fencing tokens.

use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use leasehold::Seen;
use leasehold_fencing::{IssueError, Issuer};
use tracing::{info, warn};

use crate::args::{FenceCommand, TokenArg};
use crate::connect::{self, RawConnection};
use crate::exit::{self, ExitResult, Failure};
use crate::name::{Reading, readings};
use crate::settings::{Acknowledgement, Settings};
use crate::text::print_line;

/// How long a counter written by `fence raise` is kept if no token is issued. The lock's clients may use
/// plain tokens, which would restart at 1 if the counter expired first.
const KEEP_RAISED: Duration = Duration::from_secs(24 * 3600);

/// How long `fence raise` waits for the replicas, in milliseconds.
const WAIT_MS: &str = "1000";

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
            (Some(token), _) => Some(token),
            (None, _) => holder_token(settings, &name).await?,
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
async fn raise(
    settings: &Settings,
    typed: &str,
    at_least: &TokenArg,
) -> Result<Option<u64>, Failure> {
    let mut keys = Vec::new();
    let mut counters = Vec::new();
    for Reading { name, .. } in readings(&settings.prefix, typed) {
        let key = format!("{}{name}", settings.prefix);
        let (counter, connection) = on_owner(settings, async |issuer| {
            issuer.raise(&key, at_least.sequence).await
        })
        .await?;
        if let Acknowledgement::Strict(count) = settings.acknowledgement {
            wait_for_replicas(&connection, count).await?;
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
        && !readings("", resource)
            .iter()
            .any(|reading| keys.contains(&reading.name))
    {
        warn!(
            "the token is for {resource}, whose counter was not raised; use that name without --prefix"
        );
    }
    Ok(counters.first().copied())
}

/// Runs `operation` on the primary that has the counter, and returns the connection to it.
///
/// The operation is sent to every primary at once. In a cluster, all but the owner reply with `MOVED`.
async fn on_owner<T>(
    settings: &Settings,
    operation: impl AsyncFn(&Issuer) -> Result<T, IssueError>,
) -> Result<(T, RawConnection), Failure> {
    let (_, primaries) = connect::discover(settings).await?;
    let attempt = async |primary| {
        let connection = connect::raw(settings, primary).await?;
        let issuer = Issuer::new(connection.client())
            .timeout(connect::raw_timeout(settings))
            .keep_counters(KEEP_RAISED);
        let issuer = if settings.redisson {
            issuer.redisson()
        } else {
            issuer
        };
        match operation(&issuer).await {
            Ok(result) => Ok(Some((result, connection))),
            Err(IssueError::Server(error)) if is_redirection(error.details()) => Ok(None),
            Err(error) => Err(Failure::from(error)),
        }
    };
    let mut attempts = primaries
        .iter()
        .map(attempt)
        .collect::<FuturesUnordered<_>>();
    let mut failure = Failure::new(
        exit::UNAVAILABLE,
        "the counter's slot is being migrated; try again later",
    );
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

/// Waits until `required` replicas have the writes of `connection`.
async fn wait_for_replicas(connection: &RawConnection, required: u32) -> Result<(), Failure> {
    if required == 0 {
        return Ok(());
    }
    let count = connection
        .call(&["WAIT", &required.to_string(), WAIT_MS])
        .await?
        .as_u64()
        .unwrap_or(0);
    if count < u64::from(required) {
        let text = format!(
            "{count} of {required} replicas acknowledged the counter; a failover can lower it again"
        );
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
