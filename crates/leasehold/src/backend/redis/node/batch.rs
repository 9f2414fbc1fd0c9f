//! Many operations in one script call: what makes a busy client fast. A call costs its client and the server
//! more than what the script does, and the client library writes each to the socket alone.
//!
//! While few operations are under way, each is sent by itself, at once. Else takes of free locks and plain releases
//! come here, and a task sends all that came in the same moment. What turns out to be neither is left alone by the
//! script, and its caller sends it by itself; [`Crowded`] remembers the lock, so that it comes here no more.
//!
//! A batch mixes hash tags, so batching is off unless the server is known to be a single process.
//!
//! Order: what a dropped caller had brought here is either in the client library's queue by the end of the drop, or
//! is never sent. So whatever its owner sends later comes behind it, as if it had been sent by itself.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Poll;
use std::time::Duration;

use fred::types::Value;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::sync::{Notify, oneshot};

use super::state::Shared;
use crate::backend::api::{Acquire, BackendError, BackendErrorKind, Mode, Release, ServerTime, Target};
use crate::backend::redis::conn::links::Link;
use crate::backend::redis::scripts::SCRIPTS;
use crate::base::key::{Keys, Kind};
use crate::base::owner::OwnerId;

/// So many operations under way are sent each by itself.
pub(crate) const FEW: usize = 8;

/// How many go into one call at the most. A part of those under way, so that the server works on one call while the client
/// writes the next; and never many, because it serves nobody else meanwhile.
fn most(under_way: usize) -> usize {
    (under_way / 8).clamp(32, 128)
}

#[derive(Default)]
pub(crate) struct Gather {
    under_way: AtomicUsize,
    parts: Mutex<Vec<Part>>,
    came: Notify,
    /// Held while it is decided what is sent, until that is in the client library's queue.
    sending: Mutex<()>,
    crowded: Crowded,
}

/// One operation of a gathered call.
pub(crate) struct Part {
    pub(crate) keys: Keys,
    pub(crate) owner: OwnerId,
    /// Of a take: its lease, and who asks. `None`: a release.
    pub(crate) take: Option<(Duration, String)>,
    within: Duration,
    answer: oneshot::Sender<Result<Done, BackendError>>,
}

/// What the script did for a part.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Done {
    /// What was asked for, at this time of the server's, which is also the token of a take.
    At(ServerTime),
    /// Nothing: it is no take of a free lock, or no plain release.
    Nothing,
}

/// An operation under way, for as long as this lives.
pub(crate) struct UnderWay<'a> {
    gather: &'a Gather,
    before: usize,
}

impl Drop for UnderWay<'_> {
    fn drop(&mut self) {
        self.gather.under_way.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Gather {
    pub(crate) fn begin(&self) -> UnderWay<'_> {
        UnderWay { gather: self, before: self.under_way.fetch_add(1, Ordering::Relaxed) }
    }

    fn sending(&self) -> MutexGuard<'_, ()> {
        self.sending.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn parts(&self) -> MutexGuard<'_, Vec<Part>> {
        self.parts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl UnderWay<'_> {
    /// Whether a take may be gathered: it is a first one.
    pub(crate) fn gathers_take(&self, take: &Acquire<'_>) -> bool {
        take.keys.kind() == Kind::Lock
            && matches!(take.mode, Mode::Try | Mode::Wait(None))
            && self.gathers(take.keys)
    }

    /// The owner whose release may be gathered: it leaves nothing behind.
    pub(crate) fn gathers_pass(&self, pass: &Release<'_>) -> Option<OwnerId> {
        match pass.target {
            Target::Own(owner) if pass.is_plain() && self.gathers(pass.keys) => Some(owner),
            _ => None,
        }
    }

    fn gathers(&self, keys: &Keys) -> bool {
        self.before >= FEW && !self.gather.crowded.has(keys)
    }

    /// Brings one operation, and waits for what became of it.
    pub(crate) async fn join(
        &self,
        shared: &Shared,
        keys: &Keys,
        owner: OwnerId,
        take: Option<(Duration, String)>,
        within: Duration,
    ) -> Result<Done, BackendError> {
        let (answer, answered) = oneshot::channel();
        let mut waiting = Waiting { gather: self.gather, answered: Some(answered) };
        {
            let mut parts = self.gather.parts();
            // The task looks at them once more after this.
            if shared.closed.is_cancelled() {
                return Err(BackendError::closed());
            }
            parts.push(Part { keys: keys.clone(), owner, take, within, answer });
            if parts.len() == 1 {
                self.gather.came.notify_one();
            }
        }
        let Some(answered) = &mut waiting.answered else { return Err(BackendError::closed()) };
        let Ok(answer) = tokio::time::timeout(shared.adapt(within), answered).await else {
            return Err(BackendError::new(BackendErrorKind::TimedOut, "no reply in time", true));
        };
        waiting.answered = None;
        let ended = || BackendError { may_have_run: true, ..BackendError::closed() };
        let done = answer.unwrap_or_else(|_| Err(ended()))?;
        if done == Done::Nothing {
            self.gather.crowded.note(keys, true);
        }
        Ok(done)
    }

    /// What an answer to a single call says of the lock.
    pub(crate) fn note(&self, keys: &Keys, crowded: bool) {
        if self.before >= FEW {
            self.gather.crowded.note(keys, crowded);
        }
    }
}

/// Whoever waits for an answer. Dropped before it came, it is behind whatever was decided about its part.
struct Waiting<'a> {
    gather: &'a Gather,
    answered: Option<oneshot::Receiver<Result<Done, BackendError>>>,
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        if let Some(mut answered) = self.answered.take() {
            answered.close();
            drop(self.gather.sending());
        }
    }
}

