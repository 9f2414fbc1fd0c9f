//! `fence`: the counter of a lock's fencing tokens.

use std::time::Duration;

use leasehold::Seen;
use leasehold_fencing::Issuer;

use crate::args::FenceCommand;
use crate::exit::{self, Ended, Failure};
use crate::settings::Settings;
use crate::text::say;

/// How long a counter written by `fence raise` waits for its next token. The lock's clients may use plain
/// tokens, which would restart at 1 if it expired first.
const KEEP_RAISED: Duration = Duration::from_secs(24 * 3600);

pub(crate) async fn fence(settings: &Settings, command: &FenceCommand) -> Ended {
    let server = settings.plain().await?;
    let issuer = Issuer::new(server.client()).timeout(settings.plain_timeout()).keep_counters(KEEP_RAISED);
    let key = |name: &str| format!("{}{name}", settings.prefix);
    let number = match command {
        FenceCommand::Show { name } => match issuer.current(&key(name)).await? {
            Some(number) => Some(number),
            None => holder_token(settings, name).await?,
        },
        FenceCommand::Raise { name, at_least } => Some(issuer.raise(&key(name), *at_least).await?),
    };
    match number {
        Some(number) => say(&number.to_string()).map(|()| exit::OK),
        None => Ok(exit::NO),
    }
}

/// Returns the token in the lock's record. A long hold outlasts its counter.
async fn holder_token(settings: &Settings, name: &str) -> Result<Option<u64>, Failure> {
    Ok(match settings.connect().await?.lock(name)?.inspect().await? {
        Seen::Held(hold) | Seen::Resting(hold) => Some(hold.holder().token()),
        _ => None,
    })
}
