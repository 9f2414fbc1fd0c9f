//! The servers of a quorum, and the faults that can be injected into them.

use std::time::Duration;

use leasehold::QuorumClient;
use leasehold_testkit::{Clock, Fault, Proxy, Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::ms;

use crate::TIMEOUT;

const COMMAND_TIMEOUT: Duration = Duration::from_millis(300);

/// A server fault that lasts until it is healed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outage {
    /// The process is killed. Healing restarts it without its data.
    Killed,
    /// The server restarts immediately without its data.
    Restarted,
    /// The process is suspended.
    Suspended,
    /// No request reaches the server.
    Partitioned,
    /// The server executes every request, but only after the command timeout.
    Slow,
}

pub(super) const OUTAGES: [Outage; 5] =
    [Outage::Killed, Outage::Restarted, Outage::Suspended, Outage::Partitioned, Outage::Slow];

impl Outage {
    pub(super) const fn loses_data(self) -> bool {
        matches!(self, Self::Killed | Self::Restarted)
    }
}

/// One server and the proxy through which all clients reach it.
pub(super) struct Member {
    pub(super) server: Server,
    pub(super) proxy: Proxy,
    pub(super) clock: Option<Clock>,
}

impl Member {
    pub(super) async fn inject(&self, outage: Outage) {
        match outage {
            Outage::Killed => self.server.kill().await,
            Outage::Restarted => self.server.restart().await,
            Outage::Suspended => self.server.pause().await,
            Outage::Partitioned => {
                self.proxy.on_request(|_| Some(Fault::Lost));
                self.proxy.cut();
            }
            Outage::Slow => self.proxy.on_request(|_| Some(Fault::Delayed(COMMAND_TIMEOUT * 4 / 3))),
        }
    }

    pub(super) async fn heal(&self, outage: Outage) {
        match outage {
            Outage::Killed => self.server.restart().await,
            Outage::Restarted => {}
            Outage::Suspended => self.server.resume().await,
            Outage::Partitioned | Outage::Slow => self.proxy.on_request(|_| None),
        }
    }
}

pub(super) async fn inject_all(members: &[Member], outage: Outage) {
    for member in members {
        member.inject(outage).await;
    }
}

pub(super) async fn heal_all(members: &[Member], outage: Outage) {
    for member in members {
        member.heal(outage).await;
    }
}

/// The members sorted by address, as clients sort them. Waiters queue on the first one.
pub(super) struct Servers(pub(super) Vec<Member>);

impl Servers {
    /// Starts `count` servers. Returns `None` if adjustable clocks are requested but unavailable.
    pub(super) async fn start(count: usize, adjustable_clocks: bool) -> Option<Self> {
        let mut members = Vec::new();
        for _ in 0..count {
            let (server, clock) = if adjustable_clocks {
                let (server, clock) = Server::builder().with_clock().await?;
                (server, Some(clock))
            } else {
                (Server::dedicated().await, None)
            };
            // Otherwise the first acquisition would wait for the settle time.
            Inspector::on(&server).await.mark_settled().await;
            let proxy = Proxy::to(&server);
            members.push(Member { server, proxy, clock });
        }
        members.sort_by_key(|member| member.proxy.address());
        Some(Self(members))
    }

    /// Connects a client whose default lease and settle time are `lease`.
    pub(super) async fn client(&self, lease: Duration) -> QuorumClient {
        let client = QuorumClient::builder(self.0.iter().map(|member| member.proxy.url()));
        let client = client.prefix(self.0[0].server.prefix()).lease(lease).settle(lease);
        let client = client.command_timeout(COMMAND_TIMEOUT).retry(ms(10), ms(100), ms(10));
        client.connect().await.unwrap_or_else(|error| panic!("{error}"))
    }

    /// Waits until no server has a holder or a waiter of `locks`.
    pub(super) async fn wait_until_clean(&self, locks: &[String]) {
        for Member { server, .. } in &self.0 {
            let mut inspector = Inspector::on(server).await;
            for lock in locks {
                eventually("no holder or waiter is left", TIMEOUT, async || {
                    inspector.leftovers_of(lock).await.is_empty()
                })
                .await;
            }
        }
    }
}
