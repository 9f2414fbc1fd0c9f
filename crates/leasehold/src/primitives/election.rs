//! Leader election.

use std::time::Duration;

use super::lock::Lock;
use super::watch::Watch;
use crate::backend::api::Observation;
use crate::base::Moment;
use crate::engine;
use crate::guard::{Guard, Held, Leadership};
use crate::types::{Done, Error, ErrorKind, Leader, Remaining, Seen, limits};

/// An election of one leader among candidates. Created by [`Client::election`](crate::Client::election). Cheap to
/// clone.
///
/// It is the exclusive [`Lock`] of the same name: candidates wait in its queue, the leader holds it, and the term is
/// the fencing token. The leader also publishes a value, such as its address. A holder without a value, such as a
/// plain `Lock`, keeps candidates waiting but is not reported as a leader.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// let election = client.election("scheduler")?;
/// let leadership = election.campaign("10.0.0.7:8080").await?;
/// println!("leading in term {}", leadership.term());
///
/// // In any process:
/// if let Some(leader) = election.leader().await? {
///     println!("{} leads in term {}", leader.value(), leader.term());
/// }
///
/// let outcome = leadership.resign().await?;
/// # Ok(()) }
/// ```
#[doc(alias("LeaderLatch", "leader_election"))]
#[derive(Debug, Clone)]
pub struct Election {
    pub(crate) lock: Lock,
}

impl Election {
    /// Returns the election's name, including the prefix.
    #[must_use]
    pub fn name(&self) -> &str {
        self.lock.name()
    }

    /// Sets the lease, which is how long a leader that crashes delays the next one. The default is the client's
    /// [`lease`](crate::ClientBuilder::lease).
    ///
    /// # Errors
    ///
    /// See [`Lock::renewed`].
    #[doc(alias("lease", "ttl"))]
    pub fn renewed(self, lease: Duration) -> Result<Self, Error> {
        self.lock.renewed(lease).map(|lock| Self { lock })
    }

    /// Ends a term whose leader reports no [progress](Held::progress) for `limit`, so that a hung leader is replaced.
    ///
    /// # Errors
    ///
    /// See [`Lock::stall_after`].
    pub fn stall_after(self, limit: Duration) -> Result<Self, Error> {
        self.lock.stall_after(limit).map(|lock| Self { lock })
    }

    /// Sets the label that other clients see while this candidate leads.
    ///
    /// # Errors
    ///
    /// See [`Lock::label`].
    pub fn label(self, label: &str) -> Result<Self, Error> {
        self.lock.label(label).map(|lock| Self { lock })
    }

    /// Waits to become the leader. Candidates are elected in order of arrival.
    ///
    /// When it returns, observers can read `value`, and the replicas have it if the client requires their
    /// [acknowledgement](crate::Ack). While the server is unreachable, it keeps retrying with backoff.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`] if `value` exceeds 1,024 bytes or the caller is in a [scope](Held::scope) of this
    /// election, and [`ErrorKind::WrongKind`] if another primitive uses the name. Nothing is written in these cases.
    /// See also [`Lock::acquire`].
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. The candidate leaves the queue, or resigns if it was just elected.
    #[tracing::instrument(level = "debug", skip_all, fields(election = self.name()))]
    pub async fn campaign(&self, value: &str) -> Result<Leadership, Error> {
        limits::check_leader_value(value).map_err(|message| self.lock.invalid(message))?;
        let Lock { driver, spec, .. } = &self.lock;
        // Re-entering the hold would give one term two values.
        if Guard::from_scope(driver, spec).is_some() {
            let message = "campaigning would deadlock, because the enclosing scope holds this election";
            return Err(self.lock.invalid(message.to_owned()));
        }
        let mut failures = 0_u32;
        loop {
            let guard = self.lock.acquire().await?;
            match engine::proclaim(&driver.context, &guard.record, value).await {
                Ok(()) => {
                    driver.keep_leader_value(guard.record.clone(), value.to_owned(), spec.lease);
                    return Ok(Leadership { guard, value: value.to_owned() });
                }
                Err(error) if error.is_temporary() || error.kind() == ErrorKind::Lost => drop(guard),
                Err(error) => return Err(error),
            }
            driver.context.back_off(failures).await;
            failures = failures.saturating_add(1);
        }
    }

