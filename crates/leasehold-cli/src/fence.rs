//! `fence`: shows or raises the counter that issues a lock's fencing tokens.

use std::time::Duration;

use leasehold::Seen;
use leasehold_fencing::Issuer;

use crate::args::FenceCommand;
use crate::connect;
use crate::exit::{self, ExitResult, Failure};
use crate::settings::Settings;
use crate::text::print_line;

/// How long a counter written by `fence raise` is kept if no token is issued. The lock's clients may use
/// plain tokens, which would restart at 1 if the counter expired first.
const KEEP_RAISED: Duration = Duration::from_secs(24 * 3600);

pub(crate) async fn fence(settings: &Settings, command: &FenceCommand) -> ExitResult {
    let connection = connect::raw(settings).await?;
    let issuer =
        Issuer::new(connection.client()).timeout(connect::raw_timeout(settings)).keep_counters(KEEP_RAISED);
    let key = |name: &str| format!("{}{name}", settings.prefix);
    let token = match command {
        FenceCommand::Show { name } => match issuer.current(&key(name)).await? {
            Some(token) => Some(token),
            None => holder_token(settings, name).await?,
        },
        FenceCommand::Raise { name, at_least } => Some(issuer.raise(&key(name), *at_least).await?),
    };
    match token {
        Some(token) => print_line(&token.to_string()).map(|()| exit::OK),
        None => Ok(exit::NO),
    }
}

/// Returns the token in the lock's record. A long hold can outlast its counter.
async fn holder_token(settings: &Settings, name: &str) -> Result<Option<u64>, Failure> {
    Ok(match connect::client(settings).await?.lock(name)?.inspect().await? {
        Seen::Held(hold) | Seen::Resting(hold) => Some(hold.holder().token()),
        _ => None,
    })
}
