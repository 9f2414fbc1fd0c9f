//! A process that runs a program of the manual.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use leasehold_testkit::{eventually, free_port};
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use crate::{TIMEOUT, in_time};

/// Dropping it kills the process.
pub(crate) struct Instance {
    child: Child,
    /// The file that receives standard output and standard error.
    log: PathBuf,
    /// Where the program's web server listens, if it has one.
    address: String,
}

impl Instance {
    pub(crate) fn spawn(command: &mut Command, directory: &Path) -> Self {
        let port = free_port();
        let address = format!("127.0.0.1:{port}");
        let log = directory.join(format!("{port}.log"));
        let file = File::create(&log).unwrap();
        command.stdout(file.try_clone().unwrap()).stderr(file);
        command.env("HTTP_ADDRESS", &address).current_dir(directory).kill_on_drop(true);
        Self { child: command.spawn().unwrap(), log, address }
    }

    pub(crate) fn id(&self) -> u32 {
        self.child.id().unwrap()
    }

    pub(crate) fn terminate(&self) {
        self.signal(Signal::TERM);
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_raw(self.id().cast_signed()).unwrap(), signal).unwrap();
    }

    /// Waits for the exit. Returns the output, as an error unless the exit code is 0.
    pub(crate) async fn exited(mut self) -> Result<String, String> {
        let status = in_time("the program exits", self.child.wait()).await.unwrap();
        if status.success() { Ok(self.output()) } else { Err(format!("{status}: {}", self.output())) }
    }

    /// Waits until the output contains `text`.
    pub(crate) async fn logged(&self, text: &str) {
        eventually(&format!("the program logs {text:?}"), TIMEOUT, async || self.output().contains(text))
            .await;
    }

    pub(crate) fn output(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// Sends a request such as `GET /path`, once the server listens. Dropping the future disconnects.
    pub(crate) async fn status_of(&self, request: &str) -> u16 {
        self.send(request, "", "").await
    }

    /// Like [`Self::status_of`], with a body and with headers, each of which ends its line.
    pub(crate) async fn send(&self, request: &str, headers: &str, body: &str) -> u16 {
        self.exchange(request, headers, body).await.0
    }

    /// Like [`send`](Self::send), but also returns the body of the response.
    pub(crate) async fn exchange(&self, request: &str, headers: &str, body: &str) -> (u16, String) {
        let mut connection = self.connect().await;
        let request = format!("{request} HTTP/1.0\r\n{headers}Content-Length: {}\r\n\r\n{body}", body.len());
        connection.write_all(request.as_bytes()).await.unwrap();
        let mut reply = String::new();
        in_time("the web server replies", connection.read_to_string(&mut reply)).await.unwrap();
        let status = reply.split(' ').nth(1).expect("the server has sent no reply").parse().unwrap();
        (status, reply.split_once("\r\n\r\n").unwrap_or_default().1.to_owned())
    }

    /// Connects to the web server, once it listens.
    pub(crate) async fn connect(&self) -> TcpStream {
        eventually("the server listens", TIMEOUT, async || self.is_listening().await).await;
        TcpStream::connect(&self.address).await.unwrap()
    }

    pub(crate) async fn stopped_listening(&self) {
        eventually("the server stops listening", TIMEOUT, async || !self.is_listening().await).await;
    }

    async fn is_listening(&self) -> bool {
        TcpStream::connect(&self.address).await.is_ok()
    }
}

impl Drop for Instance {
    fn drop(&mut self) {
        // The harness shows this if the test fails.
        println!("output of the instance at {}:\n{}", self.address, self.output());
    }
}
