//! A holder loses its lock without knowing. It and its successor are stopped before each of their steps, and
//! each finishes while the other stands. On every store: no accepted write is lost, and none is accepted
//! behind a later holder's. And the check is not blind: without a fence, with a read before the claim, and
//! without the rule for equal numbers it finds the fault.

use std::cell::RefCell;
use std::sync::Arc;

use leasehold::{Client, Guard, Token};
use leasehold_testkit::Server;
use leasehold_tests::{inspector::Inspector, options};
use object_store::memory::InMemory;
use tokio::sync::{mpsc, oneshot};

use crate::support::bases;
use crate::support::http_shelf::HttpShelf;
use crate::support::object_shelf::ObjectShelf;
use crate::support::redis::client as fred_client;
use crate::support::redis_shelf::RedisShelf;
use crate::support::shelf::Shelf;
use crate::support::sql_shelf::{MySqlShelf, PgShelf, SqliteShelf};
use crate::support::tokens::fresh;

/// How holders go to work. All but the first are mistakes that the check must find.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Way {
    Fenced,
    /// The lock alone.
    Bare,
    /// What is written was read before the claim.
    ReadsFirst,
    /// The store compares numbers alone, and the lock's server has given one number twice.
    IgnoresHolder,
}

/// Claim, read, write, read, write; one more for who reads first.
const STEPS: usize = 6;

/// The register and the set: how often something was added, and by whom.
type Content = (usize, Vec<u64>);

fn decode(value: Option<&[u8]>) -> Content {
    let text = value.map_or("0 ", |value| std::str::from_utf8(value).unwrap());
    let (count, set) = text.split_once(' ').unwrap();
    (count.parse().unwrap(), set.split_terminator(',').map(|token| token.parse().unwrap()).collect())
}

fn with_one_more((count, mut set): Content, token: &Token) -> Vec<u8> {
    set.push(token.sequence());
    let set: Vec<_> = set.iter().map(u64::to_string).collect();
    format!("{} {}", count + 1, set.join(",")).into_bytes()
}

/// What holders have in common: the store, and the numbers of the writes that it accepted, in order.
struct Scene<'a, S> {
    store: &'a S,
    way: Way,
    accepted: RefCell<Vec<u64>>,
}

impl<S: Shelf> Scene<'_, S> {
    /// One holder's work: twice it reads the register and the set, and adds to both. Refused, it stops.
    async fn work(&self, token: &Token, mut steps: Steps) {
        let resource = token.resource();
        if self.way == Way::Bare {
            for _ in 0..2 {
                steps.next().await;
                let read = decode(self.store.peek(resource).await.as_deref());
                steps.next().await;
                self.store.poke(resource, &with_one_more(read, token)).await;
                self.accepted.borrow_mut().push(token.sequence());
            }
            return;
        }
        let mut early = None;
        if self.way == Way::ReadsFirst {
            steps.next().await;
            early = Some(decode(self.store.peek(resource).await.as_deref()));
        }
        steps.next().await;
        let refused = match self.store.claim(token).await {
            Ok(claim) => self.write_twice(&claim, token, early, steps).await,
            Err(refused) => Err(refused),
        };
        if let Err(refused) = refused {
            assert!(refused.is_refused(), "{refused}");
        }
    }

    async fn write_twice(
        &self,
        claim: &S::Claim,
        token: &Token,
        mut early: Option<Content>,
        mut steps: Steps,
    ) -> Result<(), leasehold_fencing::FenceError<S::Error>> {
        for _ in 0..2 {
            steps.next().await;
            let read = self.store.read(claim).await?;
            let read = early.take().unwrap_or_else(|| decode(read.as_deref()));
            steps.next().await;
            self.store.write(claim, &with_one_more(read, token)).await?;
            self.accepted.borrow_mut().push(token.sequence());
        }
        Ok(())
    }
}

/// What a holder waits for before each step.
struct Steps {
    here: mpsc::Sender<()>,
    go: mpsc::Receiver<()>,
}

impl Steps {
    async fn next(&mut self) {
        self.here.send(()).await.unwrap();
        self.go.recv().await.unwrap();
    }
}

/// Who lets it go on.
struct Strings {
    here: mpsc::Receiver<()>,
    go: mpsc::Sender<()>,
    stands: bool,
}

fn strings() -> (Strings, Steps) {
    let (arrive, here) = mpsc::channel(1);
    let (go, told) = mpsc::channel(1);
    (Strings { here, go, stands: false }, Steps { here: arrive, go: told })
}

impl Strings {
    /// Returns when so many steps are done, or all of them.
    async fn let_go(&mut self, steps: usize) {
        if steps > 0 && !self.stands {
            self.stands = self.here.recv().await.is_some();
        }
        for _ in 0..steps {
            if !self.stands {
                return;
            }
            self.go.send(()).await.unwrap();
            self.stands = self.here.recv().await.is_some();
        }
    }
}

/// Two clients of one server, whose tokens are 1, 2, 3 …: so a lost counter gives a number twice.
struct Locks {
    server: Server,
    clients: [Client; 2],
}

