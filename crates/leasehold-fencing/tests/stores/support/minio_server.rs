//! A `MinIO` server for one test.

use std::process::Child;
use std::time::{Duration, Instant};

use axum::http::Method;
use leasehold_testdb::tokens::unique_name;
use leasehold_testkit::{eventually, free_port};
use object_store::ObjectStoreExt as _;

use super::s3_client::{ACCESS_KEY, BUCKET, SECRET_KEY, send, standard};
use super::supervisor::{find_program, supervised};

/// Stops the server when it is dropped.
pub(crate) struct Minio {
    pub(crate) endpoint: String,
    _supervisor: Child,
}

impl Minio {
    /// Prints a notice and returns `None` if the server is not installed.
    pub(crate) async fn start() -> Option<Self> {
        let Some(program) = find_program("LEASEHOLD_TEST_MINIO", "minio") else {
            leasehold_testkit::skip_missing(
                "MinIO is missing; install it, and set LEASEHOLD_TEST_MINIO to its `minio`",
            );
            return None;
        };
        let directory = std::env::temp_dir().join(unique_name("leasehold-minio"));
        // Each directory in `data` is a bucket.
        std::fs::create_dir_all(directory.join("data").join(BUCKET)).unwrap();
        let address = format!("127.0.0.1:{}", free_port());
        let mut command = supervised(&program, &directory, &[]);
        command.env("MINIO_ROOT_USER", ACCESS_KEY).env("MINIO_ROOT_PASSWORD", SECRET_KEY);
        // The server would otherwise look for updates on the internet, and open a port for its console.
        command.env("MINIO_UPDATE", "off").env("MINIO_BROWSER", "off");
        command.args(["server", "--address", &address, "data"]);
        let server = Self { endpoint: format!("http://{address}"), _supervisor: command.spawn().unwrap() };

        let deadline = Instant::now() + Duration::from_secs(90);
        let health = format!("{}/minio/health/cluster", server.endpoint);
        eventually("MinIO is ready", Duration::from_secs(120), async || {
            let log = || std::fs::read_to_string(directory.join("log")).unwrap_or_default();
            assert!(Instant::now() < deadline, "MinIO did not start:\n{}", log());
            send(Method::GET, &health, "").await.is_ok_and(|reply| reply.status().is_success())
        })
        .await;
        standard(&server.endpoint).put(&"ready".into(), "".into()).await.unwrap();
        Some(server)
    }
}
