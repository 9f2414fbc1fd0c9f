//! What a waiter sleeps on, and the turns of its wait.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Poll;
use std::time::Duration;

use tracing::{debug, warn};

use super::acquire::TRIES;
use super::asking::{Spec, Stage, Trace};
use super::record::Record;
use super::release::pass;
use super::seat::{Seat, Won};
use super::shared::Shared;
use crate::busy::{Busy, ClientHolder, Holder};
use crate::error::{Error, ErrorKind, Phase as At};
use crate::server::{Fault, Why};

pub(crate) enum Waited {
    Held(Arc<Record>),
    /// The time was over first.
    Busy(Busy),
}

/// Who is told what a waiter waits for.
pub(crate) type Tell = dyn Fn(&Busy) + Send + Sync;

/// Waits for the lock: first come, first served; for as long as it takes, or `within` that time.
///
/// Without a limit, a server that cannot be reached is tried again for ever.
pub(crate) async fn wait(
    shared: &Arc<Shared>,
    spec: &Arc<Spec>,
    within: Option<Duration>,
    tell: Option<&Tell>,
) -> Result<Waited, Error> {
    // No waiter yet: without a push channel it begins with a try, and most locks are free.
    let mut seat = Seat::enter(shared, spec, false)?;
    // By value: what is borrowed before a sleep is kept through it.
    if let (None, None) = (within, tell) {
        seat.unasked()?;
    }
    let mut told = tell.map(|tell| Box::new(Told { tell, last: None }));
    let told = told.as_deref_mut();
    let Some(within) = within else { return turns(&mut seat, told).await.map(Waited::Held) };
    match Box::pin(tokio::time::timeout(within, turns(&mut seat, told))).await {
        // Whoever would wait for a while is told as an answer that there is no waiting.
        Ok(Err(error)) if error.kind() == ErrorKind::QueueFull => seat.seen().map(Waited::Busy).ok_or(error),
        Ok(ended) => ended.map(Waited::Held),
        Err(_) => match (seat.fault(), seat.seen()) {
            (Some(fault), _) => Err(seat.error(fault)),
            (None, Some(busy)) if seat.at != At::Claim => Ok(Waited::Busy(busy)),
            (None, _) => Err(seat.error(unanswered(within))),
        },
    }
}

/// Waits for one's turn, and passes it on at once: leaving the seat does. False: it did not come `within` that
/// time.
pub(crate) async fn until_free(
    shared: &Arc<Shared>,
    spec: &Arc<Spec>,
    within: Option<Duration>,
) -> Result<bool, Error> {
    let mut seat = Seat::enter(shared, spec, true)?;
    let Some(within) = within else { return its_turn(&mut seat).await.map(|()| true) };
    if within.is_zero() {
        return is_its_turn_now(&mut seat).await;
    }
    match tokio::time::timeout(within, its_turn(&mut seat)).await {
        Ok(ended) => ended.map(|()| true),
        // The word that all are there may have been lost, and whoever was counted must know it.
        Err(_) if spec.share.count == 0 && seat.fault().is_none() && seat.may_go().await? => Ok(true),
        Err(_) => match seat.fault() {
            Some(fault) => Err(seat.error(fault)),
            None if seat.asking(|asking| asking.queued || asking.seen.last().is_some())? => Ok(false),
            None => Err(seat.error(unanswered(within))),
        },
    }
}

/// A wait of zero: one request. At a barrier it counts as an arrival until its reply is read.
async fn is_its_turn_now(seat: &mut Seat) -> Result<bool, Error> {
    seat.shared.earlier_releases(&seat.spec.keys).await;
    let mut retry = 0;
    loop {
        if seat.may_go().await? {
            return Ok(true);
        }
        match seat.stage() {
            Stage::Waiting => return Ok(false),
            Stage::Failed(fault) if retry + 1 == TRIES => return Err(seat.error(fault)),
            trouble => mend(seat, trouble, &mut retry).await?,
        }
    }
}

async fn its_turn(seat: &mut Seat) -> Result<(), Error> {
    seat.shared.earlier_releases(&seat.spec.keys).await;
    let mut retry = 0;
    loop {
        ask(seat).await?;
        if !seat.has_its_turn() {
            seat.stay();
        }
        match changed(seat, None).await {
            Stage::Won { .. } | Stage::Granted(_) => return seat.go().await,
            trouble => mend(seat, trouble, &mut retry).await?,
        }
    }
}

impl Seat {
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
            pass(&self.shared, &self.spec.keys, self.owner, tombstone, Duration::ZERO).await.is_ok()
        };
        if is_passed {
            self.asking(|asking| asking.trace = Trace::None)?;
        }
        Ok(())
    }
}

fn unanswered(within: Duration) -> Fault {
    Fault {
        why: Why::TimedOut,
        text: format!("no answer from the server within {:.1} s", within.as_secs_f64()),
        may_have_run: true,
    }
}

