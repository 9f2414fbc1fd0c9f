//! The state that a relay shares with its thread.

use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::net::TcpStream;

use super::conn::{Conn, Link};

pub(super) struct Registry(Mutex<State>);

pub(super) struct State {
    /// All connections accepted so far, in order, including closed ones.
    pub(super) conns: Vec<Conn>,
    /// The `host:port` that new connections are forwarded to.
    pub(super) target: String,
    /// The settings that new connections start with.
    pub(super) initial_link: Link,
}

impl Registry {
    pub(super) fn new(target: &str) -> Self {
        Self(Mutex::new(State {
            conns: Vec::new(),
            target: target.to_owned(),
            initial_link: Link::default(),
        }))
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Registers a new connection. Returns its handle and the address to forward it to.
    pub(super) fn register(&self, client: &TcpStream) -> (Conn, String) {
        let mut state = self.lock();
        let conn = Conn::new(state.conns.len(), client.peer_addr().ok(), state.initial_link);
        state.conns.push(conn.clone());
        (conn, state.target.clone())
    }
}
