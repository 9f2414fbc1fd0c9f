//! What a waiter sleeps on, and the turns of its wait.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use tracing::{debug, warn};

use super::acquire::TRIES;
use super::acquisition::{Acquisition, Won};
use super::context::Context;
use super::pending_acquire::{ServerResidue, Spec, Stage};
use super::record::Record;
use super::release::pass;
use crate::backend::api::{BackendError, BackendErrorKind};
use crate::types::busy::{Busy, ClientHolder, Holder};
use crate::types::error::{Error, ErrorKind, Phase as At};
use futures_util::future::OptionFuture;

pub(crate) enum WaitOutcome {
    Held(Arc<Record>),
    /// The time was over first.
    Busy(Busy),
}

/// Who is told what a waiter waits for.
pub(crate) type OnWait = dyn Fn(&Busy) + Send + Sync;

/// Waits for the lock: first come, first served; for as long as it takes, or `within` that time.
///
/// Without a limit, a server that cannot be reached is tried again for ever.
pub(crate) async fn wait(
    context: &Arc<Context>,
    spec: &Arc<Spec>,
    within: Option<Duration>,
    tell: Option<&OnWait>,
) -> Result<WaitOutcome, Error> {
    // No waiter yet: without a push channel it begins with a try, and most locks are free.
    let mut acquisition = Acquisition::enter(context, spec, false)?;
    // By value: what is borrowed before a sleep is kept through it.
    if let (None, None) = (within, tell) {
        acquisition.unasked()?;
    }
    let mut told = tell.map(|tell| Box::new(Told { tell, last: None }));
    let told = told.as_deref_mut();
    let Some(within) = within else { return turns(&mut acquisition, told).await.map(WaitOutcome::Held) };
    match Box::pin(tokio::time::timeout(within, turns(&mut acquisition, told))).await {
        // Whoever would wait for a while is told as an answer that there is no waiting.
        Ok(Err(error)) if error.kind() == ErrorKind::QueueFull => {
            acquisition.seen().map(WaitOutcome::Busy).ok_or(error)
        }
        Ok(ended) => ended.map(WaitOutcome::Held),
        Err(_) => match (acquisition.fault(), acquisition.seen()) {
            (Some(fault), _) => Err(acquisition.error(fault)),
            (None, Some(busy)) if acquisition.at != At::Claim => Ok(WaitOutcome::Busy(busy)),
            (None, _) => Err(acquisition.error(unanswered(within))),
        },
    }
}

/// Waits for one's turn, and passes it on at once: leaving the seat does. False: it did not come `within` that
/// time.
pub(crate) async fn until_free(
    context: &Arc<Context>,
    spec: &Arc<Spec>,
    within: Option<Duration>,
) -> Result<bool, Error> {
    let mut acquisition = Acquisition::enter(context, spec, true)?;
    let Some(within) = within else { return its_turn(&mut acquisition).await.map(|()| true) };
    if within.is_zero() {
        return is_its_turn_now(&mut acquisition).await;
    }
    match tokio::time::timeout(within, its_turn(&mut acquisition)).await {
        Ok(ended) => ended.map(|()| true),
        // The word that all are there may have been lost, and whoever was counted must know it.
        Err(_) if spec.share.count == 0 && acquisition.fault().is_none() && acquisition.may_go().await? => {
            Ok(true)
        }
        Err(_) => match acquisition.fault() {
            Some(fault) => Err(acquisition.error(fault)),
            None if acquisition.asking(|asking| asking.queued || asking.seen.last().is_some())? => Ok(false),
            None => Err(acquisition.error(unanswered(within))),
        },
    }
}

/// A wait of zero: one request. At a barrier it counts as an arrival until its reply is read.
async fn is_its_turn_now(acquisition: &mut Acquisition) -> Result<bool, Error> {
    acquisition.context.earlier_releases(&acquisition.spec.keys).await;
    let mut retry = 0;
    loop {
        if acquisition.may_go().await? {
            return Ok(true);
        }
        match acquisition.stage() {
            Stage::Waiting => return Ok(false),
            Stage::Failed(fault) if retry + 1 == TRIES => return Err(acquisition.error(fault)),
            trouble => mend(acquisition, trouble, &mut retry).await?,
        }
    }
}

