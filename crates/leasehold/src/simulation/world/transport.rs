//! The client's end of a simulated connection. It behaves as fred 10.1 does:
//!
//! - Opening a connection takes four round trips. It always includes a login.
//! - Replies are matched to commands by their order. `SUBSCRIBE` and `SUNSUBSCRIBE` expect none, and their
//!   confirmations are dropped.
//! - A `CLUSTERDOWN` reply ends the connection, and becomes the error of every command in flight.
//! - A command that times out before it is written is discarded, and one that is queued after the end never completes.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use fred::bytes::Bytes;
use fred::error::{Error, ErrorKind};
use fred::types::client::Invalidation;
use fred::types::config::{Config, Server};
use fred::types::{Message, MessageKind, Value};
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join_all};
use leasehold_model::{ClientId, Reply};
use parking_lot::Mutex;
use tokio::sync::{broadcast, mpsc, oneshot};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

use super::network::{Host, Inbound, Name, Network};
use super::tap::{Fault, Tap};
use crate::backend::transport::{
    Answer, CHANNEL_CAPACITY, Client, Command, Dialer, Request, Transport, TransportTask,
};
use crate::base::Executor;

type Responder = oneshot::Sender<Result<Value, Error>>;

pub(super) struct SimulatedDialer {
    pub(super) network: Arc<Mutex<Network>>,
    pub(super) host: Host,
    pub(super) executor: Arc<dyn Executor>,
    pub(super) tap: Option<Arc<Mutex<Tap>>>,
}

impl SimulatedDialer {
    /// Returns the first address of a name that a test has pointed at machines, and `None` for any other host.
    async fn resolve(&self, server: &Server) -> io::Result<Option<SocketAddr>> {
        if !self.network.lock().names.contains_key(&*server.host) {
            return Ok(None);
        }
        Ok(Some(self.look_up(server).await?[0]))
    }

    async fn connect(&self, server: Server) -> Result<(Client, TransportTask), Error> {
        let resolved = self.resolve(&server).await?;
        let (id, inbound) = self.network.lock().open(self.host, &address_of(&server, resolved));
        let mut socket = Socket { network: self.network.clone(), id, inbound };
        for command in [&["AUTH", "password"][..], &["CLIENT", "ID"], &["INFO", "server"], &[]] {
            match socket.inbound.recv().await {
                // fred does without the replies to `CLIENT ID` and `INFO`.
                Some(Inbound::Frame(Reply::Error(error))) if !error.starts_with("NOPERM") => {
                    return Err(to_error(error));
                }
                Some(Inbound::Accepted | Inbound::Frame(_)) if command.is_empty() => {}
                Some(Inbound::Accepted | Inbound::Frame(_)) => {
                    socket.write(command.iter().map(|word| word.as_bytes().to_vec()));
                }
                Some(Inbound::Refused) => return Err(io::Error::from_raw_os_error(111).into()),
                Some(Inbound::Closed) | None => return Err(Error::new_canceled()),
            }
        }
        let (outbound, queue) = mpsc::unbounded_channel();
        let transport = Arc::new(SimulatedTransport {
            outbound,
            messages: broadcast::Sender::new(CHANNEL_CAPACITY),
            invalidations: broadcast::Sender::new(CHANNEL_CAPACITY),
            server,
            resolved,
            tap: self.tap.clone(),
        });
        let (end, ended) = oneshot::channel();
        let served = transport.clone().serve(socket, queue).map(|error| drop(end.send(error)));
        // The process's task has no output, so another task waits for it.
        let task = AbortOnDropHandle::new(self.executor.start(Box::pin(served)));
        let result = task.then(|_| ended).map(|error| Err(error.unwrap_or_else(|_| Error::new_canceled())));
        Ok((transport, TransportTask::new(tokio::spawn(result))))
    }
}

fn address_of(server: &Server, resolved: Option<SocketAddr>) -> String {
    resolved.map_or_else(|| format!("{}:{}", server.host, server.port), |address| address.to_string())
}

impl Dialer for SimulatedDialer {
    fn dial<'a>(&'a self, config: &'a Config, limit: Duration) -> Request<'a, (Client, TransportTask)> {
        Box::pin(within(Some(limit), self.connect(config.server.hosts().remove(0))))
    }

