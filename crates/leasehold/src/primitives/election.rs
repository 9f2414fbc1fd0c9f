//! Leader election.

use std::fmt::Display;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use super::candidacy::Candidacy;
use super::deadline::Deadline;
use super::lock::Lock;
use super::shared_options::{HoldOptions, MapLocks, shared_options};
use super::watch::Watch;
use crate::backend::api::Observation;
use crate::base::{LostReason, panic};
use crate::engine::{self, IfAbandoned, WorkKind};
use crate::guard::{Held, Leadership};
use crate::types::{Busy, Error, ErrorKind, Leader, Remaining, Seen, StopOutcome, limits};

/// An election of one leader among candidates. Created by [`Client::election`](crate::Client::election). Cheap to
/// clone.
///
/// It is the exclusive [`Lock`] of the same name: candidates wait in its queue, the leader holds it, and the term is
/// the fencing token. The leader also publishes a value, such as its address. A holder without a value, such as a
/// plain `Lock`, keeps candidates waiting but is not reported as a leader.
///
/// It has the options of a lock. The [lease](Self::renewed) is how long a leader that crashes delays the next one,
/// [`stall_after`](Self::stall_after) replaces a leader that hangs, and [`max_hold`](Self::max_hold) limits a term.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// let election = client.election("lock:scheduler")?;
/// let leadership = election.campaign("10.0.0.7:8080").await?;
/// println!("leading in term {}", leadership.term());
///
/// // In any process:
/// if let Some(leader) = election.leader().await? {
///     println!("{} leads in term {}", leader.value(), leader.term());
/// }
///
/// leadership.resign().await?.into_result()?;
/// # Ok(()) }
/// ```
#[doc(alias("LeaderLatch", "leader_election"))]
#[derive(Debug, Clone)]
pub struct Election {
    pub(crate) lock: Lock,
}

impl Election {
    /// Runs `work` whenever this candidate leads, until the client [closes](crate::Client::close_within).
    ///
    /// `work` runs as in [`Lock::run`], so it is dropped if the leadership is lost. The candidate then campaigns again
    /// after a backoff, and calls `work` again in its next term. If `work` changes what it captures, use
    /// [`run_mut`](Self::run_mut).
    ///
    /// An error or a panic of `work` is logged, and ends only the term. It cancels the
    /// [`cancellation_token`](Held::cancellation_token). After an error, the candidate pauses for 5 s. The next leader may
    /// repeat an interrupted step, so make each step idempotent.
    ///
    /// A leader that is [asked to stop](Self::request_stop) steps down, and campaigns again at the back of the queue.
    /// If `work` has checked for [such a request](Held::stop_requested) in this term, the leader waits until `work`
    /// returns. A check in a nested call counts until that call returns. Any other `work` is dropped at once, and the term ends
    /// with [`LostReason::SteppedDown`]. Closing makes the same distinction.
    ///
    /// The loop also ends if `work` returns `Ok(())` without having seen a request. Its result therefore does not show whether
    /// `work` has run. For work that must finish, use [`Lock::run`] or [`Lock::once`].
    ///
    /// ```
    /// # async fn reconcile(_: leasehold::Token) -> std::io::Result<()> { Ok(()) }
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let election = client.election("reconciler")?;
    /// election.run("10.0.0.7:8080", |held| reconcile(held.token())).await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Closed`] if closing had begun before this call. For the other errors at the start, see
    /// [`campaign`](Self::campaign). Once the candidate has led, queued or found the server full, it logs and retries
    /// every error of the server. [`max_wait`](Self::max_wait) applies to each campaign, so the loop can also end
    /// with [`ErrorKind::Busy`] after a term.
    ///
    /// # Cancel safety
    ///
    /// Cancelling drops `work`, cancels its [`cancellation_token`](Held::cancellation_token), and resigns after the
    /// same delay as [`Lock::run`], usually 1 s. A slower write can arrive after the next leader has started, so fence it.
    pub async fn run<E, F, W>(&self, value: &str, mut work: F) -> Result<(), Error>
    where
        E: Display,
        F: FnMut(Held) -> W,
        W: Future<Output = Result<(), E>>,
    {
        let mut candidacy = Candidacy::new(&self.lock)?;
        while let Some(leadership) = Self::next_term(&mut candidacy, value).await? {
            serve_term(&mut candidacy, leadership, &mut work).await;
        }
        Ok(())
    }

