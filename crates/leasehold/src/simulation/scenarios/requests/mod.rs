//! Faults in single requests and push messages: each one at every position of every exchange, and random combinations.

mod exchanges;

use std::sync::Arc;
use std::time::Duration;

use leasehold_testkit::Event;
use leasehold_testkit::checkers::Rule;
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};

use self::exchanges::{Exchange, LEASE};
use super::scene::{Peer, Scene};
use crate::base::test_size;
use crate::simulation::history::History;
use crate::simulation::ms;
use crate::simulation::world::{Layout, PushFault, RequestFault};

const COMMAND_TIMEOUT: u64 = 200;

/// A lost push message, or a repeated request that acquires the lock again, delays a waiter by up to a lease.
const PROGRESS_LIMIT: Duration = LEASE.saturating_mul(4);

const REQUEST_FAULTS: [RequestFault; 9] = [
    RequestFault::Lost,
    RequestFault::ReplyLost,
    RequestFault::Delayed(ms(COMMAND_TIMEOUT / 2)),
    RequestFault::Delayed(ms(COMMAND_TIMEOUT * 3 / 2)),
    RequestFault::Delayed(ms(COMMAND_TIMEOUT * 3)),
    RequestFault::Repeated(Duration::ZERO),
    // Arrives after most holds have ended.
    RequestFault::Repeated(ms(COMMAND_TIMEOUT * 3)),
    RequestFault::ResetAndDelayed(ms(COMMAND_TIMEOUT * 3)),
    RequestFault::ScriptsFlushed,
];

const PUSH_FAULTS: [PushFault; 5] = [
    PushFault::Lost,
    PushFault::Duplicated,
    PushFault::Delayed(ms(300)),
    // Arrives after the grant has expired.
    PushFault::Delayed(ms(6_000)),
    PushFault::Overtaken(ms(300)),
];

/// The positions count from zero for each client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Position {
    Script(usize),
    /// A request that is not a script call. Most of these open a connection.
    Plain(usize),
    Push(usize),
}

#[derive(Debug, Clone, Copy)]
enum Fault {
    Request(RequestFault),
    Push(PushFault),
}

impl Position {
    fn faults(self) -> Vec<Fault> {
        match self {
            Self::Script(_) => REQUEST_FAULTS.map(Fault::Request).into(),
            Self::Plain(_) => [0, 1, 4].map(|index| Fault::Request(REQUEST_FAULTS[index])).into(),
            Self::Push(_) => PUSH_FAULTS.map(Fault::Push).into(),
        }
    }
}

/// The index of a client, and one of its messages.
type Message = (usize, Position);

/// Injects `faults` into the messages of a peer, and adds each message to `seen`.
fn intercept(
    scene: &Scene,
    peer: &Peer,
    index: usize,
    faults: &[(Message, Fault)],
    seen: &Arc<Mutex<Vec<Message>>>,
) {
    let faults = faults.to_vec();
    let seen = seen.clone();
    let next = move |position: fn(usize) -> Position| {
        let mut seen = seen.lock();
        let message =
            (0..=seen.len()).map(|nth| (index, position(nth))).find(|message| !seen.contains(message))?;
        seen.push(message);
        faults.iter().find(|(target, _)| *target == message).map(|(_, fault)| *fault)
    };
    let mut network = scene.world.network();
    let next_push = next.clone();
    network.on_request(peer.process.host, move |command| {
        match next(if command.starts_with(b"EVAL") { Position::Script } else { Position::Plain })? {
            Fault::Request(fault) => Some(fault),
            Fault::Push(_) => None,
        }
    });
    network.on_push(peer.process.host, move || match next_push(Position::Push)? {
        Fault::Push(fault) => Some(fault),
        Fault::Request(_) => None,
    });
}

