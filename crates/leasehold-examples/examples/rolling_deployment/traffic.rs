//! The service's users, and the load balancer that spreads their requests.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Two users share each order, so requests also wait for each other's locks.
const ORDERS: usize = 3;

/// An instance keeps listening for this long after its removal, so that it accepts the connections that are on their way.
const PRE_STOP: Duration = Duration::from_millis(200);

pub(crate) struct Traffic {
    instances: watch::Sender<Vec<SocketAddr>>,
    users: JoinSet<Vec<io::Result<()>>>,
}

impl Traffic {
    pub(crate) fn start(addresses: Vec<SocketAddr>) -> Self {
        let instances = watch::Sender::new(addresses);
        let users = (0..2 * ORDERS).map(|user| send_requests(user, instances.subscribe())).collect();
        Self { instances, users }
    }

    /// Sends further requests to `new` instead of `old`. Those that `old` is serving continue.
    pub(crate) async fn replace(&self, old: SocketAddr, new: SocketAddr) {
        self.instances.send_modify(|addresses| {
            addresses.retain(|address| *address != old);
            addresses.push(new);
        });
        sleep(PRE_STOP).await;
    }

    /// Waits for the requests in progress, and returns the result of every request.
    pub(crate) async fn stop(self) -> Vec<io::Result<()>> {
        drop(self.instances);
        self.users.join_all().await.into_iter().flatten().collect()
    }
}

/// Calls the instances in turn, until the sender of `instances` is dropped.
async fn send_requests(user: usize, instances: watch::Receiver<Vec<SocketAddr>>) -> Vec<io::Result<()>> {
    let mut results = Vec::new();
    while instances.has_changed().is_ok() {
        let addresses = instances.borrow().clone();
        results.push(ship(addresses[(user + results.len()) % addresses.len()], user % ORDERS).await);
    }
    results
}

async fn ship(address: SocketAddr, order: usize) -> io::Result<()> {
    let mut connection = TcpStream::connect(address).await?;
    connection.write_all(format!("POST /orders/{order}/ship HTTP/1.0\r\n\r\n").as_bytes()).await?;
    let mut reply = String::new();
    connection.read_to_string(&mut reply).await?;
    if reply.split(' ').nth(1) == Some("200") {
        Ok(())
    } else {
        Err(io::Error::other(format!("{address} replied {reply:?}")))
    }
}