impl Locks {
    async fn new() -> Self {
        let server = Server::own().await;
        let client = async || options(&server).plain_tokens().connect().await.unwrap();
        let clients = [client().await, client().await];
        Self { server, clients }
    }

    /// What the tokens of these locks are for.
    fn scope(&self) -> String {
        format!("{}stock", self.server.prefix())
    }

    /// Takes the lock from its holder, who is not told in time, for the other client.
    async fn succeed(&self, name: &str, twice: bool) -> Guard {
        let lock = self.clients[1].lock(name).unwrap();
        if twice {
            // The server has lost everything.
            let mut inspector = Inspector::on(&self.server).await;
            let keys = [inspector.key(name), inspector.side(name, "fence")];
            inspector.admin.call(&["DEL", &keys[0], &keys[1]]).await;
        } else {
            // By force: a lease that ends makes the same zombie, and takes its time.
            lock.force_release(&lock.inspect().await.unwrap()).await.unwrap();
        }
        lock.acquire().await.unwrap()
    }

    /// The holder stops behind `first` steps, its successor behind `second`; then the holder finishes, and
    /// the successor last. What the check finds.
    async fn find_fault<S: Shelf>(
        &self,
        store: &S,
        way: Way,
        twice: bool,
        (first, second): (usize, usize),
    ) -> Option<String> {
        let name = fresh("stock/");
        let scene = Scene { store, way, accepted: RefCell::default() };
        // A store that ignores holders sees one and the same.
        let told = |guard: &Guard| match (guard.token(), way) {
            (token, Way::IgnoresHolder) => Token::new(token.resource(), token.sequence(), [0; 16]).unwrap(),
            (token, _) => token,
        };
        let guard = self.clients[0].lock(&name).unwrap().acquire().await.unwrap();
        let old = told(&guard);
        let ((mut zombie, old_steps), (mut successor, new_steps)) = (strings(), strings());
        let (begin, begun) = oneshot::channel();
        let direction = async {
            zombie.let_go(first).await;
            let guard = self.succeed(&name, twice).await;
            begin.send(told(&guard)).unwrap();
            successor.let_go(second).await;
            zombie.let_go(STEPS).await;
            successor.let_go(STEPS).await;
            guard
        };
        let late = async {
            let new = begun.await.unwrap();
            scene.work(&new, new_steps).await;
            new
        };
        let ((), new, _guard) = tokio::join!(scene.work(&old, old_steps), late, direction);
        assert_eq!(old.sequence() == new.sequence(), twice);

        let accepted = scene.accepted.into_inner();
        let (count, set) = decode(store.peek(old.resource()).await.as_deref());
        let well = !accepted.is_empty() && count == accepted.len() && set == accepted && set.is_sorted();
        (!well).then(|| {
            format!("{way:?} {first}/{second}: accepted {accepted:?}, and there are {count} of {set:?}")
        })
    }

    async fn check<S: Shelf>(&self, store: &S) {
        let stops = || (0..STEPS).flat_map(|first| (0..STEPS).map(move |second| (first, second)));
        for at in stops() {
            for twice in [false, true] {
                assert_eq!(Box::pin(self.find_fault(store, Way::Fenced, twice, at)).await, None);
            }
        }
        for (way, twice) in [(Way::Bare, false), (Way::ReadsFirst, false), (Way::IgnoresHolder, true)] {
            let mut found = None;
            for at in stops() {
                found = Box::pin(self.find_fault(store, way, twice, at)).await;
                if found.is_some() {
                    break;
                }
            }
            assert!(found.is_some(), "the check is blind: {way:?} lost nothing");
        }
    }
}

#[tokio::test]
async fn p4_in_postgres() {
    let Some((pool, _alive)) = bases::postgres().await else { return };
    let locks = Locks::new().await;
    locks.check(&PgShelf::new(pool, &locks.scope()).await).await;
}

#[tokio::test]
async fn p4_in_mariadb() {
    let Some((pool, _alive)) = bases::mysql().await else { return };
    let locks = Locks::new().await;
    locks.check(&MySqlShelf::new(pool, &locks.scope()).await).await;
}

#[tokio::test]
async fn p4_in_sqlite() {
    let Some((pool, _alive)) = bases::sqlite().await else { return };
    let locks = Locks::new().await;
    locks.check(&SqliteShelf::new(pool, &locks.scope()).await).await;
}

#[tokio::test]
async fn p4_in_redis() {
    let locks = Locks::new().await;
    let client = fred_client(&locks.server).await;
    locks.check(&RedisShelf::new(client, &locks.scope())).await;
}

#[tokio::test]
async fn p4_in_objects() {
    let locks = Locks::new().await;
    locks.check(&ObjectShelf::new(Arc::new(InMemory::new()), &locks.scope())).await;
}

#[tokio::test]
async fn p4_over_http() {
    let locks = Locks::new().await;
    locks.check(&HttpShelf::new(&locks.scope()).await).await;
}
