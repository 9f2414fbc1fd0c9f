//! `show` and `wait`.

use leasehold::Seen;
use tokio::time::timeout;

use super::row::{Kind, Row};
use crate::args::{Name, Wait};
use crate::exit::{self, Ended, Failure};
use crate::obtain;
use crate::settings::Settings;
use crate::signals::{Heard, fatal};
use crate::text::{json, say};

pub(crate) async fn show(settings: &Settings, show: &Name) -> Ended {
    let client = settings.connect().await?;
    let lock = client.lock(&show.name)?;
    let row = Row::of(&client, &show.name, lock.name(), &lock.inspect().await?).await?;
    if show.json {
        say(&json(&row))?;
    } else {
        tell(&row)?;
    }
    Ok(if row.state == Kind::Free { exit::NO } else { exit::OK })
}

fn tell(row: &Row) -> Result<(), Failure> {
    let text = |value: &Option<String>| value.clone().unwrap_or_else(|| "-".to_owned());
    match row.state {
        Kind::Free => say(&format!("{} is free", row.name))?,
        Kind::Held => {
            say(&format!("{} is held by {}", row.name, row.who()))?;
            say(&format!("  since       {}, for {}", text(&row.since), row.held_for()))?;
            say(&format!("  lease left  {}, renewed {}", row.remaining(), row.renewed()))?;
            say(&format!("  token       {}", row.token.unwrap_or_default()))?;
            say(&format!("  owner       {}", text(&row.owner)))?;
        }
        Kind::Resting => {
            say(&format!("{} rests: released before its shortest hold was over", row.name))?;
            say(&format!("  until then  {}", row.remaining()))?;
        }
        Kind::RwLock | Kind::Semaphore | Kind::Latch => {
            say(&format!("{} is {}", row.name, row.who()))?;
            say(&format!("  it lasts    {}", row.remaining()))?;
        }
        Kind::Redisson => {
            say(&format!("{} is held by {}", row.name, row.who()))?;
            say(&format!("  lease left  {}", row.remaining()))?;
        }
        Kind::Foreign => {
            say(&format!("{} holds a value that no lock library wrote", row.name))?;
            say(&format!("  value       {}", text(&row.owner)))?;
            say(&format!("  it lasts    {}", row.remaining()))?;
        }
    }
    if row.state != Kind::Free || row.waiters > 0 {
        say(&format!("  waiting     {}", row.waiters))?;
    }
    Ok(())
}

/// Everyone who has or wants the lock now has had it when this ends.
pub(crate) async fn wait(settings: &Settings, wait: &Wait, heard: Heard) -> Ended {
    let signals = heard.listen().map_err(|error| Failure::system("signals cannot be heard", error))?;
    let (client, left) = tokio::select! {
        connected = obtain::connect(settings, wait.wait) => connected?,
        signal = fatal(&signals) => return signal,
    };
    let lock = client.lock(&wait.name)?;
    let code = tokio::select! {
        ended = timeout(left, lock.wait_until_free()) => match ended {
            Ok(Ok(())) => Ok(exit::OK),
            Ok(Err(error)) => Err(error.into()),
            // The wait may have been shorter than a round trip, or the server may be unreachable.
            Err(_) => match lock.inspect().await {
                Ok(Seen::Free { waiters: 0 }) => Ok(exit::OK),
                Ok(_) => Ok(exit::BUSY),
                Err(error) => Err(error.into()),
            },
        },
        signal = fatal(&signals) => signal,
    };
    // The place in the queue is given up.
    obtain::leave(&client).await;
    code
}
