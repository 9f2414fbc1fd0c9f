//! A proxy that reads what passes, and does something to single requests and pushes.

mod conn;
mod fault;
mod frame;
mod plan;
mod sharding;

use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};

use self::conn::carry;
pub use self::fault::{Fault, PushFault};
use self::plan::Plan;
pub use self::plan::{Push, Request, Seen};
pub use self::sharding::ShardingProxy;
use crate::keeper::keep;
use crate::port::listen;
use crate::server::Server;
use crate::user::User;

/// A proxy in front of a server; its connections and its port end when it is dropped.
///
/// Unlike a [`Relay`](crate::Relay) it tells requests, replies and pushes apart. A single reply can be
/// neither lost nor doubled, since all later ones would answer the wrong requests; so it is requests that
/// are struck, and pushes, which answer nothing. To hold, throttle or black-hole whole connections, put a
/// relay in front of it: `Relay::to_address(&proxy.address())`.
///
/// ```no_run
/// # use std::time::Duration;
/// # use leasehold_testkit::{Fault, Proxy, Server};
/// # async fn show() {
/// let server = Server::start().await;
/// let proxy = Proxy::to(&server); // give `proxy.url()` to the library
/// proxy.strike(2, Fault::Unanswered); // the third script call runs, and nobody hears of it
/// // …
/// assert_eq!(proxy.seen().struck, 1);
/// # }
/// ```
pub struct Proxy {
    address: String,
    url: String,
    shared: Arc<Shared>,
    task: JoinHandle<()>,
}

/// What all connections of a proxy need.
struct Shared {
    target: String,
    /// Who sends a copy, and who gets in between.
    lease: User,
    admin: User,
    plan: Plan,
    cut: watch::Sender<()>,
    under_way: watch::Sender<usize>,
}

impl Proxy {
    /// A proxy in front of `server`, which is one without TLS.
    ///
    /// # Panics
    /// When it cannot listen.
    #[must_use]
    pub fn to(server: &Server) -> Self {
        let (listener, address) = listen();
        let address = address.to_string();
        let (lease, admin) = server.users();
        let shared = Arc::new(Shared {
            target: server.address().to_owned(),
            lease,
            admin,
            plan: Plan::default(),
            cut: watch::Sender::new(()),
            under_way: watch::Sender::new(0),
        });
        let task = keep(serve(Arc::clone(&shared), listener));
        Self { url: server.url_through(&address), address, shared, task }
    }

    /// As [`Server::url`], through this proxy.
    #[must_use]
    pub fn url(&self) -> String {
        self.url.clone()
    }

    /// Host and port of the proxy.
    #[must_use]
    pub fn address(&self) -> String {
        self.address.clone()
    }

    /// Strikes the `nth` script call that passes, from 0, counted over all connections since the start.
    /// Log-in, naming and probes are no script calls. Replaces what [`Proxy::on_request`] was told.
    pub fn strike(&self, nth: usize, fault: Fault) {
        let mut fault = Some(fault);
        self.on_request(move |request| if request.script == Some(nth) { fault.take() } else { None });
    }

    /// Asks `strike` about each request that passes from now on, in their order.
    pub fn on_request(&self, strike: impl FnMut(&Request<'_>) -> Option<Fault> + Send + 'static) {
        self.shared.plan.on_request(Box::new(strike));
    }

    /// Asks `strike` about each push that passes from now on, in their order.
    pub fn on_push(&self, strike: impl FnMut(&Push<'_>) -> Option<PushFault> + Send + 'static) {
        self.shared.plan.on_push(Box::new(strike));
    }

    /// What has passed so far.
    #[must_use]
    pub fn seen(&self) -> Seen {
        self.shared.plan.seen()
    }

    /// Closes all connections, now. New ones are taken.
    pub fn cut(&self) {
        self.shared.cut.send_replace(());
    }

    /// Returns when nothing that was held back or doubled is on its way any more, nor its answer.
    ///
    /// # Panics
    /// When something is after `within`.
    pub async fn settled(&self, within: Duration) {
        let mut under_way = self.shared.under_way.subscribe();
        let still = async { under_way.wait_for(|count| *count == 0).await.map(|_| ()) };
        let settled = tokio::time::timeout(crate::patience(within), still).await;
        assert!(settled.is_ok(), "requests are still on their way after {within:?}");
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn serve(shared: Arc<Shared>, listener: std::net::TcpListener) {
    let listener = TcpListener::from_std(listener);
    let listener = listener.unwrap_or_else(|error| panic!("a proxy cannot listen: {error}"));
    // They end with it.
    let mut conns = JoinSet::new();
    for number in 0.. {
        while conns.try_join_next().is_some() {}
        if let Ok((client, _)) = listener.accept().await {
            conns.spawn(carry(Arc::clone(&shared), number, client));
        }
    }
}

/// Something that the proxy still owes: counted while it lives.
struct UnderWay(Arc<Shared>);

impl UnderWay {
    fn begin(shared: &Arc<Shared>) -> Self {
        shared.under_way.send_modify(|count| *count += 1);
        Self(Arc::clone(shared))
    }
}

impl Drop for UnderWay {
    fn drop(&mut self) {
        self.0.under_way.send_modify(|count| *count -= 1);
    }
}
