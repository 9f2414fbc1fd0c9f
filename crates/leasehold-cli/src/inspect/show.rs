//! `show` and `wait`.

use leasehold::Seen;
use tokio::time::timeout;

use super::row::{Row, State};
use crate::acquire;
use crate::args::{Show, Wait};
use crate::connect;
use crate::exit::{self, ExitResult, Failure};
use crate::settings::Settings;
use crate::signals::{BlockedSignals, next_fatal};
use crate::text::{json, print_line};

pub(crate) async fn show(settings: &Settings, show: &Show) -> ExitResult {
    let client = connect::client(settings).await?;
    let lock = client.lock(&show.name)?;
    let row = Row::resolve(&client, &show.name, lock.name(), &lock.inspect().await?).await?;
    if show.json {
        print_line(&json(&row))?;
    } else {
        print_details(&row)?;
    }
    Ok(if row.state == State::Free { exit::NO } else { exit::OK })
}

fn print_details(row: &Row) -> Result<(), Failure> {
    let text = |value: &Option<String>| value.clone().unwrap_or_else(|| "-".to_owned());
    match row.state {
        State::Free => print_line(&format!("{} is free", row.name))?,
        State::Held => {
            print_line(&format!("{} is held by {}", row.name, row.held_by()))?;
            print_line(&format!("  since       {}, for {}", text(&row.since), row.held_for()))?;
            print_line(&format!("  lease left  {}, renewed {}", row.remaining(), row.renewed()))?;
            print_line(&format!("  token       {}", row.token.unwrap_or_default()))?;
            print_line(&format!("  owner       {}", text(&row.owner)))?;
        }
        State::Resting => {
            print_line(&format!(
                "{} is released, but unavailable until its minimum hold time ends",
                row.name
            ))?;
            print_line(&format!("  time left   {}", row.remaining()))?;
        }
        State::RwLock | State::Semaphore | State::Latch => {
            print_line(&format!("{} is {}", row.name, row.held_by()))?;
            print_line(&format!("  expires in  {}", row.remaining()))?;
        }
        State::Redisson => {
            print_line(&format!("{} is held by {}", row.name, row.held_by()))?;
            print_line(&format!("  lease left  {}", row.remaining()))?;
        }
        State::Foreign => {
            print_line(&format!("{} holds a value that is not a leasehold or Redisson lock", row.name))?;
            print_line(&format!("  value       {}", text(&row.owner)))?;
            print_line(&format!("  expires in  {}", row.remaining()))?;
        }
    }
    if row.state != State::Free || row.waiters > 0 {
        print_line(&format!("  waiting     {}", row.waiters))?;
    }
    Ok(())
}

/// Waits until the current holder and waiters are done.
pub(crate) async fn wait(settings: &Settings, wait: &Wait, blocked: BlockedSignals) -> ExitResult {
    let signals = blocked.listen()?;
    let (client, remaining) = tokio::select! {
        connected = acquire::connect(settings, wait.wait) => connected?,
        signal = next_fatal(&signals) => return signal,
    };
    let lock = client.lock(&wait.name)?;
    let code = tokio::select! {
        result = timeout(remaining, lock.wait_until_free()) => match result {
            Ok(Ok(())) => Ok(exit::OK),
            Ok(Err(error)) => Err(error.into()),
            // The wait may have been shorter than a round trip, or the server may be unreachable.
            Err(_) => match lock.inspect().await {
                Ok(Seen::Free { waiters: 0 }) => Ok(exit::OK),
                Ok(_) => Ok(exit::BUSY),
                Err(error) => Err(error.into()),
            },
        },
        signal = next_fatal(&signals) => signal,
    };
    // Leave the queue.
    acquire::close(&client).await;
    code
}