    /// Like [`run`](Self::run), for an async closure that changes what it captures.
    ///
    /// In a spawned task, write `async move |held| …`. The compiler cannot prove that the future is `Send` if the closure
    /// borrows.
    ///
    /// ```
    /// # async fn send_next_page(_: u32, _: leasehold::Token) -> std::io::Result<()> { Ok(()) }
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let election = client.election("outbox")?;
    /// let mut page = 0; // a later term continues where the last one stopped
    /// let send_pages = async |held: leasehold::Held| {
    ///     while page < 100 && !held.is_stop_requested() {
    ///         send_next_page(page, held.token()).await?;
    ///         page += 1;
    ///     }
    ///     Ok::<_, std::io::Error>(())
    /// };
    /// election.run_mut("10.0.0.7:8080", send_pages).await?;
    /// # Ok(()) }
    /// ```
    #[doc = behaves_like!("Election::run")]
    pub async fn run_mut<E: Display>(
        &self,
        value: &str,
        mut work: impl AsyncFnMut(Held) -> Result<(), E>,
    ) -> Result<(), Error> {
        let mut candidacy = Candidacy::new(&self.lock)?;
        while let Some(leadership) = Self::next_term(&mut candidacy, value).await? {
            let work = &mut work;
            serve_term(&mut candidacy, leadership, |held| { work }(held)).await;
        }
        Ok(())
    }

    /// Campaigns for a loop's next term. Returns `None` if the work has finished, or the client is closing.
    pub(crate) async fn next_term(
        candidacy: &mut Candidacy,
        value: &str,
    ) -> Result<Option<Leadership>, Error> {
        if candidacy.has_finished() {
            return Ok(None);
        }
        let election = Self { lock: candidacy.lock.clone() };
        let campaign = async {
            loop {
                candidacy.back_off().await;
                let result = election.campaign(value).await;
                if !candidacy.must_retry(&result) {
                    return result;
                }
            }
        };
        match election.lock.unless_closing(Box::pin(campaign)).await {
            Err(error) if election.lock.is_caused_by_closing(&error) => Ok(None),
            result => result.map(Some),
        }
    }

