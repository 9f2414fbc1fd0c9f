//! A server that is struck, and those who use it meanwhile.

use std::time::{Duration, Instant};

use leasehold::{Client, ErrorKind};
use leasehold_testkit::checkers::{Rule, must_hold};
use leasehold_testkit::{Builder, Clock, Event, Relay, Server, patience};
use leasehold_tests::full;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::kinds::Kind;
use leasehold_tests::recording::{How, Told};
use tokio::time::sleep;

use crate::LONG;
use crate::crew::{Cast, Crew, PHASES, Phase};
use crate::seed::tally;

/// What the locks of a phase are used as, one after the other.
const KINDS: [&[Kind]; 3] = [&[Kind::Lock], &[Kind::Reader, Kind::Writer], &[Kind::Permit, Kind::Permits]];

/// One fault of the table in docs/failures.md, and what it excuses.
pub(crate) struct Row {
    server: Builder,
    clocked: bool,
    excused: Vec<ErrorKind>,
    forgets: bool,
    long_lease: Option<Duration>,
}

impl Row {
    /// On such a server.
    pub(crate) fn on(server: Builder) -> Self {
        let excused = vec![ErrorKind::Unavailable, ErrorKind::TimedOut];
        Self { server: server.own(), clocked: false, excused, forgets: false, long_lease: None }
    }

    /// Calls may fail so, too.
    pub(crate) fn excuses(mut self, kind: ErrorKind) -> Self {
        self.excused.push(kind);
        self
    }

    /// Keys are lost, or the clock jumps ahead: two may hold one lock, and only tokens tell them apart.
    pub(crate) fn forgets(mut self) -> Self {
        self.forgets = true;
        self
    }

    /// The holds of [`Phase::Holding`] get this lease, and must survive the fault.
    pub(crate) fn keeps_long_holds(mut self, lease: Duration) -> Self {
        self.long_lease = Some(lease);
        self
    }

    /// The server's clock can be stepped; else the row says so and is over.
    pub(crate) fn clocked(mut self) -> Self {
        self.clocked = true;
        self
    }

    /// Strikes while every phase is going on at once; and, where everything is played, in each alone.
    pub(crate) async fn strike(self, fault: impl AsyncFn(&mut Stage)) {
        self.play(&PHASES, &fault).await;
        if full() {
            for phase in PHASES {
                self.play(&[phase], &fault).await;
            }
        }
    }

    async fn play(&self, phases: &[Phase], fault: &impl AsyncFn(&mut Stage)) {
        let (server, clock) = if self.clocked {
            let Some((server, clock)) = self.server.clone().with_clock().await else { return };
            (server, Some(clock))
        } else {
            (self.server.clone().start().await, None)
        };
        let mut stage = Stage::set(server, clock, phases, self.long_lease).await;
        stage.goes_on().await;
        fault(&mut stage).await;
        stage.crew.recorder.note("", Event::Calm);
        stage.goes_on().await;
        stage.end(self, phases).await;
    }
}

/// Those who use the server, and what a fault is made with.
pub(crate) struct Stage {
    pub(crate) server: Server,
    pub(crate) relay: Relay,
    pub(crate) inspector: Inspector,
    clock: Option<Clock>,
    crew: Crew,
    clients: Vec<Client>,
    /// Connected, and not used before the end.
    idle: Client,
    /// Every lock that is in use.
    names: Vec<String>,
}