/// Runs an exchange with two new clients, checks its history, and returns its messages.
async fn run(scene: &mut Scene, exchange: Exchange, faults: &[(Message, Fault)]) -> Vec<Message> {
    let name = format!("n{}", scene.world.now().as_millis());
    scene.history = History::new(&scene.world);
    scene.history.note(Event::Note { text: format!("{exchange:?} on {name} with {faults:?}") });
    let builder =
        scene.deployment.builder().command_timeout(ms(COMMAND_TIMEOUT)).retry(ms(10), ms(100), ms(10));
    let peers = [scene.peer("a", builder.clone()).await, scene.peer("b", builder).await];
    // A new client checks its server's settings in the background, which would shift the positions in some runs.
    sleep(ms(10)).await;
    let seen = Arc::default();
    peers.iter().enumerate().for_each(|(index, peer)| intercept(scene, peer, index, faults, &seen));
    timeout(PROGRESS_LIMIT, Box::pin(exchange.run(scene, &peers, &name)))
        .await
        .expect("a call does not return");
    let messages = seen.lock().clone();
    sleep(Duration::from_secs(3)).await;
    scene.history.note(Event::FaultsEnded);

    // The clients clean up after their own requests. Only a copy that they do not know about is left to expire.
    if !faults.iter().any(|(_, fault)| matches!(fault, Fault::Request(RequestFault::Repeated(_)))) {
        scene.assert_clean(&[&name]);
    }
    for peer in &peers {
        scene.world.network().on_request(peer.process.host, |_| None);
    }
    let next = peers[1].handle(&name, exchange.exclusive_kind(), LEASE);
    let hold = next.acquire_within(PROGRESS_LIMIT).await.unwrap().expect("the name stays blocked");
    hold.operation.write();
    hold.release().await.unwrap();
    for peer in &peers {
        peer.any.close_within(LEASE).await;
    }
    sleep(PROGRESS_LIMIT).await;
    scene.assert_clean(&[&name]);
    scene.history.check(&[
        Rule::Exclusion,
        Rule::Tokens,
        Rule::Fence,
        Rule::Replay,
        Rule::Progress(PROGRESS_LIMIT),
    ]);
    messages
}

#[test]
fn fault_f15_each_fault_at_each_position() {
    for exchange in Exchange::ALL {
        Scene::run(Layout::Standalone, async |mut scene| {
            // The first run loads the scripts.
            run(&mut scene, exchange, &[]).await;
            let mut messages = run(&mut scene, exchange, &[]).await;
            let has_push = messages.iter().any(|(_, position)| matches!(position, Position::Push(_)));
            let has_one_client =
                [Exchange::Uncontended, Exchange::SameClient, Exchange::KeyDeleted].contains(&exchange);
            assert!(has_push || has_one_client, "{exchange:?} has only {messages:?}");
            // Every exchange opens its connections in the same way.
            messages.retain(|(_, position)| {
                exchange == Exchange::Contended || !matches!(position, Position::Plain(_))
            });
            let with_faults =
                |message: Message| message.1.faults().into_iter().map(move |fault| (message, fault));
            for (message, fault) in test_size::sample(messages.into_iter().flat_map(with_faults), 11) {
                let seen = run(&mut scene, exchange, &[(message, fault)]).await;
                assert!(seen.contains(&message), "{exchange:?} did not reach {message:?}");
            }
        });
    }
}

/// A fault can change the later traffic, so some positions are never reached.
#[test]
fn fault_f15_random_fault_combinations() {
    Scene::run(Layout::Standalone, async |mut scene| {
        let mut rng = scene.world.rng();
        for exchange in Exchange::ALL.into_iter().cycle().take(test_size::choose(30, 200, 200)) {
            let faults: Vec<_> = (0..rng.u8(2..=3))
                .map(|_| {
                    let position = match (rng.u8(..8), rng.usize(..8)) {
                        (0, nth) => Position::Push(nth / 4),
                        (1, nth) => Position::Plain(nth),
                        (_, nth) => Position::Script(nth),
                    };
                    ((rng.usize(..2), position), rng.choice(position.faults()).unwrap())
                })
                .collect();
            run(&mut scene, exchange, &faults).await;
        }
    });
}