    /// Waits to become the leader. Candidates are elected in order of arrival.
    ///
    /// When it returns, observers can read `value`, and the replicas have it if the client requires their
    /// [acknowledgement](crate::Ack). While the server is unreachable, it keeps retrying with backoff.
    ///
    /// Publishing `value` adds a round trip to [`max_wait`](Self::max_wait). A candidate that is elected but cannot
    /// publish it resigns, and fails unless there is time left to campaign again.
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
        self.check_candidate(value)?;
        let deadline = Deadline::start(&self.lock);
        let lock = self.lock.for_standby().also_on_wait(log_standby_once());
        let mut failures = 0_u32;
        loop {
            let guard = deadline.apply(&lock).acquire().await?;
            match deadline.reply(Box::pin(Leadership::begin(guard, value, self.lock.spec.lease))).await {
                Err(error) if may_campaign_again(&error) && !deadline.has_passed() => {
                    deadline
                        .cut_off(self.lock.driver.context.back_off(failures))
                        .await
                        .ok_or(error.before_work())?;
                }
                result => return result.map_err(Error::before_work),
            }
            failures = failures.saturating_add(1);
        }
    }

    fn check_candidate(&self, value: &str) -> Result<(), Error> {
        limits::check_leader_value(value).map_err(|message| self.lock.invalid(message))?;
        // Re-entering the hold would give one term two values.
        if self.lock.is_held_by_scope() {
            let message = "campaigning would deadlock, because the enclosing scope holds this election";
            return Err(self.lock.invalid(message.to_owned()));
        }
        Ok(())
    }

    /// Reads the current leader, if there is one. Sends one command.
    ///
    /// A leader that has crashed is reported until its lease expires. Unless [acknowledgement](crate::Ack) covers it, a failover
    /// just after the election can keep the hold but lose the value. There is then no leader to report until the leader
    /// restores it, within one lease.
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

    /// Returns a stream of the leader: the current one first, and then each new term or value. See [`Watch`].
    ///
    /// The item is `None` while there is no leader, which can be seen briefly between two terms. Its errors are those
    /// of [`leader`](Self::leader).
    ///
    /// A stream never reports an older term after a newer one. If a failover brings back an earlier leader's record,
    /// it reports `None` until there is a newer term. If [plain tokens](crate::ClientBuilder::plain_tokens) restart
    /// after data loss, create a new stream.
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
        let name = self.name().to_owned();
        let mut newest = None::<Leader>;
        let view = move |observation| {
            let leader = leader_in(observation).map_err(|error| error.with_lock(&name))?.filter(|leader| {
                newest.as_ref().is_none_or(|newest| leader.term() > newest.term() || leader.is_same(newest))
            });
            newest = leader.clone().or(newest.take());
            Ok(leader)
        };
        Watch::new(&self.lock, view, |old, new| {
            old.as_ref().map(|old| (old.term(), old.value()))
                != new.as_ref().map(|new| (new.term(), new.value()))
        })
    }

    /// Asks `leader` to step down. No later leader is affected. See [`run`](Self::run) for how the leader reacts.
    #[doc = behaves_like!("Lock::request_stop")]
    pub async fn request_stop(&self, leader: &Leader, reason: &str) -> Result<StopOutcome, Error> {
        self.lock.ask_to_stop(leader.holder(), reason).await
    }

    shared_options!(pub);

    /// Starts no new term until `minimum` after the start of this candidate's, even if it resigns earlier.
    ///
    /// # Errors
    ///
    /// See [`Lock::min_hold`].
    pub fn min_hold(self, minimum: Duration) -> Result<Self, Error> {
        self.try_map_locks(|lock| lock.min_hold(minimum))
    }

    /// Makes a candidate that has waited confirm its full lease before it leads. See [`Lock::confirm_first`].
    #[must_use]
    pub fn confirm_first(self) -> Self {
        self.map_locks(Lock::confirm_first)
    }

    /// Returns the election's name, including the prefix.
    #[must_use]
    pub fn name(&self) -> &str {
        self.lock.name()
    }
}

impl HoldOptions for Election {}

impl MapLocks for Election {
    fn try_map_locks<E>(self, change: impl Fn(Lock) -> Result<Lock, E>) -> Result<Self, E> {
        Ok(Self { lock: change(self.lock)? })
    }
}

/// Returns an `on_wait` callback that logs the first holder behind which a candidate waits.
fn log_standby_once() -> impl Fn(&Busy) {
    let has_logged = AtomicBool::new(false);
    move |busy| {
        if busy.holder().is_some() && !has_logged.swap(true, Relaxed) {
            let state = busy.to_string();
            tracing::info!(
                lock = busy.lock(),
                "waiting as a standby: the election is {}",
                state.escape_debug()
            );
        }
    }
}

/// Runs `work` for one term.
async fn serve_term<E: Display, W>(
    candidacy: &mut Candidacy,
    mut leadership: Leadership,
    work: impl FnOnce(Held) -> W,
) where
    W: Future<Output = Result<(), E>>,
{
    let call = leadership.guard.begin_call(WorkKind::Leader);
    let held = leadership.held();
    let work = leadership.guard.run_work(&call, IfAbandoned::ReleaseLater, || work(held.clone()));
    tokio::select! {
        biased;
        result = panic::contain_async("leader", work) => match result {
            Some(Ok(result)) => candidacy.note_result(&held, &call, result),
            Some(Err(reason)) => tracing::debug!(election = held.lock(), %reason, "the term has ended"),
            None => step_down(&held),
        },
        () = held.stop().ignored() => step_down(&held),
    }
    leadership.guard.release_or_warn().await;
}

/// Ends the term of work that has been dropped. A loss also cancels the token that the work has given to its tasks.
fn step_down(held: &Held) {
    engine::lose(&held.driver.context, &held.record, LostReason::SteppedDown);
}

/// Returns `true` if a candidate that failed to publish its value may succeed in another term.
fn may_campaign_again(error: &Error) -> bool {
    error.is_temporary() || error.kind() == ErrorKind::Lost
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
