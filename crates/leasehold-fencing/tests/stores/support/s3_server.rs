//! A `SeaweedFS` server that starts on first use and stops when the test process exits.

use std::net::TcpListener;
use std::path::PathBuf;
use std::process::Child;
use std::time::{Duration, Instant};

use axum::http::Method;
use leasehold_testdb::tokens::unique_name;
use leasehold_testkit::eventually;
use tokio::sync::OnceCell;

use super::s3_client::{BUCKET, send};
use super::supervisor::{find_program, supervised};

struct Server {
    endpoint: String,
    /// Keeps the supervisor's standard input open.
    _supervisor: Child,
}

/// Returns the URL of the shared server, or prints a notice and returns `None` if it is not installed.
pub(crate) async fn endpoint() -> Option<&'static str> {
    static SERVER: OnceCell<Server> = OnceCell::const_new();
    let Some(program) = find_program("LEASEHOLD_TEST_WEED", "weed") else {
        leasehold_testkit::skip_missing(
            "the S3 server is missing; install SeaweedFS, and set LEASEHOLD_TEST_WEED to its `weed`",
        );
        return None;
    };
    Some(&SERVER.get_or_init(|| start(program)).await.endpoint)
}

async fn start(program: PathBuf) -> Server {
    let directory = std::env::temp_dir().join(unique_name("leasehold-s3"));
    std::fs::create_dir_all(&directory).unwrap();
    let identities = r#"{"identities": [{"name": "anonymous", "actions": ["Admin"]}]}"#;
    std::fs::write(directory.join("s3.json"), identities).unwrap();

    // These ports are below the ephemeral range, so other tests cannot take them while the server starts.
    let first = 10_000 + u16::try_from(std::process::id() % 1000).unwrap() * 8;
    let mut ports = (first..32_768).filter(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok());
    let mut port_options = Vec::new();
    let mut sockets = Vec::new();
    let mut endpoint = String::new();
    for service in ["master", "volume", "filer", "s3"] {
        let http = ports.next().unwrap();
        let grpc = ports.next().unwrap();
        port_options.extend([format!("-{service}.port={http}"), format!("-{service}.port.grpc={grpc}")]);
        sockets.push(format!("/tmp/seaweedfs-{service}-grpc-{grpc}.sock"));
        endpoint = format!("http://127.0.0.1:{http}");
    }

    // The server always creates its gRPC sockets in `/tmp`.
    let mut command = supervised(&program, &directory, &sockets);
    // One volume is enough.
    command.env("WEED_MASTER_VOLUME_GROWTH_COPY_1", "1");
    command.args(["server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false"]);
    command.args(["-master.peers=none", "-master.volumeSizeLimitMB=64", "-volume.minFreeSpace=0"]);
    command.args(["-s3", "-s3.config=s3.json", "-s3.iam=false", "-s3.port.iceberg=0"]);
    command.args(["-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"]).args(port_options);
    let server = Server { endpoint, _supervisor: command.spawn().unwrap() };

    // The server is ready only after the second object. Version 4.18 accepts the first at once, but delays later
    // puts until 15 seconds after its start, and fails some with 500 if they overlap during that time.
    let deadline = Instant::now() + Duration::from_secs(90);
    let object = |name| (format!("{BUCKET}/{name}"), "ready");
    for (path, body) in [(BUCKET.to_owned(), ""), object("first"), object("second")] {
        let url = format!("{}/{path}", server.endpoint);
        eventually("SeaweedFS accepts a put", Duration::from_secs(120), async || {
            let log = || std::fs::read_to_string(directory.join("log")).unwrap_or_default();
            assert!(Instant::now() < deadline, "SeaweedFS did not start:\n{}", log());
            send(Method::PUT, &url, body).await.is_ok_and(|reply| reply.status().is_success())
        })
        .await;
    }
    server
}
