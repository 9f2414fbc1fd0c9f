//! A proxy that injects faults into individual requests and pushes.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};

use super::conn::forward;
use super::fault::{Fault, PushFault};
use super::hooks::{Hooks, ProxyCounts, Push, Request};
use super::restriction::Restriction;
use super::shared::Shared;
use crate::detour::{Detour, Entrance};
use crate::runtime;
use crate::server::Server;
use crate::user::User;

/// A proxy that injects faults into individual requests and pushes. Dropping it closes its port and connections.
///
/// Unlike a [`Relay`](crate::Relay), it parses the protocol. To pause, delay or black-hole whole connections, put
/// a relay in front of the proxy with `Relay::to_address(&proxy.address())`.
///
/// ```no_run
/// # use leasehold_testkit::{Fault, Proxy, Server};
/// # async fn example() {
/// let server = Server::start().await;
/// let proxy = Proxy::to(&server); // connect the client to `proxy.url()`
/// // The third script call never reaches the server.
/// proxy.on_request(|request| (request.script == Some(2)).then_some(Fault::Lost));
/// # }
/// ```
pub struct Proxy {
    address: String,
    detour: Detour,
    shared: Arc<Shared>,
    tasks: Vec<JoinHandle<()>>,
}

impl Proxy {
    /// Starts a proxy for `server`, which must not use TLS.
    #[must_use]
    pub fn to(server: &Server) -> Self {
        Self::restricted(server, &[])
    }

    /// Starts a proxy that imitates a hosted service. `server` must not use TLS.
    #[must_use]
    pub fn restricted(server: &Server, restrictions: &[Restriction]) -> Self {
        Self::start(Detour::to(server), server.users().admin.clone(), restrictions)
    }

    /// Starts a proxy for the `host:port` of a server that the testkit has not started. `password` is that of its default user.
    #[must_use]
    pub fn to_address(target: &str, password: &str) -> Self {
        let admin = User { name: String::new(), password: password.to_owned() };
        Self::start(Detour::to_address(target), admin, &[])
    }

    fn start(
        (detour, entrances): (Detour, Vec<Entrance>),
        admin: User,
        restrictions: &[Restriction],
    ) -> Self {
        let address = entrances[0].address.to_string();
        let shared = Arc::new(Shared {
            restrictions: restrictions.to_vec(),
            rejections: AtomicUsize::new(0),
            accepted: AtomicUsize::new(0),
            admin,
            hooks: Hooks::default(),
            cut: watch::Sender::new(()),
        });
        let tasks = entrances
            .into_iter()
            .map(|entrance| runtime::spawn(serve(Arc::clone(&shared), entrance)))
            .collect();
        Self { address, detour, shared, tasks }
    }

    /// Like [`Server::url`], but connects through this proxy.
    #[must_use]
    pub fn url(&self) -> String {
        self.detour.url().to_owned()
    }

    /// Returns what a client needs to connect through this proxy in any [`TestTopology`](crate::TestTopology).
    #[must_use]
    pub const fn detour(&self) -> &Detour {
        &self.detour
    }

    /// Returns the proxy's `host:port`.
    #[must_use]
    pub fn address(&self) -> String {
        self.address.clone()
    }

    /// Injects `fault` into the `nth` script call, counted from 0 across all connections since the proxy started.
    /// Replaces the hook set by [`on_request`](Self::on_request).
    pub fn inject(&self, nth: usize, fault: Fault) {
        let mut fault = Some(fault);
        self.on_request(move |request| if request.script == Some(nth) { fault.take() } else { None });
    }

    /// Calls `hook` for each subsequent request, in order, and injects the fault that it returns.
    pub fn on_request(&self, hook: impl FnMut(&Request<'_>) -> Option<Fault> + Send + 'static) {
        self.shared.hooks.set_request_hook(Box::new(hook));
    }

    /// Calls `hook` for each subsequent push, in order, and injects the fault that it returns.
    pub fn on_push(&self, hook: impl FnMut(&Push<'_>) -> Option<PushFault> + Send + 'static) {
        self.shared.hooks.set_push_hook(Box::new(hook));
    }

    /// Returns the traffic and fault counts so far.
    #[must_use]
    pub fn counts(&self) -> ProxyCounts {
        self.shared.hooks.counts()
    }

    /// Returns the number of requests that a [`Restriction`] has rejected.
    #[must_use]
    pub fn rejections(&self) -> usize {
        self.shared.rejections.load(Ordering::SeqCst)
    }

    /// Closes all open connections. The proxy still accepts new ones.
    pub fn cut(&self) {
        self.shared.cut.send_replace(());
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

async fn serve(shared: Arc<Shared>, entrance: Entrance) {
    let listener = TcpListener::from_std(entrance.listener);
    let listener = listener.unwrap_or_else(|error| panic!("the proxy cannot listen: {error}"));
    // Aborting this task drops the set, which closes the connections.
    let mut conns = JoinSet::new();
    loop {
        while conns.try_join_next().is_some() {}
        if let Ok((client, _)) = listener.accept().await {
            let number = shared.accepted.fetch_add(1, Ordering::SeqCst);
            conns.spawn(forward(Arc::clone(&shared), number, client, entrance.target.clone()));
        }
    }
}
