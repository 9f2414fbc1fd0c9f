//! The guard of an election's leader.

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use tracing::info;

use super::held::Held;
use super::single::Guard;
use crate::base::Outcome;
use crate::engine::{self, LeaderValue};
use crate::types::{Error, limits};

/// One term as the leader of an [`Election`](crate::Election), which has an example.
///
/// It dereferences to [`Held`], which has the fencing token and reports a [loss](Held::lost). Like a [`Guard`], it
/// is renewed in the background, and dropping it resigns. If the leader is [asked to stop](Held::stop_requested), it
/// should resign and campaign again.
#[derive(Debug)]
#[must_use = "a leadership that is dropped resigns at once"]
pub struct Leadership {
    pub(crate) guard: Guard,
    pub(crate) value: Published,
}

/// The value of a leader.
#[derive(Debug)]
pub(crate) struct Published {
    pub(crate) text: String,
    /// A copy for the background task.
    shared: LeaderValue,
}

impl Published {
    pub(crate) async fn set(&mut self, held: &Held, value: &str) -> Result<(), Error> {
        limits::check_leader_value(value)
            .map_err(|message| Error::invalid(message).with_lock(held.lock()))?;
        let mut shared = self.shared.lock().await;
        value.clone_into(&mut shared);
        value.clone_into(&mut self.text);
        engine::proclaim(&held.driver.context, &held.record, value).await
    }
}

impl Leadership {
    /// Publishes `value`, and starts the task that checks it once per `lease`.
    pub(crate) async fn begin(guard: Guard, value: &str, lease: Duration) -> Result<Self, Error> {
        guard.record.mark_leadership();
        // Logged first, because the end of the term is logged even if publishing fails.
        info!(lock = guard.record.keys.name(), token = guard.record.sequence(), "elected as the leader");
        engine::proclaim(&guard.driver.context, &guard.record, value).await?;
        let shared = Arc::new(tokio::sync::Mutex::new(value.to_owned()));
        guard.driver.keep_leader_value(guard.record.clone(), shared.clone(), lease);
        Ok(Self { guard, value: Published { text: value.to_owned(), shared } })
    }

    /// Returns the term, which is the sequence number of the [fencing token](Held::token).
    #[must_use]
    pub fn term(&self) -> u64 {
        self.guard.record.sequence()
    }

    /// Returns the value that this leader publishes.
    #[must_use]
    pub fn value(&self) -> &str {
        &self.value.text
    }

    /// Publishes another value in the same term. When it returns, observers can read it.
    ///
    /// The work of [`Election::run`](crate::Election::run) cannot change the value. Instead call `campaign` in a loop,
    /// and run the work of each term with `leadership.held().timeout(work)`. Pause between two terms.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let election = client.election("scheduler")?;
    /// let mut leadership = election.campaign("starting").await?;
    /// leadership.set_value("10.0.0.7:8080").await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if `value` exceeds 1,024 bytes, which changes nothing, and
    /// [`ErrorKind::Lost`](crate::ErrorKind::Lost) if the term has ended. It also fails if the server refuses, or
    /// cannot be reached in three attempts. The client then tries again once per lease.
    ///
    /// # Cancel safety
    ///
    /// After cancellation, [`value`](Self::value) is either the old or the new one. Observers see it within one lease.
    #[doc(alias("proclaim"))]
    pub async fn set_value(&mut self, value: &str) -> Result<(), Error> {
        self.value.set(&self.guard, value).await
    }

    /// Returns a view of the hold that does not keep it alive.
    #[must_use]
    pub fn held(&self) -> Held {
        self.guard.held()
    }

    /// Ends the term and hands over to the next candidate. Reports whether the leadership lasted until now.
    #[doc = behaves_like!("Guard::release")]
    pub async fn resign(self) -> Result<Outcome, Error> {
        self.guard.release().await
    }
}

impl Deref for Leadership {
    type Target = Held;

    fn deref(&self) -> &Held {
        &self.guard
    }
}
