//! Finds out how many replicas acknowledge a write, and how fast.
//!
//! `INFO` cannot tell: it lists a frozen or loading replica as online, and some services hide their replicas.

use std::collections::HashSet;
use std::time::Duration;

use fred::util::redis_keyslot;
use tokio::time::Instant;

use crate::connect::{self, RawConnection};
use crate::exit::{self, Failure};
use crate::settings::Settings;

/// How long the replicas have to acknowledge a write, as with `--replicas N`.
const WAIT_LIMIT: Duration = Duration::from_secs(1);

/// The count to wait for if `INFO` does not tell it. It is out of reach, so `WAIT` counts all that reply in time.
const ALL_REPLICAS: u32 = 100;

/// The most keys that are tried to find one on this shard.
const MAX_KEYS: u32 = 1_000;

/// The number of measurements of the delay. The shortest one counts, because load only adds to it.
const SAMPLES: usize = 5;

/// The result of a write followed by `WAIT`.
#[derive(Debug, Default)]
pub(super) enum TestWrite {
    /// The server says that no replica is connected.
    #[default]
    Skipped,
    /// `count` replicas acknowledged the write. Waiting for them took `delay` more than a round trip.
    Acknowledged {
        count: u32,
        delay: Duration,
    },
    WriteFailed(String),
    WaitFailed(String),
}

impl TestWrite {
    /// Runs the test on a primary with `replicas` replicas, if that is known. A proxy may close `connection` at `WAIT`.
    pub(super) async fn run(settings: &Settings, connection: &RawConnection, replicas: Option<u32>) -> Self {
        let key = match find_key(&settings.prefix, connection).await {
            Ok(key) => key,
            Err(failure) => return Self::WriteFailed(failure.text),
        };
        let limit = WAIT_LIMIT.min(connect::raw_timeout(settings) / 2);
        let count = match wait(connection, replicas.unwrap_or(ALL_REPLICAS), limit).await {
            Ok(0) => {
                return Self::Acknowledged { count: 0, delay: Duration::ZERO };
            }
            Ok(count) => count,
            Err(failure) => return Self::WaitFailed(failure.text),
        };
        match measure_delay(connection, &key, count, limit).await {
            Ok(delay) => Self::Acknowledged { count, delay },
            Err(failure) => Self::WriteFailed(failure.text),
        }
    }

    /// Returns the number of replicas that acknowledged the write.
    pub(super) fn count(&self) -> u32 {
        match self {
            Self::Acknowledged { count, .. } => *count,
            _ => 0,
        }
    }
}

/// Writes numbered keys until the server accepts one, and returns it. A cluster node redirects those of other shards.
async fn find_key(prefix: &str, connection: &RawConnection) -> Result<String, Failure> {
    let keys =
        (0..MAX_KEYS).map(|number| format!("{prefix}leasehold-doctor-{}-{number}", std::process::id()));
    // If the prefix has a hash tag, all keys have the same slot.
    let mut slots = HashSet::new();
    for key in keys.filter(|key| slots.insert(redis_keyslot(key.as_bytes()))) {
        match write(connection, &key).await {
            Ok(()) => return Ok(key),
            Err(failure) if failure.text.contains("MOVED ") || failure.text.contains("ASK ") => {}
            Err(failure) => return Err(failure),
        }
    }
    Err(Failure::new(exit::UNAVAILABLE, "found no key with this prefix that belongs to this shard"))
}

async fn measure_delay(
    connection: &RawConnection,
    key: &str,
    count: u32,
    limit: Duration,
) -> Result<Duration, Failure> {
    let mut round_trip = Duration::MAX;
    let mut acknowledgement = Duration::MAX;
    for _ in 0..SAMPLES {
        let started = Instant::now();
        write(connection, key).await?;
        let written = Instant::now();
        wait(connection, count, limit).await?;
        round_trip = round_trip.min(written - started);
        acknowledgement = acknowledgement.min(written.elapsed());
    }
    Ok(acknowledgement.saturating_sub(round_trip))
}

/// Writes a key that expires at once.
async fn write(connection: &RawConnection, key: &str) -> Result<(), Failure> {
    connection.call(&["SET", key, "", "PX", "1"]).await.map(drop)
}

async fn wait(connection: &RawConnection, count: u32, limit: Duration) -> Result<u32, Failure> {
    let reply = connection.call(&["WAIT", &count.to_string(), &limit.as_millis().to_string()]).await?;
    Ok(reply.as_u64().and_then(|count| count.try_into().ok()).unwrap_or(0))
}
