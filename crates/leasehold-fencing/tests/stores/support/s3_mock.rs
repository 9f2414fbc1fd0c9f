//! A minimal S3 server that can reset the connection of any put.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io;
use std::sync::{Arc, Mutex};

use object_store::ObjectStore;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};

use super::s3_client::{BUCKET, standard_builder};

/// What the server checks of a put's `If-Match`.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) enum IfMatch {
    #[default]
    Enforced,
    Ignored,
    /// Accepts any `ETag` if the object exists.
    OnlyExistence,
    /// Accepts any `ETag` if the object does not exist, as `MinIO` does.
    EnforcedIfPresent,
}

/// What happens to a request.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Fault {
    ResetBeforeApplying,
    ResetAfterApplying,
    /// Replies with 403.
    Denied,
}

pub(crate) struct Request {
    pub(crate) method: String,
    pub(crate) key: String,
    pub(crate) body: Vec<u8>,
    if_match: Option<String>,
    if_none_match: bool,
}

/// The stored objects, and the server's rules.
#[derive(Default)]
pub(crate) struct Bucket {
    pub(crate) objects: BTreeMap<String, Vec<u8>>,
    pub(crate) if_match: IfMatch,
    /// The method, key and condition of each request.
    pub(crate) log: Vec<String>,
}

impl Bucket {
    /// Returns whether the conditions of a put hold.
    pub(crate) fn accepts(&self, put: &Request) -> bool {
        let current = self.objects.get(&put.key).map(|body| e_tag(body));
        match (&put.if_match, self.if_match) {
            (None, _) => !put.if_none_match || current.is_none(),
            (Some(_), IfMatch::Enforced) => current == put.if_match,
            (Some(_), IfMatch::Ignored) => true,
            (Some(_), IfMatch::OnlyExistence) => current.is_some(),
            (Some(_), IfMatch::EnforcedIfPresent) => current.is_none() || current == put.if_match,
        }
    }

    /// Returns the response.
    fn apply(&mut self, request: Request) -> Vec<u8> {
        match (request.method.as_str(), self.objects.get(&request.key)) {
            ("PUT", _) if self.accepts(&request) => {
                let response = head(200, &request.body, 0);
                self.objects.insert(request.key, request.body);
                response
            }
            ("PUT", _) => head(412, b"", 0),
            ("DELETE", _) => {
                self.objects.remove(&request.key);
                head(200, b"", 0)
            }
            (_, None) => head(404, b"", 0),
            ("HEAD", Some(body)) => head(200, body, body.len()),
            (_, Some(body)) => [&head(200, body, body.len())[..], body].concat(),
        }
    }
}

/// Starts a server, and returns `object_store`'s own client for it. `choose_fault` is called before each put.
pub(crate) async fn start(
    bucket: &Arc<Mutex<Bucket>>,
    choose_fault: impl Fn(&mut Bucket, &Request) -> Option<Fault> + Send + Sync + 'static,
) -> Arc<dyn ObjectStore> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let bucket = Arc::clone(bucket);
    let choose_fault = Arc::new(choose_fault);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve(stream, Arc::clone(&bucket), Arc::clone(&choose_fault)));
        }
    });
    Arc::new(standard_builder(&endpoint).with_disable_bulk_delete(true).build().unwrap())
}

async fn serve(
    stream: TcpStream,
    bucket: Arc<Mutex<Bucket>>,
    choose_fault: Arc<impl Fn(&mut Bucket, &Request) -> Option<Fault>>,
) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    while let Some(request) = read_request(&mut stream).await? {
        let response = {
            let mut bucket = bucket.lock().unwrap();
            bucket.log.push(describe(&request));
            let fault = if request.method == "PUT" { choose_fault(&mut bucket, &request) } else { None };
            match fault {
                None => Some(bucket.apply(request)),
                Some(Fault::Denied) => Some(head(403, b"", 0)),
                Some(Fault::ResetBeforeApplying) => None,
                Some(Fault::ResetAfterApplying) => {
                    bucket.apply(request);
                    None
                }
            }
        };
        let Some(response) = response else { return stream.get_ref().set_zero_linger() };
        stream.write_all(&response).await?;
    }
    Ok(())
}

/// Returns `None` if the client has closed the connection.
async fn read_request(stream: &mut BufReader<TcpStream>) -> io::Result<Option<Request>> {
    let mut lines = (&mut *stream).lines();
    let Some(first) = lines.next_line().await? else { return Ok(None) };
    let mut headers = BTreeMap::new();
    while let Some((name, value)) = lines.next_line().await?.unwrap_or_default().split_once(": ") {
        headers.insert(name.to_lowercase(), value.to_owned());
    }
    let mut body = vec![0; headers.get("content-length").map_or(0, |length| length.parse().unwrap())];
    stream.read_exact(&mut body).await?;
    let mut words = first.split(' ');
    Ok(Some(Request {
        method: words.next().unwrap().to_owned(),
        key: words.next().unwrap().strip_prefix(&format!("/{BUCKET}/")).unwrap().to_owned(),
        body,
        if_match: headers.remove("if-match"),
        if_none_match: headers.contains_key("if-none-match"),
    }))
}

fn describe(request: &Request) -> String {
    let condition = match request.if_match {
        Some(_) => " If-Match",
        None if request.if_none_match => " If-None-Match",
        None => "",
    };
    format!("{} {}{condition}", request.method, request.key)
}

/// Returns the head of a response about an object with this body.
fn head(status: u16, object: &[u8], content_length: usize) -> Vec<u8> {
    let headers = format!("ETag: {}\r\nContent-Length: {content_length}", e_tag(object));
    format!("HTTP/1.1 {status} \r\n{headers}\r\nLast-Modified: Thu, 01 Jan 2026 00:00:00 GMT\r\n\r\n").into()
}

/// Returns a digest of the body, as S3 does.
pub(crate) fn e_tag(body: &[u8]) -> String {
    let mut hasher = DefaultHasher::new();
    body.hash(&mut hasher);
    format!("\"{:x}\"", hasher.finish())
}