async fn its_turn(acquisition: &mut Acquisition) -> Result<(), Error> {
    acquisition.context.earlier_releases(&acquisition.spec.keys).await;
    let mut retry = 0;
    loop {
        ask(acquisition).await?;
        if !acquisition.has_its_turn() {
            acquisition.stay();
        }
        match changed(acquisition, None).await {
            Stage::Won { .. } | Stage::Granted(_) => return acquisition.go().await,
            trouble => mend(acquisition, trouble, &mut retry).await?,
        }
    }
}

impl Acquisition {
    fn has_its_turn(&self) -> bool {
        matches!(self.stage(), Stage::Won { .. } | Stage::Granted(_))
    }

    /// Looks once more whether its turn has come.
    async fn may_go(&mut self) -> Result<bool, Error> {
        self.take().await;
        let may = self.has_its_turn();
        if may {
            self.go().await?;
        }
        Ok(may)
    }

    /// Passes on what it has. Its caller may ask for the lock next, and would find it taken.
    async fn go(&self) -> Result<(), Error> {
        // For whoever wants nothing, nothing was written.
        let is_passed = self.spec.share.count == 0 || {
            let tombstone = self.asking(|asking| asking.needs_tombstone())?;
            pass(&self.context, &self.spec.keys, self.owner, tombstone, Duration::ZERO).await.is_ok()
        };
        if is_passed {
            self.asking(|asking| asking.trace = ServerResidue::None)?;
        }
        Ok(())
    }
}

fn unanswered(within: Duration) -> BackendError {
    BackendError {
        kind: BackendErrorKind::TimedOut,
        text: format!("no answer from the server within {:.1} s", within.as_secs_f64()),
        may_have_run: true,
    }
}

/// Asks, sleeps until there is news, and asks again, until the news is a hold.
///
/// All but the sleep is boxed: a hundred thousand sleepers keep no room for what they do before and after.
async fn turns(acquisition: &mut Acquisition, mut told: Option<&mut Told<'_>>) -> Result<Arc<Record>, Error> {
    acquisition.context.earlier_releases(&acquisition.spec.keys).await;
    let mut retry = 0;
    loop {
        Box::pin(ask(acquisition)).await?;
        if let Some(record) = acquisition.hold_if_won()? {
            return Ok(record);
        }
        acquisition.stay();
        let news = changed(acquisition, told.as_deref_mut()).await;
        if let Some(record) = Box::pin(heed(acquisition, news, &mut retry)).await? {
            return Ok(record);
        }
    }
}

/// Deals with what a waiter was woken for. Without a hold it is ready to ask again.
async fn heed(
    acquisition: &mut Acquisition,
    news: Stage,
    retry: &mut u32,
) -> Result<Option<Arc<Record>>, Error> {
    let won = match news {
        Stage::Granted(hold) => acquisition.begin(hold).await?,
        Stage::Won { sent, token, remaining, unclaimed } => {
            acquisition.won(sent, token, remaining, unclaimed).await?
        }
        trouble => return mend(acquisition, trouble, retry).await.map(|()| None),
    };
    match won {
        Won::Held(record) => return Ok(Some(record)),
        Won::TooLate => {
            acquisition.start_over_later(*retry).await?;
            *retry += 1;
        }
        Won::NotOurs | Won::Stale => acquisition.settle(),
    }
    Ok(None)
}

/// Sends a `take` that enters the queue, or enters it again at the old ticket, behind a confirmed
/// push channel. The channel is opened by the first wait that needs it: a free lock is taken without,
/// also when the channel cannot be opened for now.
async fn ask(acquisition: &mut Acquisition) -> Result<(), Error> {
    let mut retry = 0;
    acquisition.at = At::Acquire;
    let many = acquisition.context.backend.capabilities().failed_attempts_end_owner;
    while acquisition.context.subscribe(&acquisition.spec.keys).is_some() {
        if many && acquisition.asking(|asking| asking.needs_tombstone())? {
            // Its last try is still being taken back, and it would be told that it has ended: not why.
            acquisition.start_over()?;
        }
        acquisition.take_without_waiting().await;
        if !matches!(acquisition.stage(), Stage::Waiting) {
            return Ok(());
        }
        acquisition.stay();
        if many {
            // A majority has said so, and the others are told to refuse this owner: its hold would have no spare.
            acquisition.start_over()?;
        }
        listen(acquisition, &mut retry).await?;
    }
    acquisition.begin_wait();
    acquisition.take().await;
    Ok(())
}