    fn look_up<'a>(&'a self, server: &'a Server) -> BoxFuture<'a, io::Result<Vec<SocketAddr>>> {
        let answer = self.network.lock().names.get_mut(&*server.host).map(Name::look_up);
        Box::pin(async {
            match answer {
                Some(None) => std::future::pending().await,
                Some(Some(answer)) if !answer.is_empty() => Ok(answer),
                _ => Err(io::Error::other("failed to lookup address information")),
            }
        })
    }

    fn probe<'a>(&'a self, server: &'a Server, limit: Duration) -> BoxFuture<'a, Option<Answer>> {
        Box::pin(async move {
            let address = address_of(server, self.resolve(server).await.ok()?);
            let answer = self.network.lock().probe(self.host, &address).filter(|(_, delay)| *delay <= limit);
            sleep(answer.map_or(limit, |(_, delay)| delay)).await;
            answer.map(|(answer, _)| answer)
        })
    }

    fn closes_at_client_id<'a>(&'a self, _: &'a Config) -> BoxFuture<'a, bool> {
        Box::pin(async { false })
    }
}

/// Closes the connection when it is dropped.
struct Socket {
    network: Arc<Mutex<Network>>,
    id: ClientId,
    inbound: mpsc::UnboundedReceiver<Inbound>,
}

impl Socket {
    fn write(&self, command: impl Iterator<Item = Vec<u8>>) {
        self.network.lock().write(self.id, command.collect());
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        self.network.lock().close(self.id);
    }
}

struct Outbound {
    command: Command,
    discard_at: Option<Instant>,
    responder: Responder,
}

struct SimulatedTransport {
    outbound: mpsc::UnboundedSender<Outbound>,
    messages: broadcast::Sender<Message>,
    invalidations: broadcast::Sender<Invalidation>,
    server: Server,
    resolved: Option<SocketAddr>,
    tap: Option<Arc<Mutex<Tap>>>,
}

impl SimulatedTransport {
    /// Writes commands and reads frames. Returns the error that ends the connection.
    async fn serve(
        self: Arc<Self>,
        mut socket: Socket,
        mut queue: mpsc::UnboundedReceiver<Outbound>,
    ) -> Error {
        let mut in_flight = VecDeque::<Responder>::new();
        let error = loop {
            tokio::select! {
                biased;
                Some(Outbound { command: (name, arguments), discard_at, responder }) = queue.recv() => {
                    if discard_at.is_some_and(|at| at <= Instant::now()) {
                        drop(responder.send(Err(timed_out())));
                        continue;
                    }
                    socket.write(std::iter::once(name.into()).chain(arguments.into_iter().map(Vec::from)));
                    match name {
                        "SUBSCRIBE" | "SUNSUBSCRIBE" => drop(responder.send(Ok(Value::Null))),
                        _ => in_flight.push_back(responder),
                    }
                }
                inbound = socket.inbound.recv() => match inbound {
                    Some(Inbound::Frame(Reply::Error(error))) if error.starts_with("CLUSTERDOWN") => break to_error(error),
                    Some(Inbound::Frame(frame)) => {
                        if !self.take_push(&frame) && let Some(responder) = in_flight.pop_front() {
                            drop(responder.send(to_value(frame)));
                        }
                    }
                    _ => break Error::new_canceled(),
                },
            }
        };
        for responder in in_flight {
            drop(responder.send(Err(error.clone())));
        }
        error
    }

    /// Handles a frame that is not the reply to a command, and returns whether it was one of those.
    fn take_push(&self, frame: &Reply) -> bool {
        let Reply::Array(parts) = frame else { return false };
        let [Reply::Bulk(kind), Reply::Bulk(channel), payload] = &parts[..] else { return false };
        let server = self.server.clone();
        let value = to_value(payload.clone()).unwrap_or(Value::Null);
        match &kind[..] {
            b"message" if channel == b"__redis__:invalidate" => {
                let keys =
                    value.into_array().into_iter().filter_map(Value::into_string).map(Into::into).collect();
                drop(self.invalidations.send(Invalidation { keys, server }));
            }
            b"message" | b"smessage" => {
                let channel = String::from_utf8_lossy(channel).into_owned().into();
                drop(self.messages.send(Message { channel, value, kind: MessageKind::Message, server }));
            }
            b"subscribe" | b"sunsubscribe" => {}
            _ => return false,
        }
        true
    }

