//! A holder loses its lock without noticing. It and the next holder are paused before each of their steps,
//! in every combination.
//!
//! On every store, no accepted write may be lost, and none may be accepted after a later holder's write.
//! The test also shows that it detects three bugs: no fence, reading before the claim, and accepting a
//! duplicate sequence.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use leasehold::{Client, Guard, Token};
use leasehold_testdb::databases;
use leasehold_testdb::http_store::HttpStore;
use leasehold_testdb::object_store::FencedObjectStore;
use leasehold_testdb::redis_store::RedisStore;
use leasehold_testdb::sql_store::{MySqlStore, PgStore, SqliteStore};
use leasehold_testdb::test_store::TestStore;
use leasehold_testdb::tokens::unique_name;
use leasehold_testkit::Server;
use leasehold_tests::{client_builder, inspector::Inspector};
use object_store::memory::InMemory;
use tokio::sync::{mpsc, oneshot};

/// How holders access the store. All modes but `Fenced` are bugs that the test must detect.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Mode {
    Fenced,
    /// Relies on the lock alone.
    Unfenced,
    /// Writes a value based on a read made before the claim.
    ReadsFirst,
    /// The store compares only sequences, and the lock server has issued a duplicate sequence.
    IgnoresHolder,
}

/// Claim, read, write, read and write, plus the early read of `ReadsFirst`.
const STEPS: usize = 6;

/// The number of increments, and the sequence of the token that made each.
type Content = (usize, Vec<u64>);

fn decode(value: Option<&[u8]>) -> Content {
    let text = value.map_or("0 ", |value| std::str::from_utf8(value).unwrap());
    let (count, set) = text.split_once(' ').unwrap();
    (count.parse().unwrap(), set.split_terminator(',').map(|token| token.parse().unwrap()).collect())
}

fn increment((count, mut set): Content, token: &Token) -> Vec<u8> {
    set.push(token.sequence());
    let set: Vec<_> = set.iter().map(u64::to_string).collect();
    format!("{} {}", count + 1, set.join(",")).into_bytes()
}

/// The state that both holders share: the store, and the sequences of its accepted writes in order.
struct Scenario<'a, S> {
    store: &'a S,
    mode: Mode,
    accepted: RefCell<Vec<u64>>,
}

impl<S: TestStore> Scenario<'_, S> {
    /// Runs one holder: it reads and increments the value two times, and stops if it is rejected.
    async fn work(&self, token: &Token, mut steps: Steps) {
        let resource = token.resource();
        if self.mode == Mode::Unfenced {
            for _ in 0..2 {
                steps.next().await;
                let read = decode(self.store.read_unfenced(resource).await.as_deref());
                steps.next().await;
                self.store.write_unfenced(resource, &increment(read, token)).await;
                self.accepted.borrow_mut().push(token.sequence());
            }
            return;
        }
        let mut early_read = None;
        if self.mode == Mode::ReadsFirst {
            steps.next().await;
            early_read = Some(decode(self.store.read_unfenced(resource).await.as_deref()));
        }
        steps.next().await;
        let result = match self.store.claim(token).await {
            Ok(claim) => self.write_twice(&claim, token, early_read, steps).await,
            Err(refused) => Err(refused),
        };
        if let Err(refused) = result {
            assert!(refused.is_refused(), "{refused}");
        }
    }

    async fn write_twice(
        &self,
        claim: &S::Claim,
        token: &Token,
        mut early_read: Option<Content>,
        mut steps: Steps,
    ) -> Result<(), leasehold_fencing::FenceError<S::Error>> {
        for _ in 0..2 {
            steps.next().await;
            let read = self.store.read(claim).await?;
            let read = early_read.take().unwrap_or_else(|| decode(read.as_deref()));
            steps.next().await;
            self.store.write(claim, &increment(read, token)).await?;
            self.accepted.borrow_mut().push(token.sequence());
        }
        Ok(())
    }
}

/// The holder's side of the stepping channel. The holder waits on it before each step.
struct Steps {
    paused: mpsc::Sender<()>,
    go: mpsc::Receiver<()>,
}

impl Steps {
    async fn next(&mut self) {
        self.paused.send(()).await.unwrap();
        self.go.recv().await.unwrap();
    }
}

/// The test's side of the stepping channel.
struct Controller {
    paused: mpsc::Receiver<()>,
    go: mpsc::Sender<()>,
    is_paused: bool,
}

fn step_channel() -> (Controller, Steps) {
    let (notify, paused) = mpsc::channel(1);
    let (go, resume) = mpsc::channel(1);
    (Controller { paused, go, is_paused: false }, Steps { paused: notify, go: resume })
}

impl Controller {
    /// Lets the holder run `steps` steps, or until it has finished.
    async fn advance(&mut self, steps: usize) {
        if steps > 0 && !self.is_paused {
            self.is_paused = self.paused.recv().await.is_some();
        }
        for _ in 0..steps {
            if !self.is_paused {
                return;
            }
            self.go.send(()).await.unwrap();
            self.is_paused = self.paused.recv().await.is_some();
        }
    }
}

/// Two clients of one server. They use plain numbering, so a lost counter issues a duplicate sequence.
struct Locks {
    server: Server,
    clients: [Client; 2],
}