/// One attempt to open the push channel, and the pause behind one that failed.
async fn listen(acquisition: &mut Acquisition, retry: &mut u32) -> Result<(), Error> {
    acquisition.at = At::Subscribe;
    let subscribed = OptionFuture::from(acquisition.context.subscribe(&acquisition.spec.keys)).await;
    match subscribed.unwrap_or(Ok(())) {
        Ok(()) => {}
        Err(fault) if fault.is_temporary() => pause(acquisition, &fault, retry).await?,
        Err(fault) => return Err(acquisition.error(fault)),
    }
    acquisition.at = At::Acquire;
    Ok(())
}

/// Makes the seat ready to ask again, if there is any use.
async fn mend(acquisition: &mut Acquisition, trouble: Stage, retry: &mut u32) -> Result<(), Error> {
    match trouble {
        Stage::Failed(fault) if fault.is_temporary() => {
            pause(acquisition, &fault, retry).await?;
            acquisition.settle();
            Ok(())
        }
        Stage::Failed(fault) => Err(acquisition.error(fault)),
        Stage::Hopeless(why) => Err(acquisition.hopeless(why)),
        Stage::QueueFull => Err(acquisition.queue_full()),
        Stage::Closed => Err(acquisition.closed()),
        Stage::Void | Stage::Waiting | Stage::Granted(_) | Stage::Won { .. } => acquisition.start_over(),
    }
}

/// Ends with the first stage that is news.
async fn changed(acquisition: &Acquisition, mut told: Option<&mut Told<'_>>) -> Stage {
    poll_fn(|context| {
        let mut table = acquisition.context.table();
        let Some(asking) = table.asking(acquisition.owner.count) else { return Poll::Ready(Stage::Closed) };
        match asking.stage {
            // What follows waits for this owner's own `take`: its answer may be as good.
            Stage::Granted(_) if asking.in_flight > 0 => {}
            Stage::Waiting => {}
            _ => return Poll::Ready(asking.stage.clone()),
        }
        asking.waker = Some(context.waker().clone());
        let seen = told.as_deref_mut().and_then(|told| Some((told, asking.seen.last()?.clone())));
        // Whoever is told may ask this client something.
        drop(table);
        if let Some((told, seen)) = seen {
            told.say(&seen);
        }
        Poll::Pending
    })
    .await
}

/// What a waiter's owner was last told.
struct Told<'a> {
    tell: &'a OnWait,
    last: Option<Facts>,
}

/// Whether somebody holds it, with which token if it is one of ours, and the waiter's place.
type Facts = (bool, Option<u64>, Option<u64>);

impl Told<'_> {
    /// Another holder, or another place, is news; another remaining time is none.
    fn say(&mut self, seen: &Busy) {
        let token = seen.holder().and_then(Holder::client).map(ClientHolder::token);
        let facts = (seen.holder().is_some(), token, seen.place());
        if self.last.replace(facts) != Some(facts) {
            (self.tell)(seen);
        }
    }
}

async fn pause(acquisition: &Acquisition, fault: &BackendError, retry: &mut u32) -> Result<(), Error> {
    let delay = acquisition.context.settings.backoff.delay(*retry, &acquisition.context.chance);
    if *retry == 0 {
        warn!(lock = acquisition.spec.keys.name(), owner = %acquisition.owner, %fault, "the server cannot be asked; trying again");
    } else {
        debug!(lock = acquisition.spec.keys.name(), owner = %acquisition.owner, %fault, retry, "still trying");
    }
    *retry += 1;
    tokio::time::sleep(delay).await;
    if matches!(acquisition.stage(), Stage::Closed) { Err(acquisition.closed()) } else { Ok(()) }
}
