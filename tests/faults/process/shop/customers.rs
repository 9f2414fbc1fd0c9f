//! Customers that order without a pause, and often give up before they have an answer.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use leasehold_tests::ms;
use leasehold_tests::rng::Rng;
use tokio::net::TcpStream;
use tokio::sync::RwLock;
use tokio::task::JoinSet;

use super::http;
use super::instance::Instance;

const CUSTOMERS: usize = 12;
const MAX_PATIENCE: Duration = Duration::from_secs(2);

pub(super) struct Customers {
    /// The instances that receive orders. The customers stop when it is empty.
    addresses: Arc<RwLock<Vec<SocketAddr>>>,
    tasks: JoinSet<Vec<Answer>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    Sold,
    /// The service has answered that the lock is busy or unavailable.
    Refused,
    /// The service's timeout layer has answered.
    TimedOut,
    /// The customer has closed the connection.
    Disconnected,
    /// The service has closed the connection, as it does with unread requests when it shuts down.
    Unanswered,
}

impl Customers {
    /// `LEASEHOLD_TEST_SEED` decides each customer's choices, but not the interleaving.
    pub(super) fn start(instances: &[Instance]) -> Self {
        let seed = std::env::var("LEASEHOLD_TEST_SEED").map_or(1, |seed| seed.parse().unwrap());
        let mut rng = Rng::new(seed);
        let addresses = Arc::new(RwLock::new(instances.iter().map(|instance| instance.address).collect()));
        let tasks = (0..CUSTOMERS).map(|_| keep_ordering(addresses.clone(), rng.split())).collect();
        Self { addresses, tasks }
    }

    /// Sends later orders to `new` in place of `old`, as a load balancer would. Open requests continue.
    pub(super) async fn redirect(&self, old: &Instance, new: &Instance) {
        let mut addresses = self.addresses.write().await;
        addresses.retain(|address| *address != old.address);
        addresses.push(new.address);
    }

    /// Sends later orders to `instance` too.
    pub(super) async fn add(&self, instance: &Instance) {
        self.addresses.write().await.push(instance.address);
    }

    /// Waits for the open requests, and returns the answers to all orders.
    pub(super) async fn stop(self) -> Vec<Answer> {
        self.addresses.write().await.clear();
        self.tasks.join_all().await.concat()
    }
}

async fn keep_ordering(addresses: Arc<RwLock<Vec<SocketAddr>>>, mut rng: Rng) -> Vec<Answer> {
    let mut answers = Vec::new();
    let mut patience = ms(50);
    while let Some(connection) = connect(&addresses, &mut rng).await {
        let answer = order(connection, patience, &mut rng).await;
        // This keeps the patience near the time that an order takes, so limits pass during writes on any machine.
        let factor = if answer == Answer::Sold { 0.8 } else { 1.25 };
        patience = patience.mul_f64(factor).min(MAX_PATIENCE);
        answers.push(answer);
    }
    answers
}

async fn connect(addresses: &RwLock<Vec<SocketAddr>>, rng: &mut Rng) -> Option<TcpStream> {
    // The list stays locked until the connection is open, so no customer connects to a port that has been given up.
    let addresses = addresses.read().await;
    if addresses.is_empty() {
        return None;
    }
    Some(TcpStream::connect(rng.one_of(&addresses)).await.unwrap())
}

/// Sends an order with a random time limit near `patience`, which either the customer or the service enforces.
async fn order(connection: TcpStream, patience: Duration, rng: &mut Rng) -> Answer {
    let percent = 75 + u32::try_from(rng.below(50)).unwrap();
    let limit = patience * percent / 100;
    let reply = if rng.once_in(2) {
        let request = http::request(connection, "POST /orders", &[]);
        let Ok(reply) = tokio::time::timeout(limit, request).await else { return Answer::Disconnected };
        reply
    } else {
        http::request(connection, "POST /orders", &[&format!("Timeout-Ms: {}", limit.as_millis())]).await
    };
    match reply.map(|reply| reply.status) {
        Some(204) => Answer::Sold,
        Some(409 | 503) => Answer::Refused,
        Some(504) => Answer::TimedOut,
        Some(status) => panic!("an order failed with the status {status}"),
        None => Answer::Unanswered,
    }
}
