//! A minimal Redis client for tests. After `HELLO 3` it also reads push messages.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::reply::Reply;
use crate::wait::scale_timeout;

/// A connection for sending raw commands, usually as the admin user.
pub struct Admin {
    stream: BufReader<TcpStream>,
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
            let mut admin = Self { stream: BufReader::new(stream) };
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
        let mut request = format!("*{}\r\n", args.len()).into_bytes();
        for arg in args {
            let arg = arg.as_ref();
            request.extend_from_slice(format!("${}\r\n", arg.len()).as_bytes());
            request.extend_from_slice(arg);
            request.extend_from_slice(b"\r\n");
        }
        self.stream.get_mut().write_all(&request).await?;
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
        if self.stream.read_line(&mut line).await? == 0 {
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
                    self.stream.read_exact(&mut bytes).await?;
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

fn invalid_reply(line: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("unsupported reply: {line:?}"))
}