    /// Queues a command at once, and returns the future of its reply.
    fn queue(
        &self,
        command: Command,
        limit: Option<Duration>,
    ) -> impl Future<Output = Result<Value, Error>> + use<> {
        let (responder, reply) = oneshot::channel();
        let discard_at = limit.and_then(|limit| Instant::now().checked_add(limit));
        let is_queued = self.outbound.send(Outbound { command, discard_at, responder }).is_ok();
        async move {
            if !is_queued {
                std::future::pending::<()>().await;
            }
            reply.await.unwrap_or_else(|_| Err(Error::new_canceled()))
        }
    }

    fn intercept(&self, command: &mut Command) -> Fault {
        self.tap.as_ref().map_or(Fault::Pass, |tap| tap.lock().intercept(command))
    }

    fn send_words(&self, name: &'static str, words: Vec<String>) -> Request<'_, ()> {
        Box::pin(
            self.send(name, words.into_iter().map(Bytes::from).collect(), None).map(|reply| reply.map(drop)),
        )
    }
}

impl Transport for SimulatedTransport {
    fn send(
        &self,
        command: &'static str,
        arguments: Vec<Bytes>,
        limit: Option<Duration>,
    ) -> Request<'_, Value> {
        let limit = limit.map(|limit| limit.max(Duration::from_millis(1)));
        Box::pin(async move {
            let mut command = (command, arguments);
            let fault = self.intercept(&mut command);
            within(limit, fault.apply(async { self.queue(command, limit).await })).await
        })
    }

    fn send_pipeline(
        &self,
        mut commands: Vec<Command>,
        limit: Duration,
    ) -> Request<'_, Vec<Result<Value, Error>>> {
        Box::pin(within(Some(limit), async move {
            let mut faults: Vec<_> = commands.iter_mut().map(|command| self.intercept(command)).collect();
            // A command of a pipeline cannot overtake another, so a delay applies to all.
            if let Some(delay) = faults.iter_mut().filter_map(Fault::take_request_delay).max() {
                sleep(delay).await;
            }
            let send =
                |(command, fault): (_, Fault)| fault.apply(async { self.queue(command, Some(limit)).await });
            let replies = join_all(commands.into_iter().zip(faults).map(send)).await;
            let mut errors = replies.iter().filter_map(|reply| reply.as_ref().err());
            match errors.find(|error| matches!(error.kind(), ErrorKind::Canceled | ErrorKind::Timeout)) {
                Some(error) => Err(error.clone()),
                None => Ok(replies),
            }
        }))
    }

    fn subscribe(&self, channels: Vec<String>) -> Request<'_, ()> {
        self.send_words("SUBSCRIBE", channels)
    }

    fn subscribe_shard(&self, channel: String) -> Request<'_, ()> {
        self.send_words("SSUBSCRIBE", vec![channel])
    }

    fn unsubscribe_shard(&self, channel: String) -> Request<'_, ()> {
        self.send_words("SUNSUBSCRIBE", vec![channel])
    }

    fn messages(&self) -> broadcast::Receiver<Message> {
        self.messages.subscribe()
    }

    fn invalidations(&self) -> broadcast::Receiver<Invalidation> {
        self.invalidations.subscribe()
    }

    fn resolved_address(&self) -> Option<SocketAddr> {
        self.resolved
    }

    fn quit(&self) -> Request<'_, ()> {
        self.send_words("QUIT", Vec::new())
    }
}

async fn within<T>(
    limit: Option<Duration>,
    work: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    match limit {
        Some(limit) => timeout(limit, work).await.unwrap_or_else(|_| Err(timed_out())),
        None => work.await,
    }
}

fn timed_out() -> Error {
    Error::new(ErrorKind::Timeout, "Request timed out.")
}

fn to_error(reply: String) -> Error {
    let kind = match reply.split(' ').next() {
        Some("MOVED" | "ASK" | "CLUSTERDOWN") => ErrorKind::Cluster,
        Some("WRONGPASS") => ErrorKind::Auth,
        Some("WRONGTYPE") => ErrorKind::InvalidArgument,
        _ => ErrorKind::Unknown,
    };
    Error::new(kind, reply)
}

fn to_value(reply: Reply) -> Result<Value, Error> {
    Ok(match reply {
        Reply::Nil => Value::Null,
        Reply::Int(number) => Value::Integer(number),
        Reply::Simple(text) => text.into(),
        Reply::Bulk(bytes) => {
            String::from_utf8(bytes).map_or_else(|error| Value::Bytes(error.into_bytes().into()), Value::from)
        }
        Reply::Array(items) => Value::Array(items.into_iter().map(to_value).collect::<Result<_, _>>()?),
        Reply::Error(error) => return Err(to_error(error)),
    })
}
