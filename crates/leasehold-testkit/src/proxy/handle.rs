//! A proxy that injects faults into individual requests and pushes.

use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};

use super::conn::forward;
use super::fault::{Fault, PushFault};
use super::hooks::{Hooks, ProxyCounts, Push, Request};
use super::shared::Shared;
use crate::port::listen;
use crate::runtime;
use crate::server::Server;
use crate::wait::scale_timeout;

/// A proxy that injects faults into individual requests and pushes. Dropping it closes its port and connections.
///
/// Unlike a [`Relay`](crate::Relay), it parses the protocol. It cannot drop or duplicate a single reply, because the
/// client would match all later replies to the wrong requests. To pause, throttle or black-hole whole connections, put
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
    url: String,
    shared: Arc<Shared>,
    task: JoinHandle<()>,
}

impl Proxy {
    /// Starts a proxy for `server`, which must not use TLS.
    #[must_use]
    pub fn to(server: &Server) -> Self {
        let (listener, address) = listen();
        let address = address.to_string();
        let shared = Arc::new(Shared {
            target: server.address().to_owned(),
            users: server.users().clone(),
            hooks: Hooks::default(),
            cut: watch::Sender::new(()),
            in_flight: watch::Sender::new(0),
        });
        let task = runtime::spawn(serve(Arc::clone(&shared), listener));
        Self { url: server.url_through(&address), address, shared, task }
    }

    /// Like [`Server::url`], but connects through this proxy.
    #[must_use]
    pub fn url(&self) -> String {
        self.url.clone()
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

    /// Closes all open connections. The proxy still accepts new ones.
    pub fn cut(&self) {
        self.shared.cut.send_replace(());
    }

    /// Waits until all delayed and duplicated messages have been delivered, and the server has replied to them.
    ///
    /// # Panics
    /// If that takes longer than `timeout`.
    pub async fn wait_until_drained(&self, timeout: Duration) {
        let mut in_flight = self.shared.in_flight.subscribe();
        let drained = async { in_flight.wait_for(|count| *count == 0).await.map(|_| ()) };
        let result = tokio::time::timeout(scale_timeout(timeout), drained).await;
        assert!(result.is_ok(), "messages are still in flight after {timeout:?}");
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn serve(shared: Arc<Shared>, listener: std::net::TcpListener) {
    let listener = TcpListener::from_std(listener);
    let listener = listener.unwrap_or_else(|error| panic!("the proxy cannot listen: {error}"));
    // Aborting this task drops the set, which closes the connections.
    let mut conns = JoinSet::new();
    for number in 0.. {
        while conns.try_join_next().is_some() {}
        if let Ok((client, _)) = listener.accept().await {
            conns.spawn(forward(Arc::clone(&shared), number, client));
        }
    }
}
