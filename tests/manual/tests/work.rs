//! Controls the placeholder for the user's work, which connects to the test whenever it starts.

use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use crate::{QUIET_TIME, in_time};

/// The error that [`Run::fail`] makes the work return.
pub(crate) const FAILURE: &str = "the work has failed";

pub(crate) struct Work(TcpListener);

impl Work {
    pub(crate) async fn listen() -> Self {
        Self(TcpListener::bind("127.0.0.1:0").await.unwrap())
    }

    pub(crate) fn address(&self) -> String {
        self.0.local_addr().unwrap().to_string()
    }

    /// Waits until any instance starts its work, and checks what it works on.
    pub(crate) async fn started(&self, subject: &str) -> Run {
        let (run, actual) = self.next().await;
        assert_eq!(actual, subject);
        run
    }

    /// Waits until any instance starts its work, and also returns what it works on.
    pub(crate) async fn next(&self) -> (Run, String) {
        let (connection, _) = in_time("the work starts", self.0.accept()).await.unwrap();
        let mut connection = BufReader::new(connection);
        let mut line = String::new();
        in_time("the work names its subject", connection.read_line(&mut line)).await.unwrap();
        let (process, subject) = line.trim_end().split_once(' ').unwrap();
        (Run { process: process.parse().unwrap(), connection }, subject.to_owned())
    }

    pub(crate) async fn assert_none_starts(&self) {
        assert!(timeout(QUIET_TIME, self.0.accept()).await.is_err(), "the work has started once too often");
    }
}

/// Work that has started, and awaits an instruction.
pub(crate) struct Run {
    pub(crate) process: u32,
    connection: BufReader<TcpStream>,
}

impl Run {
    pub(crate) async fn succeed(mut self) {
        self.instruct(b's').await;
    }

    pub(crate) async fn fail(mut self) {
        self.instruct(b'f').await;
    }

    async fn instruct(&mut self, instruction: u8) {
        self.connection.write_u8(instruction).await.unwrap();
        let echo = in_time("the work continues", self.connection.read_u8()).await;
        assert_eq!(echo.ok(), Some(instruction), "the program has dropped its work");
    }
}
