//! Steps a server's wall clock.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use crate::admin::Admin;
use crate::clock_shim::ClockShim;
use crate::error::Error;
use crate::reply::Reply;
use crate::server::Server;
use crate::wait::eventually;

/// How far the server's time may differ from the expected time.
const TOLERANCE_MICROS: i64 = 250_000;

/// Controls a server's wall clock. Created by [`Builder::with_clock`](crate::Builder::with_clock).
#[derive(Clone, Debug)]
pub struct Clock(ClockShim);

impl Clock {
    pub(crate) fn new() -> Result<Self, Error> {
        ClockShim::build().map(Self)
    }

    /// Returns a clock that is `offset` behind the machine's clock from the start.
    pub(crate) fn behind(offset: Duration) -> Result<Self, Error> {
        Self::new().inspect(|clock| clock.0.set_offset(-micros(offset)))
    }

    pub(crate) async fn is_behind(server: &Server, offset: Duration) -> bool {
        has_offset(&mut server.admin().await, -micros(offset)).await
    }

    pub(crate) fn shim(&self) -> ClockShim {
        self.0.clone()
    }

    /// Returns whether a step changes the server's time. It does not if the server is statically linked, for example.
    pub(crate) async fn controls(&self, server: &Server) -> bool {
        let mut admin = server.admin().await;
        let hour = micros(Duration::from_secs(3_600));
        self.0.set_offset(hour);
        let start = Instant::now();
        while !has_offset(&mut admin, hour).await {
            if start.elapsed() > Duration::from_secs(10) {
                return false;
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        self.step(server, 0).await;
        true
    }

    /// Sets the clock `offset` ahead of the machine's clock, and waits until scripts on `server` see the new time.
    /// Valkey reads the wall clock only periodically and extrapolates in between.
    ///
    /// # Panics
    /// If scripts do not see the new time within 30 seconds.
    pub async fn set_ahead(&self, server: &Server, offset: Duration) {
        self.step(server, micros(offset)).await;
    }

    /// Sets the clock `offset` behind the machine's clock, and waits until scripts on `server` see the new time.
    ///
    /// # Panics
    /// If scripts do not see the new time within 30 seconds.
    pub async fn set_behind(&self, server: &Server, offset: Duration) {
        self.step(server, -micros(offset)).await;
    }

    /// Sets the clock to `time`, from which it keeps running, and waits until scripts on `server` see the new time.
    ///
    /// # Panics
    /// If scripts do not see the new time within 30 seconds.
    pub async fn set(&self, server: &Server, time: SystemTime) {
        self.step(server, micros(time.duration_since(UNIX_EPOCH).unwrap_or_default()) - now()).await;
    }

    /// Stops the clock at `micros` since the Unix epoch, until the next call that sets it.
    ///
    /// Redis sees the new time in its next command. Valkey extrapolates the wall clock, so its time is not exact.
    pub fn freeze(&self, micros: i64) {
        self.0.freeze(micros);
    }

    async fn step(&self, server: &Server, offset: i64) {
        let mut admin = server.admin().await;
        self.0.set_offset(offset);
        eventually("the server sees the clock step", Duration::from_secs(30), async || {
            has_offset(&mut admin, offset).await
        })
        .await;
    }
}

/// Returns whether `TIME` in a script is `offset` microseconds ahead of the machine's clock.
async fn has_offset(admin: &mut Admin, offset: i64) -> bool {
    let earliest = now() + offset - TOLERANCE_MICROS;
    let reply = admin.call(&["EVAL", "return redis.call('TIME')", "0"]).await;
    let time = reply.array().iter().map(Reply::int).fold(0, |seconds, part| seconds * 1_000_000 + part);
    (earliest..now() + offset + TOLERANCE_MICROS).contains(&time)
}

fn now() -> i64 {
    #[expect(clippy::disallowed_methods, reason = "the result is compared with the server's wall clock")]
    let now = SystemTime::now();
    micros(now.duration_since(UNIX_EPOCH).unwrap_or_default())
}

fn micros(duration: Duration) -> i64 {
    i64::try_from(duration.as_micros()).unwrap_or(i64::MAX)
}
