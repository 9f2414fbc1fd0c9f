//! The server, the directory and the environment that the programs of one test share.

use std::fs;
use std::path::{Path, PathBuf};

use leasehold::{Client, Guard};
use leasehold_testdb::tokens::unique_name;
use leasehold_testkit::{ACL_RULE, Builder, Server, eventually};
use tokio::process::Command;

use crate::instance::Instance;
use crate::work::Work;
use crate::{Program, TIMEOUT};

/// The programs set no prefix, so their user may access all keys.
pub(crate) fn server_without_prefix() -> Builder {
    Server::builder().dedicated().prefix("").acl(&ACL_RULE.replace(" ~{<prefix>*", ""))
}

pub(crate) struct Setup {
    pub(crate) server: Server,
    /// The test's own client.
    pub(crate) client: Client,
    pub(crate) work: Work,
    pub(crate) directory: PathBuf,
    variables: Vec<(&'static str, String)>,
}

impl Setup {
    pub(crate) async fn new() -> Self {
        let server = server_without_prefix().start().await;
        let client = Client::builder(&server.url()).command_timeout(TIMEOUT / 6).connect().await.unwrap();
        let work = Work::listen().await;
        let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join(unique_name("manual"));
        fs::create_dir_all(&directory).unwrap();
        let variables = vec![("REDIS_URL", server.url()), ("WORK_ADDRESS", work.address())];
        Self { server, client, work, directory, variables }
    }

    /// Sets an environment variable for the programs that start afterwards.
    pub(crate) fn set(&mut self, name: &'static str, value: impl Into<String>) {
        self.variables.push((name, value.into()));
    }

    /// Makes the programs trust the server's certificate, if it has one.
    pub(crate) fn trust(&mut self, server: &Server) {
        fs::write(self.directory.join("ca.pem"), server.ca_certificate().unwrap_or_default()).unwrap();
        self.set("SSL_CERT_FILE", "ca.pem");
    }

    pub(crate) fn start(&self, program: Program) -> Instance {
        let mut command = Command::new(env!("CARGO_BIN_EXE_manual-programs"));
        // The tests may themselves run in a pod.
        command.env_remove("POD_IP");
        command.arg(format!("{program:?}")).envs(self.variables.clone());
        Instance::spawn(&mut command, &self.directory)
    }

    /// Runs a program to its end. See [`Instance::exited`].
    pub(crate) async fn run(&self, program: Program) -> Result<String, String> {
        for _ in 0..2 {
            match self.start(program).exited().await {
                // The programs keep their default timeouts, which a busy machine can exceed.
                Err(output) if output.contains("did not reply") => {}
                result => return result,
            }
        }
        self.start(program).exited().await
    }

    pub(crate) async fn hold(&self, name: &str) -> Guard {
        self.client.lock(name).unwrap().acquire().await.unwrap()
    }

    pub(crate) async fn is_free(&self, name: &str) -> bool {
        self.client.inspect(name).await.unwrap().is_free()
    }

    pub(crate) async fn wait_for_waiters(&self, name: &str, count: usize) {
        let are_queued = async || self.client.inspect(name).await.unwrap().waiters().len() == count;
        eventually(&format!("{name} has {count} waiters"), TIMEOUT, are_queued).await;
    }
}

impl Drop for Setup {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.directory);
    }
}
