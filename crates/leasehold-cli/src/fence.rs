//! `fence`: shows or raises the counter that issues a lock's fencing tokens.

use std::time::Duration;

use leasehold::{Client, Seen};
use leasehold_fencing::Issuer;
use tracing::{info, warn};

use crate::args::{FenceCommand, TokenArg};
use crate::connect;
use crate::exit::{self, ExitResult, Failure};
use crate::name::{Reading, readings};
use crate::settings::Settings;
use crate::text::print_line;

/// How long a counter written by `fence raise` is kept if no token is issued. The lock's clients may use
/// plain tokens, which would restart at 1 if the counter expired first.
const KEEP_RAISED: Duration = Duration::from_hours(24);

/// The time that a call on a counter gets without `--timeout`, apart from [`REPLICA_PAUSE`].
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(3);

/// Covers the pause of about 2 s after which the client does without a lost replica.
const REPLICA_PAUSE: Duration = Duration::from_secs(3);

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

/// Sets a timeout, because the issuer would otherwise wait a minute for a primary that is down.
fn issuer(settings: &Settings, client: &Client) -> Issuer {
    let timeout = settings.timeout.unwrap_or(DEFAULT_TIMEOUT).saturating_add(REPLICA_PAUSE);
    client.issuer().timeout(timeout).keep_counters(KEEP_RAISED)
}

async fn show(settings: &Settings, typed: &str) -> Result<Option<u64>, Failure> {
    let client = connect::client(settings).await?;
    let issuer = issuer(settings, &client);
    for Reading { name, .. } in readings(&settings.prefix, typed) {
        let key = format!("{}{name}", settings.prefix);
        let token = match issuer.current(&key).await? {
            Some(token) => Some(token),
            None => holder_token(&client, &name).await?,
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
    let issuer = issuer(settings, &connect::client(settings).await?);
    let mut keys = Vec::new();
    let mut counters = Vec::new();
    for Reading { name, .. } in readings(&settings.prefix, typed) {
        let key = format!("{}{name}", settings.prefix);
        let counter = issuer.raise(&key, at_least.sequence).await?;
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

/// Returns the highest token in the lock's record. A long hold can outlast its counter.
async fn holder_token(client: &Client, name: &str) -> Result<Option<u64>, Failure> {
    let seen = client.inspect(name).await?;
    Ok(match seen.as_lock() {
        Some(Seen::Resting(hold)) => Some(hold.holder().token()),
        _ => seen.holds().iter().map(|hold| hold.holder().token()).max(),
    })
}