/// Locks that somebody held or waited for when they were last asked for: a bit for each, by the hash of its name.
/// Two locks may share one, and are sent by themselves then.
struct Crowded {
    bits: [AtomicU64; 64],
}

impl Default for Crowded {
    fn default() -> Self {
        Self { bits: [const { AtomicU64::new(0) }; 64] }
    }
}

impl Crowded {
    fn place(&self, keys: &Keys) -> (&AtomicU64, u64) {
        let [word, bit, ..] = keys.digest().to_le_bytes();
        (&self.bits[usize::from(word) % self.bits.len()], 1 << (bit % 64))
    }

    #[cold]
    fn has(&self, keys: &Keys) -> bool {
        let (bits, bit) = self.place(keys);
        bits.load(Ordering::Relaxed) & bit != 0
    }

    fn note(&self, keys: &Keys, crowded: bool) {
        let (bits, bit) = self.place(keys);
        if crowded {
            bits.fetch_or(bit, Ordering::Relaxed);
        } else if bits.load(Ordering::Relaxed) & bit != 0 {
            bits.fetch_and(!bit, Ordering::Relaxed);
        }
    }
}

/// The task that sends what was gathered. Spawned by `connect`, ends when the server value is closed or dropped.
pub(crate) async fn run(shared: Arc<Shared>, link: Link) {
    let batcher = shared.batcher(link);
    let mut calls = FuturesUnordered::new();
    loop {
        tokio::select! {
            biased;
            () = shared.closed.cancelled() => break,
            Some(()) = calls.next(), if !calls.is_empty() => {}
            () = batcher.came.notified() => {
                // Whoever is ready to run brings its part first.
                tokio::task::yield_now().await;
                let mut parts = std::mem::take(&mut *batcher.parts());
                let most = most(batcher.under_way.load(Ordering::Relaxed));
                while !parts.is_empty() {
                    let rest = parts.split_off(parts.len().min(most));
                    calls.push(send(&shared, link, std::mem::replace(&mut parts, rest)));
                }
            }
        }
    }
    // Nobody brings any more.
    for part in batcher.parts().drain(..) {
        let _gone = part.answer.send(Err(BackendError::closed()));
    }
    while calls.next().await.is_some() {}
}

/// Sends one gathered call, and tells every part's caller what became of it.
async fn send(shared: &Shared, link: Link, mut parts: Vec<Part>) {
    // Takes first: behind a release a full server would serve them too.
    parts.sort_by_key(|part| part.take.is_none());
    let within = parts.iter().map(|part| part.within).max().unwrap_or_default();
    let answer = {
        // Asked for again if the server does not know the script: a caller may have left meanwhile.
        let words = || {
            parts.retain(|part| !part.answer.is_closed());
            shared.sender.gather(&parts)
        };
        let mut call = Box::pin(shared.call_over(link, &SCRIPTS.batch, within.into(), words));
        std::future::poll_fn(|context| -> Poll<Result<Value, BackendError>> {
            let _order = shared.batcher(link).sending();
            call.as_mut().poll(context)
        })
        .await
    };
    match answer.and_then(|value| done(&value, parts.len())) {
        Ok(all) => {
            for (part, done) in parts.into_iter().zip(all) {
                let _gone = part.answer.send(Ok(done));
            }
        }
        Err(fault) => {
            // One name that this user may not use is enough for it: each is told by itself which it was.
            let alone = fault.kind == BackendErrorKind::Denied && !fault.may_have_run;
            for part in parts {
                let _gone = part.answer.send(if alone { Ok(Done::Nothing) } else { Err(fault.clone()) });
            }
        }
    }
}

/// The script's answer: its time, and a letter for each part.
fn done(value: &Value, parts: usize) -> Result<Vec<Done>, BackendError> {
    let garbled = || BackendError::garbled("gather");
    let text = value.as_str().ok_or_else(garbled)?;
    let (at, letters) = text.split_at_checked(text.len().wrapping_sub(parts)).ok_or_else(garbled)?;
    let at = ServerTime(at.parse().map_err(|_| garbled())?);
    let one = |letter| match letter {
        'y' => Ok(Done::At(at)),
        'n' => Ok(Done::Nothing),
        _ => Err(garbled()),
    };
    letters.chars().map(one).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crowded_lock_keeps_few_others_from_being_gathered() {
        let locks: Vec<_> = (0..4_000).map(|n| Keys::new("", &n.to_string()).unwrap()).collect();
        let (wanted, calm) = locks.split_at(40);
        let crowded = Crowded::default();
        for keys in wanted {
            crowded.note(keys, true);
        }
        assert!(wanted.iter().all(|keys| crowded.has(keys)));
        let mistaken = calm.iter().filter(|keys| crowded.has(keys)).count();
        assert!(mistaken < 200, "{mistaken}, where one in a hundred is to be expected");
        for keys in wanted {
            crowded.note(keys, false);
        }
        assert!(!locks.iter().any(|keys| crowded.has(keys)));
    }

    /// On another thread its take may be chosen already, and not yet queued: its pass would overtake that.
    #[test]
    fn who_leaves_waits_until_what_is_being_sent_is_queued() {
        let gather = Gather::default();
        let (answer, answered) = oneshot::channel();
        let waiting = Waiting { gather: &gather, answered: Some(answered) };
        std::thread::scope(|threads| {
            let _sending = gather.sending();
            let leaves = threads.spawn(|| drop(waiting));
            while !answer.is_closed() {
                std::thread::yield_now();
            }
            std::thread::sleep(Duration::from_millis(100));
            assert!(!leaves.is_finished());
        });
    }
}
