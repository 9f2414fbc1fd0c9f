//! The faults that a proxy can inject.

use std::time::Duration;

/// A fault that affects one request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The connection is closed before the request reaches the server.
    Lost,
    /// The server executes the request, but the connection is closed before the reply reaches the client.
    ReplyLost,
    /// The server executes the request, and its reply is discarded. The connection stays open, so the client matches all
    /// later replies to the wrong requests.
    ReplySwallowed,
    /// The request, and all later ones on its connection, are delayed by this long. The request reaches the server
    /// even if the client has closed the connection in the meantime.
    Delayed(Duration),
    /// The request reaches the server twice in a row. The second reply is discarded.
    Duplicated,
    /// The admin user runs this command just before the request reaches the server.
    PrecededBy(Vec<String>),
    /// The request does not reach the server, and the client gets this frame as the reply.
    Answered(String),
}

/// A fault that affects one push, which is a pub/sub message from the server to a subscriber.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PushFault {
    /// The push is dropped.
    Lost,
    /// The push is delayed by this long. Later pushes can overtake it.
    Delayed(Duration),
}
