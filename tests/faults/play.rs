//! One play: a scene on a lock of its own, with faults on the way, and the rules afterwards.

use std::time::Duration;

use leasehold::{Client, Latch};
use leasehold_testkit::checkers::{Rule, must_hold};
use leasehold_testkit::{Event, Fault, Proxy, PushFault, Recorder, Server, patience};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::kinds::Kind;
use leasehold_tests::recording::{How, Told};
use leasehold_tests::store::Store;

use crate::LONG;
use crate::scene::Scene;

pub(crate) const LEASE: Duration = Duration::from_secs(1);

/// The command time-out.
pub(crate) const REPLY: Duration = Duration::from_millis(200);

/// What plays share: a server under the faults' traffic, a store that is not, and a client without a proxy.
pub(crate) struct House {
    pub(crate) server: Server,
    _shelf: Server,
    store: Store,
    clean: Client,
}

impl House {
    pub(crate) async fn open() -> Self {
        let (server, shelf) = (Server::own().await, Server::own().await);
        let store = Store::on(&shelf).await;
        let clean = leasehold_tests::options(&server).command_timeout(LONG).connect().await.unwrap();
        Self { server, _shelf: shelf, store, clean }
    }
}

/// What is struck in a play.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Strike {
    /// The script call of that number.
    Script(usize, Fault),
    /// The request of that number that is none, counted from the end of the log-in: what opens the push
    /// connection, above all.
    Other(usize, Fault),
    /// The push of that number.
    Push(usize, PushFault),
}

/// A scene, and what is struck on which client's way.
#[derive(Clone, Debug)]
pub(crate) struct Play {
    pub(crate) scene: Scene,
    pub(crate) strikes: Vec<(usize, Strike)>,
}

/// One client of a play.
pub(crate) struct Side {
    pub(crate) proxy: Proxy,
    pub(crate) told: Told,
    client: Client,
}

/// What a scene is played on.
pub(crate) struct Set {
    pub(crate) sides: [Side; 2],
    pub(crate) name: String,
    pub(crate) inspector: Inspector,
    pub(crate) recorder: Recorder,
}

impl Set {
    /// One client's handle of another kind.
    pub(crate) fn told(&self, side: usize, kind: Kind) -> Told {
        let Side { told, client, .. } = &self.sides[side];
        told.of(client, &self.name, kind, LEASE)
    }

    /// A latch of the same name.
    pub(crate) fn latch(&self, side: usize) -> Latch {
        self.sides[side].client.latch(&self.name).unwrap()
    }
}

/// What came to pass.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Count {
    pub(crate) struck: usize,
    pub(crate) holds: usize,
    /// Script calls and pushes of either client.
    pub(crate) passed: [(usize, usize); 2],
}

impl Play {
    /// Plays it on the lock `name`, and checks the rules.
    pub(crate) async fn run(&self, house: &House, name: &str) -> Count {
        let recorder = Recorder::new("p");
        recorder.note("", Event::Note { text: format!("{self:?}") });
        let told = |client: &Client, kind: Kind| {
            Told::new(kind.of(client, name).renewed(LEASE), kind, &recorder, &house.store)
        };
        let side = async |which| {
            let proxy = Proxy::to(&house.server);
            let client = Client::builder(&proxy.url())
                .prefix(house.server.prefix())
                .command_timeout(REPLY)
                .connect_timeout(LONG)
                .retry(Duration::from_millis(10), Duration::from_millis(100), Duration::from_millis(10));
            let client = client.connect().await.unwrap();
            self.arm(which, &proxy);
            Side { told: told(&client, Kind::Lock), proxy, client }
        };
        let sides = [side(0).await, side(1).await];
        let mut set = Set {
            sides,
            name: name.to_owned(),
            inspector: Inspector::on(&house.server).await,
            recorder: recorder.clone(),
        };
        Box::pin(self.scene.play(&mut set)).await;

        for side in &set.sides {
            side.proxy.settled(LONG).await;
        }
        recorder.note("", Event::Calm);
        // Whoever comes next is served; what a late request left behind has had its turn then.
        let next = told(&house.clean, self.scene.whole());
        let served = tokio::time::timeout(patience(LONG), next.acquire(How::Wait)).await;
        if let Ok(hold) = served {
            let mut hold = hold.unwrap().expect("it waits until it holds");
            hold.write().await;
            let _outcome = hold.release().await;
        }
        for what in left(&mut set.inspector, name).await {
            recorder.note("", Event::Left { what });
        }
        house.store.tell(&[next.lock.name().to_owned()], &recorder).await;
        let history = recorder.history();
        let rules = [
            Rule::Exclusion,
            Rule::Tokens,
            Rule::Fence,
            Rule::Replay,
            // A little less, so that who is not served at all has waited for too long.
            Rule::Progress(patience(LONG).mul_f64(0.9)),
            Rule::Leftovers,
        ];
        must_hold(&history, &rules);
        let seen = [0, 1].map(|which| set.sides[which].proxy.seen());
        for Side { client, .. } in &set.sides {
            client.close_within(LONG).await;
        }
        Count {
            struck: seen.iter().map(|seen| seen.struck).sum(),
            holds: history.holds().len(),
            passed: seen.map(|seen| (seen.scripts, seen.pushes)),
        }
    }

    fn arm(&self, which: usize, proxy: &Proxy) {
        let mine = || self.strikes.iter().filter(move |(side, _)| *side == which).map(|(_, strike)| strike);
        let mut requests: Vec<Strike> = mine().cloned().collect();
        let mut others = 0;
        proxy.on_request(move |request| {
            let other = others;
            others += usize::from(request.script.is_none());
            let at = requests.iter().position(|strike| match strike {
                Strike::Script(nth, _) => request.script == Some(*nth),
                Strike::Other(nth, _) => request.script.is_none() && other == *nth,
                Strike::Push(..) => false,
            });
            match requests.swap_remove(at?) {
                Strike::Script(_, fault) | Strike::Other(_, fault) => Some(fault),
                Strike::Push(..) => None,
            }
        });
        let pushes: Vec<(usize, PushFault)> = mine()
            .filter_map(|strike| match strike {
                Strike::Push(nth, fault) => Some((*nth, *fault)),
                _ => None,
            })
            .collect();
        proxy.on_push(move |push| pushes.iter().find(|(nth, _)| *nth == push.nth).map(|(_, fault)| *fault));
    }
}

/// What is left of the lock after a while in which clean-up and leases have done their part.
async fn left(inspector: &mut Inspector, lock: &str) -> Vec<String> {
    let begun = std::time::Instant::now();
    loop {
        let left = inspector.left_of(lock).await;
        if left.is_empty() || begun.elapsed() > patience(LONG) {
            return left;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}
