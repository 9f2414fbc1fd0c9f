//! A lock on many servers, some of which are struck.

mod refuse;
mod storm;
mod table;

use std::time::Duration;

use leasehold::QuorumClient;
use leasehold_testkit::{Clock, Fault, Proxy, Server, eventually};
use leasehold_tests::inspector::Inspector;

use crate::LONG;

/// How long nothing of a server's answers is heard: longer than a client waits for one.
const TIMEOUT: Duration = Duration::from_millis(300);

/// What happens to a server, until it is healed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Strike {
    /// Its process is killed. It comes back without its data.
    Killed,
    /// It is back at once, without its data.
    Emptied,
    /// Its process stands still.
    Stopped,
    /// Nothing reaches it.
    Cut,
    /// It does everything, and answers when nobody waits for it any more.
    Slow,
}

const STRIKES: [Strike; 5] = [Strike::Killed, Strike::Emptied, Strike::Stopped, Strike::Cut, Strike::Slow];

impl Strike {
    const fn forgets(self) -> bool {
        matches!(self, Self::Killed | Self::Emptied)
    }
}

/// One of the servers, and the only way to it.
struct Member {
    server: Server,
    proxy: Proxy,
    clock: Option<Clock>,
}

impl Member {
    async fn strike(&self, strike: Strike) {
        match strike {
            Strike::Killed => self.server.kill().await,
            Strike::Emptied => self.server.restart().await,
            Strike::Stopped => self.server.pause().await,
            Strike::Cut => {
                self.proxy.on_request(|_| Some(Fault::Lost));
                self.proxy.cut();
            }
            Strike::Slow => self.proxy.on_request(|_| Some(Fault::Late(TIMEOUT * 4 / 3))),
        }
    }

    async fn heal(&self, strike: Strike) {
        match strike {
            Strike::Killed => self.server.restart().await,
            Strike::Emptied => {}
            Strike::Stopped => self.server.resume().await,
            Strike::Cut | Strike::Slow => self.proxy.on_request(|_| None),
        }
    }
}

async fn strike_all(members: &[Member], strike: Strike) {
    for member in members {
        member.strike(strike).await;
    }
}

async fn heal_all(members: &[Member], strike: Strike) {
    for member in members {
        member.heal(strike).await;
    }
}

/// They are in the order of their addresses, as clients sort them: the first has the queue.
struct Servers(Vec<Member>);

impl Servers {
    /// So many. `None`: clocks are wanted, and cannot be had here.
    async fn start(count: usize, clocks: bool) -> Option<Self> {
        let mut members = Vec::new();
        for _ in 0..count {
            let (server, clock) = if clocks {
                let (server, clock) = Server::builder().with_clock().await?;
                (server, Some(clock))
            } else {
                (Server::own().await, None)
            };
            // Else its first lock waits until it has settled.
            Inspector::on(&server).await.has_settled().await;
            let proxy = Proxy::to(&server);
            members.push(Member { server, proxy, clock });
        }
        members.sort_by_key(|member| member.proxy.address());
        Some(Self(members))
    }

    /// A new client of all, for leases up to this one.
    async fn client(&self, lease: Duration) -> QuorumClient {
        let ms = Duration::from_millis;
        let client = QuorumClient::builder(self.0.iter().map(|member| member.proxy.url()));
        let client = client.prefix(self.0[0].server.prefix()).lease(lease).settle(lease);
        let client = client.command_timeout(TIMEOUT).retry(ms(10), ms(100), ms(10));
        client.connect().await.unwrap_or_else(|error| panic!("{error}"))
    }

    /// Returns when neither a holder nor a waiter of these locks is left anywhere.
    async fn nothing_left(&self, locks: &[String]) {
        for Member { server, .. } in &self.0 {
            let mut inspector = Inspector::on(server).await;
            for lock in locks {
                eventually("neither holder nor waiter is left", LONG, async || {
                    inspector.left_of(lock).await.is_empty()
                })
                .await;
            }
        }
    }
}
