//! An HTTP client that sends one request per connection, so that dropping a request disconnects.

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

pub(super) struct Reply {
    pub(super) status: u16,
    pub(super) body: String,
}

/// Sends a request such as `GET /path`. Returns `None` if the server closes the connection without a reply.
pub(super) async fn request(mut connection: TcpStream, line: &str, headers: &[&str]) -> Option<Reply> {
    let first_line = format!("{line} HTTP/1.1");
    let lines = [&[&first_line, "Host: shop", "Connection: close"], headers, &["", ""]].concat();
    connection.write_all(lines.join("\r\n").as_bytes()).await.ok()?;

    let mut reply = String::new();
    connection.read_to_string(&mut reply).await.ok()?;
    let (head, body) = reply.split_once("\r\n\r\n")?;
    let status = head.split(' ').nth(1).unwrap().parse().unwrap();
    Some(Reply { status, body: body.to_owned() })
}
