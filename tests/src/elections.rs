//! Candidates and observers of one election, recorded for the history checkers.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use leasehold::{Client, Election, Error, Leader, Leadership};
use leasehold_testkit::checkers::{Rule, assert_rules};
use leasehold_testkit::{Event, Recorder, eventually};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::ms;
use crate::store::Store;

/// A running election, in which each client has one candidate and one observer.
pub struct Elections {
    shared: Arc<Shared>,
    name: String,
    candidates: JoinSet<()>,
    observers: JoinSet<()>,
}

struct Shared {
    recorder: Recorder,
    store: Store,
    stopping: AtomicBool,
    log: Mutex<Log>,
}

#[derive(Default)]
struct Log {
    /// The owner and value of each term for which `campaign` returned.
    terms: BTreeMap<u64, (String, String)>,
    /// The leaders that each observer saw, in order.
    observed: Vec<Vec<Leader>>,
    errors: Vec<Error>,
}

impl Shared {
    fn log(&self) -> MutexGuard<'_, Log> {
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Elections {
    /// Starts the tasks. Each leader writes to `store`, and soon resigns.
    ///
    /// # Panics
    ///
    /// If `clients` is empty or the lease is invalid.
    #[must_use]
    pub fn start(clients: &[Client], lease: Duration, store: &Store) -> Self {
        let elections = clients.iter().map(|client| client.election("election")?.renewed(lease));
        let elections: Vec<_> = elections.collect::<Result<_, _>>().expect("invalid election");
        let shared = Arc::new(Shared {
            recorder: Recorder::new("election"),
            store: store.clone(),
            stopping: AtomicBool::new(false),
            log: Mutex::new(Log { observed: vec![Vec::new(); clients.len()], ..Log::default() }),
        });
        let (mut candidates, mut observers) = (JoinSet::new(), JoinSet::new());
        for (index, election) in elections.iter().enumerate() {
            candidates.spawn(campaign(election.clone(), shared.clone()));
            observers.spawn(observe(election.clone(), index, shared.clone()));
        }
        Self { shared, name: elections[0].name().to_owned(), candidates, observers }
    }

    /// Returns the election's name, including the prefix.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Waits until every observer has seen a term for which `campaign` returned after this call.
    ///
    /// # Panics
    ///
    /// If that takes longer than `timeout`, or a task has ended.
    pub async fn wait_for_progress(&mut self, timeout: Duration) {
        let before = self.shared.log().terms.keys().max().copied().unwrap_or(0);
        eventually("every observer sees a new leader", timeout, async || {
            let ended = self.candidates.try_join_next().or_else(|| self.observers.try_join_next());
            assert!(ended.is_none(), "a candidate or observer has ended: {ended:?}");
            let log = self.shared.log();
            let is_new = |leader: &Leader| leader.term() > before && log.terms.contains_key(&leader.term());
            log.observed.iter().all(|leaders| leaders.iter().any(is_new))
        })
        .await;
    }

    /// Stops the tasks, checks the history and what the observers saw, and returns the candidates' errors.
    ///
    /// # Panics
    ///
    /// If a rule is violated, or an observer saw terms out of order or a leader with another's value.
    pub async fn finish(&mut self, rules: &[Rule]) -> Vec<Error> {
        let Shared { recorder, store, stopping, .. } = &*self.shared;
        stopping.store(true, Ordering::Relaxed);
        std::mem::take(&mut self.candidates).join_all().await;
        self.observers.shutdown().await;
        store.record_contents(std::slice::from_ref(&self.name), recorder).await;
        assert_rules(&recorder.history(), rules);

        let Log { mut terms, observed, errors } = std::mem::take(&mut *self.shared.log());
        for leaders in &observed {
            assert!(leaders.is_sorted_by_key(Leader::term), "terms are out of order: {leaders:#?}");
            for leader in leaders {
                let seen = (leader.holder().owner().to_owned(), leader.value().to_owned());
                // A term can end before its `campaign` returns. The observers must still agree on it.
                assert_eq!(*terms.entry(leader.term()).or_insert_with(|| seen.clone()), seen);
            }
        }
        errors
    }
}

async fn campaign(election: Election, shared: Arc<Shared>) {
    let recorder = &shared.recorder;
    while !shared.stopping.load(Ordering::Relaxed) {
        // The ID of the operation is also its value, so no two campaigns have the same.
        let op = recorder.next_op_id();
        recorder.record(&op, Event::Acquire { lock: election.name().to_owned(), share: 1, of: 1 });
        match election.campaign(&op).await {
            Ok(leadership) => lead(leadership, &op, &shared).await,
            Err(error) => {
                recorder.record(&op, Event::GaveUp { why: error.to_string() });
                shared.log().errors.push(error);
                sleep(ms(20)).await;
            }
        }
    }
}

async fn lead(leadership: Leadership, op: &str, shared: &Shared) {
    let (recorder, at) = (&shared.recorder, Recorder::now());
    let until = at + u64::try_from(leadership.remaining().as_micros()).expect("the lease is short");
    let (holder, token) = (leadership.owner_id(), leadership.term());
    shared.log().terms.insert(token, (holder.clone(), op.to_owned()));
    recorder.record_at(at, op, Event::Acquired { holder, token, until });
    shared.store.append(&leadership.token(), &format!("{op}#1"), recorder, op).await;
    sleep(ms(60)).await;
    recorder.record(op, Event::Release);
    let outcome = leadership.resign().await;
    let description = outcome.as_ref().map_or_else(ToString::to_string, |outcome| format!("{outcome:?}"));
    recorder.record(op, Event::Released { outcome: description });
    shared.log().errors.extend(outcome.err());
}

async fn observe(election: Election, index: usize, shared: Arc<Shared>) {
    let mut leaders = election.observe();
    while let Some(item) = leaders.next().await {
        shared.log().observed[index].extend(item.ok().flatten());
    }
}
