//! Checks that resource use stays flat during a long run with faults and ever new names.
//!
//! Runs under 8 minutes do not compare the server's keys, tracking table and memory, because keys take up to two minutes
//! to expire.

mod faults;
mod samples;
mod scenarios;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use leasehold::{Client, ClientBuilder, Credentials};
use leasehold_testkit::{Relay, Server, print_notice};
use leasehold_tests::rng::Rng;
use leasehold_tests::{builder_via, client_builder, ms};
use tokio::runtime::Handle;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, timeout};

use self::faults::{FAULTS, Fault};
use self::samples::Samples;
use self::scenarios::SCENARIOS;
use crate::TIMEOUT;

/// The time between the starts of two scenarios.
const PACE: Duration = ms(30);
/// No scenario starts while this many are running. Without a limit, a busy machine would never catch up.
const MAX_RUNNING: usize = 80;
/// The time between the end of a fault and the next sample.
const RECOVERY: Duration = ms(2_500);

#[tokio::test]
#[ignore = "takes 20 minutes, and must be the only test in its process"]
async fn soak() {
    let length = Duration::from_secs(60 * env_number("LEASEHOLD_TEST_MINUTES").unwrap_or(20));
    let seed = env_number("LEASEHOLD_TEST_SEED").unwrap_or(1);
    print_notice(&format!("soak: {length:?}, LEASEHOLD_TEST_SEED={seed}"));
    let soak = Soak::start().await;
    let mut rng = Rng::new(seed);
    let samples = tokio::select! {
        () = soak.run_scenarios(rng.split()) => unreachable!(),
        () = soak.hold_and_watch() => unreachable!(),
        samples = soak.inject_and_sample(rng, length) => samples,
    };

    let scenarios = soak.scenarios.get();
    let faults = soak.faults.get();
    print_notice(&format!("{scenarios} scenarios on new names, {faults} faults"));
    print_notice(&format!("{:?}\n{}", soak.counts.borrow(), samples.table()));
    samples.assert_flat();
    for scenario in SCENARIOS {
        let completed = soak.total(&format!("{scenario:?}"));
        let share = scenarios / SCENARIOS.len() as u64;
        assert!(completed > share / 2, "{scenario:?} completed {completed} of about {share} times");
    }
    assert!(scenarios >= length.as_secs() * 25, "only {scenarios} scenarios started");
    assert!(faults >= length.as_secs() / 6, "only {faults} faults were injected");
    for event in ["Restart", "deleted records", "lost holds", "short-lived clients", "watched changes"] {
        assert!(soak.total(event) > 0, "no {event}");
    }
    assert_eq!(soak.total("hung"), 0, "scenarios hung");
}

struct Soak {
    server: Server,
    relay: Relay,
    /// The first client bypasses the relay, so that no reconnect clears what leaks on its connections.
    clients: Vec<Client>,
    /// The runtime of the library's background thread.
    background: Handle,
    scenarios: Cell<u64>,
    faults: Cell<u64>,
    counts: RefCell<BTreeMap<String, u64>>,
}

impl Soak {
    async fn start() -> Self {
        let server = Server::builder().dedicated().start().await;
        let relay = Relay::to(&server);
        let background = Arc::new(OnceLock::new());
        let (user, password) = server.credentials();
        // A credentials provider runs within the background runtime, and so can return its handle.
        let credentials = Credentials::new(user, password).expires_in(ms(2_000));
        let found = Arc::clone(&background);
        let provider = async move || {
            found.get_or_init(Handle::current);
            Ok::<_, Infallible>(credentials.clone())
        };
        let mut clients = Vec::new();
        for builder in [
            client_builder(&server),
            builder_via(&relay, &server),
            builder_via(&relay, &server).credentials_provider(provider),
            builder_via(&relay, &server).without_push(),
        ] {
            clients.push(configure(builder).connect().await.unwrap());
        }
        let background = background.get().unwrap().clone();
        assert_ne!(background.id(), Handle::current().id());
        let (scenarios, faults, counts) = Default::default();
        Self { server, relay, clients, background, scenarios, faults, counts }
    }

    fn count(&self, event: &str) {
        *self.counts.borrow_mut().entry(event.to_owned()).or_default() += 1;
    }

    fn total(&self, event: &str) -> u64 {
        self.counts.borrow().get(event).copied().unwrap_or(0)
    }

    async fn run_scenarios(&self, mut rng: Rng) {
        let run = async |number, mut rng: Rng| {
            let scenario = *rng.one_of(&SCENARIOS);
            match timeout(TIMEOUT, Box::pin(scenario.run(self, &lock_name(number), rng))).await {
                Ok(Ok(())) => self.count(&format!("{scenario:?}")),
                Ok(Err(error)) => self.count(&format!("error {:?}", error.kind())),
                Err(_) => {
                    print_notice(&format!("{scenario:?} hung on {}", lock_name(number)));
                    self.count("hung");
                }
            }
        };
        let mut running = FuturesUnordered::new();
        let mut ticks = interval(PACE);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            tokio::select! {
                _ = ticks.tick(), if running.len() < MAX_RUNNING => running.push(run(self.scenarios.replace(self.scenarios.get() + 1), rng.split())),
                Some(()) = running.next() => {}
            }
        }
    }

    /// Holds one lock for as long as possible, and keeps one watch on it for the whole run.
    async fn hold_and_watch(&self) {
        let hold = async {
            let lock = self.clients[1].lock("held").unwrap();
            loop {
                match lock.acquire().await {
                    Ok(guard) => _ = guard.lost().await,
                    Err(_) => sleep(PACE).await,
                }
            }
        };
        let mut watch = self.clients[2].lock("held").unwrap().watch();
        let watch = async {
            while watch.next().await.is_some() {
                self.count("watched changes");
            }
            panic!("the watch ended");
        };
        tokio::join!(hold, watch);
    }

    async fn inject_and_sample(&self, mut rng: Rng, length: Duration) -> Samples {
        let start = Instant::now();
        let mut samples = Samples::new(length);
        for &fault in FAULTS.iter().cycle().take_while(|_| start.elapsed() < length) {
            // A restart deletes all keys, which would hide a leak later in the run.
            if matches!(fault, Fault::Restart) && start.elapsed() > length / 8 {
                continue;
            }
            fault.inject(self, &mut rng).await;
            self.faults.set(self.faults.get() + 1);
            self.count(&format!("{fault:?}"));
            sleep(RECOVERY).await;
            self.relay.forget_closed();
            samples.take(start.elapsed(), &self.server, &self.background).await;
        }
        samples
    }
}

fn configure(builder: ClientBuilder) -> ClientBuilder {
    builder.lease(ms(1_500)).command_timeout(ms(500)).connect_timeout(ms(500)).retry(ms(20), ms(200), ms(20))
}

fn lock_name(number: u64) -> String {
    format!("n{number:08}")
}

fn env_number(name: &str) -> Option<u64> {
    let value = std::env::var(name).ok().filter(|value| !value.is_empty())?;
    Some(value.parse().unwrap_or_else(|_| panic!("{name}={value}: not a number")))
}
