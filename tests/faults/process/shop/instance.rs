//! One process of the `shop` program.

use std::net::SocketAddr;

use leasehold_testkit::Server;
use tokio::net::TcpStream;
use tokio::process::Command;

use super::database::Database;
use super::http;
use crate::process::controller::Process;

pub(super) struct Instance {
    pub(super) name: &'static str,
    pub(super) address: SocketAddr,
    pub(super) process: Process,
}

/// How many handlers were dropped while their write was in flight, by cause.
#[derive(Default)]
pub(super) struct Interruptions {
    pub(super) timeouts: u64,
    pub(super) disconnects: u64,
}

impl Instance {
    /// `service.rs` lists the modes.
    pub(super) async fn start(mode: &str, name: &'static str, redis: &Server, database: &Database) -> Self {
        let arguments = [mode, name, &redis.url(), redis.prefix(), &database.url()];
        let mut process = Process::spawn(Command::new(env!("CARGO_BIN_EXE_shop")).args(arguments));
        let address = process.expect_reply("listening").await.parse().unwrap();
        Self { name, address, process }
    }

    pub(super) async fn interruptions(&self) -> Interruptions {
        let connection = TcpStream::connect(self.address).await.unwrap();
        let reply = http::request(connection, "GET /interruptions", &[]).await.unwrap();
        let (timeouts, disconnects) = reply.body.split_once(' ').unwrap();
        Interruptions { timeouts: timeouts.parse().unwrap(), disconnects: disconnects.parse().unwrap() }
    }
}
