//! A minimal Redis client for tests. After `HELLO 3` it also reads push messages.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::reply::Reply;
use crate::simulator::{Slot, needs_redis};
use crate::wait::scale_timeout;

/// The commands that run on every primary of a cluster.
const SERVER_COMMANDS: [&str; 13] = [
    "ACL", "CLIENT", "CLUSTER", "CONFIG", "DBSIZE", "ECHO", "FLUSHALL", "FLUSHDB", "INFO", "KEYS", "PUBSUB",
    "SCRIPT", "SLOWLOG",
];

/// A connection for sending raw commands, usually as the admin user.
///
/// With [`TestTopology::Cluster`](crate::TestTopology::Cluster), it is connected to every primary. A command with keys
/// runs on their owner. A command about the server runs on all primaries, and the replies are added or concatenated.
pub struct Admin {
    target: Target,
    peers: Vec<Admin>,
}

enum Target {
    Server(BufReader<TcpStream>),
    Simulator(Slot),
}

impl Admin {
    /// Connects and logs in.
    ///
    /// # Errors
    /// If the connection is refused, the password is wrong or the server does not reply within five seconds.
    pub async fn connect(address: &str, user: &str, password: &str) -> io::Result<Self> {
        let connect = async {
            let stream = TcpStream::connect(address).await?;
            stream.set_nodelay(true)?;
            let mut admin = Self { target: Target::Server(BufReader::new(stream)), peers: Vec::new() };
            let login = if user.is_empty() { vec!["AUTH", password] } else { vec!["AUTH", user, password] };
            // Without credentials, stay the default user and only check that the server replies.
            let login = if password.is_empty() { vec!["PING"] } else { login };
            match admin.try_call(&login).await? {
                Reply::Error(message) => Err(io::Error::new(io::ErrorKind::PermissionDenied, message)),
                _ => Ok(admin),
            }
        };
        match tokio::time::timeout(scale_timeout(Duration::from_secs(5)), connect).await {
            Ok(connected) => connected,
            Err(_) => Err(io::Error::new(io::ErrorKind::TimedOut, "no reply to AUTH")),
        }
    }

    pub(crate) fn simulated(slot: Slot) -> Self {
        Self { target: Target::Simulator(slot), peers: Vec::new() }
    }

    fn stream(&mut self) -> &mut BufReader<TcpStream> {
        match &mut self.target {
            Target::Server(stream) => stream,
            Target::Simulator(_) => needs_redis("reading messages"),
        }
    }

    pub(crate) fn add_peer(&mut self, peer: Self) {
        self.peers.push(peer);
    }

    pub(crate) const fn has_peers(&self) -> bool {
        !self.peers.is_empty()
    }

    /// Returns one connection for each server that this value is connected to.
    #[must_use]
    pub fn into_nodes(mut self) -> Vec<Self> {
        let peers = std::mem::take(&mut self.peers);
        std::iter::once(self).chain(peers).collect()
    }

    /// Sends a command and returns the reply, which may be an error reply.
    ///
    /// # Panics
    /// If the connection fails.
    pub async fn call<A: AsRef<[u8]>>(&mut self, args: &[A]) -> Reply {
        match self.try_call(args).await {
            Ok(reply) => reply,
            Err(error) => panic!("the admin connection failed: {error}"),
        }
    }

    /// Like [`call`](Self::call), but returns connection errors. An error reply is returned as `Ok`.
    ///
    /// # Errors
    /// If the connection fails.
    pub async fn try_call<A: AsRef<[u8]>>(&mut self, args: &[A]) -> io::Result<Reply> {
        let mut reply = self.call_node(args).await?;
        let is_command =
            |name: &&str| args.first().is_some_and(|arg| arg.as_ref().eq_ignore_ascii_case(name.as_bytes()));
        for peer in &mut self.peers {
            if SERVER_COMMANDS.iter().any(is_command) {
                reply = merge(reply, peer.call_node(args).await?);
            } else if reply.error().is_some_and(|error| error.starts_with("MOVED")) {
                reply = peer.call_node(args).await?;
            }
        }
        Ok(reply)
    }

    async fn call_node<A: AsRef<[u8]>>(&mut self, args: &[A]) -> io::Result<Reply> {
        if let Target::Simulator(slot) = &self.target {
            tokio::task::yield_now().await;
            return Ok(slot.call(args));
        }
        let mut request = format!("*{}\r\n", args.len()).into_bytes();
        for arg in args {
            let arg = arg.as_ref();
            request.extend_from_slice(format!("${}\r\n", arg.len()).as_bytes());
            request.extend_from_slice(arg);
            request.extend_from_slice(b"\r\n");
        }
        self.stream().get_mut().write_all(&request).await?;
        self.try_next().await
    }

    /// Reads the next message without sending a command: a pub/sub message, or the reply to a cancelled call.
    ///
    /// # Panics
    /// If the connection fails.
    pub async fn next(&mut self) -> Reply {
        match self.try_next().await {
            Ok(reply) => reply,
            Err(error) => panic!("the admin connection failed: {error}"),
        }
    }

    /// Like [`next`](Self::next), but returns connection errors.
    ///
    /// # Errors
    /// If the connection fails.
    pub async fn try_next(&mut self) -> io::Result<Reply> {
        let mut line = String::new();
        if self.stream().read_line(&mut line).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let line = line.trim_end();
        let (kind, rest) = line.split_at_checked(1).ok_or_else(|| invalid_reply(line))?;
        let size = || rest.parse::<i64>().map_err(|_| invalid_reply(line));
        match kind {
            "+" => Ok(Reply::Simple(rest.to_owned())),
            "-" => Ok(Reply::Error(rest.to_owned())),
            ":" => Ok(Reply::Int(size()?)),
            "$" | "*" | ">" | "%" => match (kind, usize::try_from(size()?)) {
                (_, Err(_)) => Ok(Reply::Nil),
                ("$", Ok(len)) => {
                    let mut bytes = vec![0; len + 2];
                    self.stream().read_exact(&mut bytes).await?;
                    bytes.truncate(len);
                    Ok(Reply::Bulk(bytes))
                }
                (_, Ok(len)) => {
                    let len = if kind == "%" { 2 * len } else { len };
                    let mut items = Vec::with_capacity(len);
                    for _ in 0..len {
                        items.push(Box::pin(self.try_next()).await?);
                    }
                    Ok(Reply::Array(items))
                }
            },
            _ => Err(invalid_reply(line)),
        }
    }
}

fn merge(first: Reply, second: Reply) -> Reply {
    match (first, second) {
        (Reply::Int(first), Reply::Int(second)) => Reply::Int(first + second),
        (Reply::Bulk(first), Reply::Bulk(second)) => Reply::Bulk([first, second].concat()),
        (Reply::Array(first), Reply::Array(second)) => Reply::Array([first, second].concat()),
        (_, reply @ Reply::Error(_)) | (reply, _) => reply,
    }
}

fn invalid_reply(line: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("unsupported reply: {line:?}"))
}
