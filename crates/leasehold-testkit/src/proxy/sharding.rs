//! A proxy that spreads keys over several servers the way Envoy does.

use std::io;

use tokio::io::AsyncWriteExt as _;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinHandle, JoinSet};

use super::frame::{Frames, strings};
use crate::port::listen;
use crate::runtime;
use crate::server::Server;
use crate::user::User;

/// Sends each script to the shard of its first key, without looking at its other keys. It answers `PING` itself and
/// refuses all other commands, including `INFO`, `CLIENT` and `SUBSCRIBE`. It stops when it is dropped.
pub struct ShardingProxy {
    url: String,
    task: JoinHandle<()>,
}

impl ShardingProxy {
    /// Starts a proxy in front of `shards`, which must have the same prefix and no TLS.
    ///
    /// # Panics
    /// If it cannot listen.
    #[must_use]
    pub fn to(shards: &[Server]) -> Self {
        let (listener, address, _) = listen();
        let shards: Vec<_> = shards
            .iter()
            .map(|shard| (shard.address().to_owned(), shard.users().restricted.clone()))
            .collect();
        let task = runtime::spawn(async move {
            let listener = TcpListener::from_std(listener);
            let listener = listener.unwrap_or_else(|error| panic!("the proxy cannot listen: {error}"));
            let mut connections = JoinSet::new();
            loop {
                if let Ok((client, _)) = listener.accept().await {
                    connections.spawn(serve(client, shards.clone()));
                }
            }
        });
        Self { url: format!("redis://{address}"), task }
    }

    /// The URL of the proxy. It needs no login.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }
}

impl Drop for ShardingProxy {
    fn drop(&mut self) {
        self.task.abort();
    }
}

struct Upstream {
    replies: Frames<OwnedReadHalf>,
    requests: OwnedWriteHalf,
}

impl Upstream {
    async fn connect(address: &str, user: &User) -> io::Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let (replies, requests) = stream.into_split();
        let mut upstream = Self { replies: Frames::new(replies), requests };
        upstream.call(format!("AUTH {} {}\r\n", user.name, user.password).as_bytes()).await?;
        Ok(upstream)
    }

    async fn call(&mut self, request: &[u8]) -> io::Result<Vec<u8>> {
        self.requests.write_all(request).await?;
        self.replies.next().await?.ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
    }
}

async fn serve(client: TcpStream, shards: Vec<(String, User)>) -> io::Result<()> {
    let mut upstreams = Vec::new();
    for (address, user) in &shards {
        upstreams.push(Upstream::connect(address, user).await?);
    }
    client.set_nodelay(true)?;
    let (requests, mut replies) = client.into_split();
    let mut requests = Frames::new(requests);
    while let Some(request) = requests.next().await? {
        let reply = match &strings(&request)[..] {
            [command, _script, _count, first_key, ..] if command.starts_with(b"EVAL") => {
                upstreams[shard_of(first_key, shards.len())].call(&request).await?
            }
            [command] if command == b"PING" => b"+PONG\r\n".to_vec(),
            _ => b"-ERR unknown command\r\n".to_vec(),
        };
        replies.write_all(&reply).await?;
    }
    Ok(())
}

/// Sums the bytes of the key's hash tag, so that names that differ by one in their last byte are on different shards.
fn shard_of(key: &[u8], shards: usize) -> usize {
    let key = String::from_utf8_lossy(key);
    let tag = key.split_once('{').and_then(|(_, rest)| rest.split_once('}')).map_or(&*key, |(tag, _)| tag);
    tag.bytes().map(usize::from).sum::<usize>() % shards
}