impl Stage {
    async fn set(
        server: Server,
        clock: Option<Clock>,
        phases: &[Phase],
        long_lease: Option<Duration>,
    ) -> Self {
        let relay = Relay::to(&server);
        let connect = || {
            let client = Client::builder(&relay.url()).prefix(server.prefix());
            let ms = Duration::from_millis;
            client.command_timeout(ms(300)).retry(ms(10), ms(100), ms(10)).connect()
        };
        let clients = vec![connect().await.unwrap(), connect().await.unwrap()];
        let mut stage = Self {
            idle: connect().await.unwrap(),
            inspector: Inspector::on(&server).await,
            crew: Crew::new("s").await,
            names: Vec::new(),
            server,
            relay,
            clock,
            clients,
        };
        for phase in phases {
            let Cast { locks, tasks, lease, span } = phase.cast();
            let lease = long_lease.filter(|_| *phase == Phase::Holding).unwrap_or(lease);
            for lock in 0..locks {
                let name = format!("{phase:?}{lock}");
                let kinds = KINDS[lock % KINDS.len()];
                for task in 0..tasks {
                    let kind = kinds[task % kinds.len()];
                    let lock = kind.of(&stage.clients[task % 2], &name);
                    stage.crew.uses(lock.renewed(lease), kind, span);
                }
                stage.names.push(name);
            }
        }
        stage
    }

    /// Returns when everybody has come on since.
    pub(crate) async fn goes_on(&mut self) {
        self.crew.goes_on().await;
    }

    /// One command as the server's own people.
    pub(crate) async fn ask(&mut self, words: &[&str]) {
        let reply = self.inspector.admin.call(words).await;
        assert_eq!(reply.error(), None, "{words:?}");
    }

    /// The same on a connection of today: the old one ended with the server.
    pub(crate) async fn look_again(&mut self) {
        self.inspector = Inspector::on(&self.server).await;
    }

    pub(crate) fn clock(&self) -> &Clock {
        self.clock.as_ref().expect("the row is clocked")
    }

    /// The keys of all locks in use.
    pub(crate) fn locks(&self) -> Vec<String> {
        self.names.iter().map(|name| self.inspector.key(name)).collect()
    }

    /// Returns when a free lock cannot be had for this reason, in these words of the server.
    pub(crate) async fn hears(&self, kind: ErrorKind, words: &str) {
        let (lock, begun) = (self.clients[0].lock("probe").unwrap(), Instant::now());
        let mut heard = Vec::new();
        while begun.elapsed() < patience(LONG) {
            if let Err(error) = lock.try_acquire().await {
                if error.kind() == kind && error.to_string().contains(words) {
                    return;
                }
                heard.push(error);
            }
            sleep(Duration::from_millis(10)).await;
        }
        panic!("never {kind:?}: {words}, but {heard:?}");
    }

    async fn end(mut self, row: &Row, phases: &[Phase]) {
        self.crew.stop().await;
        let Crew { recorder, store, .. } = &self.crew;
        // The client that did nothing is as good as new.
        let after = Kind::Lock.of(&self.idle, "after");
        let after = Told::new(after, Kind::Lock, recorder, store);
        let hold = tokio::time::timeout(patience(LONG), after.acquire(How::Wait)).await;
        let hold = hold.expect("an idle client is served").unwrap().unwrap();
        assert!(hold.look());
        drop(hold);
        self.look_again().await;
        self.inspector.nothing_left(LONG).await;
        let locks = self.locks();
        self.crew.store.tell(&locks, &self.crew.recorder).await;
        let mut rules =
            vec![Rule::Tokens, Rule::Fence, Rule::Replay, Rule::Progress(patience(LONG)), Rule::Leftovers];
        if !row.forgets {
            rules.push(Rule::Exclusion);
        }
        let history = self.crew.recorder.history();
        must_hold(&history, &rules);
        if row.long_lease.is_some() && phases.contains(&Phase::Holding) {
            let holds = history.holds();
            let long: Vec<_> = holds.iter().filter(|hold| hold.lock.contains("Holding")).collect();
            assert_eq!(long.len(), Phase::Holding.cast().locks, "a long hold was lost: {long:?}");
        }
        tally(
            &format!("{} {phases:?}", std::thread::current().name().unwrap_or("?")),
            1,
            history.holds().len(),
            0,
        );
        for error in self.crew.errors().iter() {
            assert!(row.excused.contains(&error.kind()), "{phases:?}: {error}");
        }
        for client in self.clients.into_iter().chain([self.idle]) {
            client.close_within(LONG).await;
        }
    }
}