/// Asks, sleeps until there is news, and asks again, until the news is a hold.
///
/// All but the sleep is boxed: a hundred thousand sleepers keep no room for what they do before and after.
async fn turns(seat: &mut Seat, mut told: Option<&mut Told<'_>>) -> Result<Arc<Record>, Error> {
    seat.shared.earlier_releases(&seat.spec.keys).await;
    let mut retry = 0;
    loop {
        Box::pin(ask(seat)).await?;
        if let Some(record) = seat.hold_if_won()? {
            return Ok(record);
        }
        seat.stay();
        let news = changed(seat, told.as_deref_mut()).await;
        if let Some(record) = Box::pin(heed(seat, news, &mut retry)).await? {
            return Ok(record);
        }
    }
}

/// Deals with what a waiter was woken for. Without a hold it is ready to ask again.
async fn heed(seat: &mut Seat, news: Stage, retry: &mut u32) -> Result<Option<Arc<Record>>, Error> {
    let won = match news {
        Stage::Granted(hold) => seat.begin(hold).await?,
        Stage::Won { sent, token, remaining, unclaimed } => {
            seat.won(sent, token, remaining, unclaimed).await?
        }
        trouble => return mend(seat, trouble, retry).await.map(|()| None),
    };
    match won {
        Won::Held(record) => return Ok(Some(record)),
        Won::TooLate => {
            seat.start_over_later(*retry).await?;
            *retry += 1;
        }
        Won::NotOurs | Won::Stale => seat.settle(),
    }
    Ok(None)
}

/// Sends a `take` that enters the queue, or enters it again at the old ticket, behind a confirmed
/// push channel. The channel is opened by the first wait that needs it: a free lock is taken without,
/// also when the channel cannot be opened for now.
async fn ask(seat: &mut Seat) -> Result<(), Error> {
    let mut retry = 0;
    seat.at = At::Acquire;
    let many = seat.shared.server.servers() > 1;
    while !seat.shared.listens() {
        if many && seat.asking(|asking| asking.needs_tombstone())? {
            // Its last try is still being taken back, and it would be told that it has ended: not why.
            seat.start_over()?;
        }
        seat.take_without_waiting().await;
        if !matches!(seat.stage(), Stage::Waiting) {
            return Ok(());
        }
        seat.stay();
        if many {
            // A majority has said so, and the others are told to refuse this owner: its hold would have no spare.
            seat.start_over()?;
        }
        listen(seat, &mut retry).await?;
    }
    seat.begin_wait();
    seat.take().await;
    Ok(())
}

/// One attempt to open the push channel, and the pause behind one that failed.
async fn listen(seat: &mut Seat, retry: &mut u32) -> Result<(), Error> {
    seat.at = At::Subscribe;
    match seat.shared.server.listen(seat.shared.settings.command_timeout).await {
        Ok(()) => seat.shared.listening.store(true, Ordering::Release),
        Err(fault) if fault.is_temporary() => pause(seat, &fault, retry).await?,
        Err(fault) => return Err(seat.error(fault)),
    }
    seat.at = At::Acquire;
    Ok(())
}

/// Makes the seat ready to ask again, if there is any use.
async fn mend(seat: &mut Seat, trouble: Stage, retry: &mut u32) -> Result<(), Error> {
    match trouble {
        Stage::Failed(fault) if fault.is_temporary() => {
            pause(seat, &fault, retry).await?;
            seat.settle();
            Ok(())
        }
        Stage::Failed(fault) => Err(seat.error(fault)),
        Stage::Hopeless(why) => Err(seat.hopeless(why)),
        Stage::QueueFull => Err(seat.queue_full()),
        Stage::Closed => Err(seat.closed()),
        Stage::Void | Stage::Waiting | Stage::Granted(_) | Stage::Won { .. } => seat.start_over(),
    }
}

/// Ends with the first stage that is news.
async fn changed(seat: &Seat, mut told: Option<&mut Told<'_>>) -> Stage {
    poll_fn(|context| {
        let mut table = seat.shared.table();
        let Some(asking) = table.asking(seat.owner.count) else { return Poll::Ready(Stage::Closed) };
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
    tell: &'a Tell,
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

async fn pause(seat: &Seat, fault: &Fault, retry: &mut u32) -> Result<(), Error> {
    let delay = seat.shared.settings.backoff.delay(*retry, &seat.shared.chance);
    if *retry == 0 {
        warn!(lock = seat.spec.keys.name(), owner = %seat.owner, %fault, "the server cannot be asked; trying again");
    } else {
        debug!(lock = seat.spec.keys.name(), owner = %seat.owner, %fault, retry, "still trying");
    }
    *retry += 1;
    tokio::time::sleep(delay).await;
    if matches!(seat.stage(), Stage::Closed) { Err(seat.closed()) } else { Ok(()) }
}