    /// Runs `work` whenever this candidate leads, until `work` completes. It then resigns.
    ///
    /// If the leadership is lost, `work` is dropped as in [`Lock::run`]. The candidate campaigns again after a
    /// backoff, and calls `work` again in its next term.
    ///
    /// ```
    /// # async fn schedule_jobs(_: leasehold::Token) {}
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let election = client.election("scheduler")?;
    /// let done = election.run("10.0.0.7:8080", |held| schedule_jobs(held.token())).await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// See [`campaign`](Self::campaign).
    ///
    /// # Cancel safety
    ///
    /// Cancelling drops `work` and resigns in the background.
    pub async fn run<F, W>(&self, value: &str, mut work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnMut(Held) -> W,
        W: Future,
    {
        let mut short_terms = 0;
        loop {
            let leadership = self.campaign(value).await?;
            let elected = self.lock.driver.context.now();
            match leadership.timeout(work(leadership.held())).await {
                Ok(output) => return Ok(Done { output, release: leadership.resign().await }),
                Err(reason) => tracing::debug!(election = self.name(), %reason, "campaigning again"),
            }
            drop(leadership);
            self.back_off(elected, &mut short_terms).await;
        }
    }

    /// Pauses after a lost term. The pause grows until a term lasts longer than the lease.
    pub(crate) async fn back_off(&self, elected: Moment, short_terms: &mut u32) {
        if self.lock.driver.context.now().since(elected) > self.lock.spec.lease {
            *short_terms = 0;
        }
        self.lock.driver.context.back_off(*short_terms).await;
        *short_terms = short_terms.saturating_add(1);
    }

    /// Reads the current leader, if there is one. Sends one command.
    ///
    /// A leader that has crashed is reported until its lease expires.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::WrongKind`] if another primitive uses the name, and [`ErrorKind::Foreign`] if the key holds a
    /// value that is not a lock. It also fails if the server refuses, or cannot be reached in three attempts.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. It changes nothing.
    pub async fn leader(&self) -> Result<Option<Leader>, Error> {
        let observation = engine::observe(&self.lock.driver.context, &self.lock.spec.keys).await?;
        leader_in(observation).map_err(|error| error.with_lock(self.name()))
    }

    /// Returns a stream of the leader: the current one first, and then each change. See [`Watch`].
    ///
    /// The item is `None` while there is no leader, which can be seen briefly between two terms. Its errors are those
    /// of [`leader`](Self::leader).
    ///
    /// A stream never reports an older term after a newer one. If a failover brings back an earlier leader's record,
    /// it reports `None` until there is a newer term.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let election = client.election("scheduler")?;
    /// # tokio::spawn(async move { tokio::time::sleep(std::time::Duration::from_secs(1)).await; client.close_within(std::time::Duration::MAX).await });
    /// let mut leaders = election.observe();
    /// while let Some(item) = leaders.next().await {
    ///     match item {
    ///         Ok(Some(leader)) => println!("term {}: {}", leader.term(), leader.value()),
    ///         Ok(None) => println!("no leader"),
    ///         Err(error) => eprintln!("the leader is unknown for now: {error}"),
    ///     }
    /// }
    /// # Ok(()) }
    /// ```
    pub fn observe(&self) -> Watch<Option<Leader>> {
        let (name, mut newest) = (self.name().to_owned(), None::<Leader>);
        let view = move |observation| {
            let leader = leader_in(observation).map_err(|error| error.with_lock(&name))?.filter(|leader| {
                newest.as_ref().is_none_or(|newest| leader.term() > newest.term() || leader.is_same(newest))
            });
            newest = leader.clone().or(newest.take());
            Ok(leader)
        };
        Watch::new(&self.lock, view, |old, new| {
            old.as_ref().map(Leader::term) != new.as_ref().map(Leader::term)
        })
    }
}

fn leader_in(observation: Observation) -> Result<Option<Leader>, Error> {
    if let Some(error) = observation.wrong_kind {
        return Err(error.into());
    }
    match (observation.seen, observation.value) {
        (Seen::Held(hold), Some(value)) => Ok(Some(Leader { holder: hold.holder, value })),
        // Only a hash or string with an expiry can be another library's lock, for which candidates wait.
        (Seen::Foreign(found), _)
            if found.remaining() == Remaining::NoExpiry || !matches!(found.kind(), "hash" | "string") =>
        {
            let message = format!(
                "the name is in use by a {} that another program wrote, not by an election; use another name",
                found.kind()
            );
            Err(Error::new(ErrorKind::Foreign, message))
        }
        _ => Ok(None),
    }
}