impl Locks {
    async fn new() -> Self {
        let server = Server::dedicated().await;
        let client = async || client_builder(&server).plain_tokens().connect().await.unwrap();
        let clients = [client().await, client().await];
        Self { server, clients }
    }

    /// Returns the fence scope that covers these locks.
    fn scope(&self) -> String {
        format!("{}stock", self.server.prefix())
    }

    /// Acquires the lock with the second client, without the first holder noticing in time.
    async fn take_over(&self, name: &str, lose_counter: bool) -> Guard {
        let lock = self.clients[1].lock(name).unwrap();
        if lose_counter {
            // Simulate a server that has lost the lock and its counter.
            let mut inspector = Inspector::on(&self.server).await;
            let keys = [inspector.key(name), inspector.side_key(name, "fence")];
            inspector.admin.call(&["DEL", &keys[0], &keys[1]]).await;
        } else {
            // A forced release has the same effect as an expired lease, without the wait.
            assert_eq!(
                lock.force_release(&lock.inspect().await.unwrap()).await.unwrap(),
                leasehold::Evicted::Freed
            );
        }
        lock.acquire().await.unwrap()
    }

    /// Pauses the old holder after `first` steps and the new one after `second`, then lets them finish in
    /// that order. Returns a description of any lost or misordered write.
    async fn find_violation<S: TestStore>(
        &self,
        store: &S,
        mode: Mode,
        lose_counter: bool,
        (first, second): (usize, usize),
    ) -> Option<String> {
        let name = unique_name("stock/");
        let scenario = Scenario { store, mode, accepted: RefCell::default() };
        // Giving all tokens the same holder simulates a store that ignores holders.
        let token_of = |guard: &Guard| match (guard.token(), mode) {
            (token, Mode::IgnoresHolder) => Token::new(token.resource(), token.sequence(), [0; 16]).unwrap(),
            (token, _) => token,
        };
        let guard = self.clients[0].lock(&name).unwrap().acquire().await.unwrap();
        let old = token_of(&guard);
        let (mut stale, old_steps) = step_channel();
        let (mut successor, new_steps) = step_channel();
        let (begin, begun) = oneshot::channel();
        let controller = async {
            stale.advance(first).await;
            let guard = self.take_over(&name, lose_counter).await;
            begin.send(token_of(&guard)).unwrap();
            successor.advance(second).await;
            stale.advance(STEPS).await;
            successor.advance(STEPS).await;
            guard
        };
        let new_holder = async {
            let new = begun.await.unwrap();
            scenario.work(&new, new_steps).await;
            new
        };
        let ((), new, _guard) = tokio::join!(scenario.work(&old, old_steps), new_holder, controller);
        assert_eq!(old.sequence() == new.sequence(), lose_counter);

        let accepted = scenario.accepted.into_inner();
        let (count, set) = decode(store.read_unfenced(old.resource()).await.as_deref());
        let is_correct =
            !accepted.is_empty() && count == accepted.len() && set == accepted && set.is_sorted();
        (!is_correct).then(|| {
            format!(
                "{mode:?} {first}/{second}: accepted {accepted:?}, but stored {count} increments from {set:?}"
            )
        })
    }

    async fn check<S: TestStore>(&self, store: &S) {
        let pause_points = || (0..STEPS).flat_map(|first| (0..STEPS).map(move |second| (first, second)));
        for at in pause_points() {
            for lose_counter in [false, true] {
                assert_eq!(Box::pin(self.find_violation(store, Mode::Fenced, lose_counter, at)).await, None);
            }
        }
        for (mode, lose_counter) in
            [(Mode::Unfenced, false), (Mode::ReadsFirst, false), (Mode::IgnoresHolder, true)]
        {
            let mut found = None;
            for at in pause_points() {
                found = Box::pin(self.find_violation(store, mode, lose_counter, at)).await;
                if found.is_some() {
                    break;
                }
            }
            assert!(found.is_some(), "the test should detect a lost write with {mode:?}");
        }
        // A release that is pending when the server stops would delay the runtime's shutdown.
        for client in &self.clients {
            client.close_within(Duration::from_secs(10)).await;
        }
    }
}

#[tokio::test]
async fn paused_holder_loses_no_write_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let locks = Locks::new().await;
    locks.check(&PgStore::new(pool, &locks.scope()).await).await;
}

#[tokio::test]
async fn paused_holder_loses_no_write_in_mariadb() {
    let Some((pool, _database)) = databases::mysql().await else { return };
    let locks = Locks::new().await;
    locks.check(&MySqlStore::new(pool, &locks.scope()).await).await;
}

#[tokio::test]
async fn paused_holder_loses_no_write_in_sqlite() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    let locks = Locks::new().await;
    locks.check(&SqliteStore::new(pool, &locks.scope()).await).await;
}

#[tokio::test]
async fn paused_holder_loses_no_write_in_redis() {
    let locks = Locks::new().await;
    locks.check(&RedisStore::new(&locks.server, &locks.scope()).await).await;
}

#[tokio::test]
async fn paused_holder_loses_no_write_in_objects() {
    let locks = Locks::new().await;
    locks.check(&FencedObjectStore::new(Arc::new(InMemory::new()), &locks.scope())).await;
}

#[tokio::test]
async fn paused_holder_loses_no_write_over_http() {
    let locks = Locks::new().await;
    locks.check(&HttpStore::new(&locks.scope()).await).await;
}
