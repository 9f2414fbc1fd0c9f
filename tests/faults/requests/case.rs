//! Runs one scenario on a lock of its own, injects faults, and checks the history.

use std::time::Duration;

use leasehold::Client;
use leasehold_testkit::checkers::{Rule, assert_rules};
use leasehold_testkit::{Event, Fault, Proxy, PushFault, Recorder, Server, scale_timeout};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::kinds::Kind;
use leasehold_tests::ms;
use leasehold_tests::recording::{AcquireMode, RecordingLock};
use leasehold_tests::store::Store;

use super::context::{Context, LEASE, Peer};
use super::scenario::Scenario;
use crate::TIMEOUT;

pub(crate) const COMMAND_TIMEOUT: Duration = Duration::from_millis(200);

/// State shared by all cases: the lock server, a store on a separate server, and a client without a proxy.
pub(crate) struct Fixture {
    pub(crate) server: Server,
    _store_server: Server,
    store: Store,
    direct_client: Client,
}

impl Fixture {
    pub(crate) async fn start() -> Self {
        let (server, store_server) = (Server::dedicated().await, Server::dedicated().await);
        let store = Store::on(&store_server).await;
        let direct_client =
            leasehold_tests::client_builder(&server).command_timeout(TIMEOUT).connect().await.unwrap();
        Self { server, _store_server: store_server, store, direct_client }
    }
}

/// A fault and the message that it affects. Positions count from zero for each client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Injection {
    /// The nth script call.
    Script(usize, Fault),
    /// The nth request after login that is not a script call. Most of these open the push connection.
    Plain(usize, Fault),
    /// The nth push message.
    Push(usize, PushFault),
}

/// A scenario and its faults, each with the index of the affected client.
#[derive(Clone, Debug)]
pub(crate) struct Case {
    pub(crate) scenario: Scenario,
    pub(crate) injections: Vec<(usize, Injection)>,
}

/// What happened in one or more cases.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CaseStats {
    pub(crate) faults: usize,
    pub(crate) holds: usize,
    /// The number of script calls and of push messages, for each client.
    pub(crate) traffic: [(usize, usize); 2],
}

impl Case {
    /// Runs the case on the lock `name` and checks the history.
    pub(crate) async fn run(&self, fixture: &Fixture, name: &str) -> CaseStats {
        let recorder = Recorder::new("p");
        recorder.record("", Event::Note { text: format!("{self:?}") });
        let recording_lock = |client: &Client, kind: Kind| {
            RecordingLock::new(kind.handle(client, name).renewed(LEASE), kind, &recorder, &fixture.store)
        };
        let connect = async |index| {
            let proxy = Proxy::to(&fixture.server);
            let client = Client::builder(&proxy.url())
                .prefix(fixture.server.prefix())
                .command_timeout(COMMAND_TIMEOUT)
                .connect_timeout(TIMEOUT)
                .retry(ms(10), ms(100), ms(10));
            let client = client.connect().await.unwrap();
            self.install_faults(index, &proxy);
            Peer { lock: recording_lock(&client, Kind::Lock), proxy, client }
        };
        let peers = [connect(0).await, connect(1).await];
        let mut context = Context {
            peers,
            name: name.to_owned(),
            inspector: Inspector::on(&fixture.server).await,
            recorder: recorder.clone(),
        };
        Box::pin(self.scenario.run(&mut context)).await;

        for peer in &context.peers {
            peer.proxy.wait_until_drained(TIMEOUT).await;
        }
        recorder.record("", Event::FaultsEnded);
        // The next client must get the lock. By then, any grant left by a late request has expired.
        let next = recording_lock(&fixture.direct_client, self.scenario.exclusive_kind());
        let acquired = tokio::time::timeout(scale_timeout(TIMEOUT), next.acquire(AcquireMode::Wait)).await;
        if let Ok(guard) = acquired {
            let mut guard = guard.unwrap().expect("an unbounded wait returned busy");
            guard.write().await;
            let _outcome = guard.release().await;
        }
        for what in remaining_leftovers(&mut context.inspector, name).await {
            recorder.record("", Event::Leftover { what });
        }
        fixture.store.record_contents(&[next.lock.name().to_owned()], &recorder).await;
        let history = recorder.history();
        let rules = [
            Rule::Exclusion,
            Rule::Tokens,
            Rule::Fence,
            Rule::Replay,
            // Slightly below the timeout above, so that an acquisition that timed out breaks the rule.
            Rule::Progress(scale_timeout(TIMEOUT).mul_f64(0.9)),
            Rule::Leftovers,
        ];
        assert_rules(&history, &rules);
        let seen = [0, 1].map(|index| context.peers[index].proxy.counts());
        for Peer { client, .. } in &context.peers {
            client.close_within(TIMEOUT).await;
        }
        CaseStats {
            faults: seen.iter().map(|seen| seen.faults).sum(),
            holds: history.holds().len(),
            traffic: seen.map(|seen| (seen.scripts, seen.pushes)),
        }
    }

    fn install_faults(&self, index: usize, proxy: &Proxy) {
        let own =
            || self.injections.iter().filter(move |(peer, _)| *peer == index).map(|(_, injection)| injection);
        let mut requests: Vec<Injection> = own().cloned().collect();
        let mut plain_count = 0;
        proxy.on_request(move |request| {
            let plain_index = plain_count;
            plain_count += usize::from(request.script.is_none());
            let position = requests.iter().position(|injection| match injection {
                Injection::Script(nth, _) => request.script == Some(*nth),
                Injection::Plain(nth, _) => request.script.is_none() && plain_index == *nth,
                Injection::Push(..) => false,
            });
            match requests.swap_remove(position?) {
                Injection::Script(_, fault) | Injection::Plain(_, fault) => Some(fault),
                Injection::Push(..) => None,
            }
        });
        let pushes: Vec<(usize, PushFault)> = own()
            .filter_map(|injection| match injection {
                Injection::Push(nth, fault) => Some((*nth, *fault)),
                _ => None,
            })
            .collect();
        proxy.on_push(move |push| pushes.iter().find(|(nth, _)| *nth == push.nth).map(|(_, fault)| *fault));
    }
}

/// Waits for cleanup and lease expiry, and returns what is still left of the lock.
async fn remaining_leftovers(inspector: &mut Inspector, lock: &str) -> Vec<String> {
    let start = std::time::Instant::now();
    loop {
        let leftovers = inspector.leftovers_of(lock).await;
        if leftovers.is_empty() || start.elapsed() > scale_timeout(TIMEOUT) {
            return leftovers;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}
