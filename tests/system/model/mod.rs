//! Compares `leasehold-model` with real servers. `LEASEHOLD_TEST_SEED=n` generates different programs.

mod cluster;
mod data;
mod generate;
mod loading;
mod push;
mod replay;
mod replica;
mod sentinel;

use leasehold_model::compare::{Pair, Step};
use leasehold_model::{Bytes, ClientId, Output, Reply};

fn words(line: &str) -> Vec<Bytes> {
    line.split(' ').map(Bytes::from).collect()
}

fn eval(script: &str, keys: &[&str]) -> Vec<Bytes> {
    ["EVAL", script, &keys.len().to_string()].iter().chain(keys).map(|word| Bytes::from(*word)).collect()
}

/// Short forms of [`Pair::run`].
trait Steps {
    async fn send(&mut self, client: ClientId, command: Vec<Bytes>) -> Vec<Output>;
    async fn call(&mut self, client: ClientId, line: &str) -> Vec<Output>;
    async fn connect(&mut self, clients: impl IntoIterator<Item = ClientId>);
    async fn advance(&mut self, micros: i64) -> Vec<Output>;
}

impl Steps for Pair<'_> {
    async fn send(&mut self, client: ClientId, command: Vec<Bytes>) -> Vec<Output> {
        self.run(&Step::Request(client, command)).await
    }

    async fn call(&mut self, client: ClientId, line: &str) -> Vec<Output> {
        self.send(client, words(line)).await
    }

    async fn connect(&mut self, clients: impl IntoIterator<Item = ClientId>) {
        for client in clients {
            self.run(&Step::Connect(client)).await;
        }
    }

    async fn advance(&mut self, micros: i64) -> Vec<Output> {
        self.run(&Step::SetTime(self.now + micros)).await
    }
}

/// The frames of a test, for checking that its program has reached the cases that it is about.
#[derive(Default)]
struct Seen(Vec<Output>);

impl Seen {
    fn add(&mut self, outputs: Vec<Output>) {
        self.0.extend(outputs);
    }

    #[track_caller]
    fn assert_includes(&self, texts: &[&str]) {
        let all = format!("{:?}", self.0);
        for text in texts {
            assert!(all.contains(text), "no frame contains {text:?}");
        }
    }
}

fn int(number: i64) -> [Output; 1] {
    [Output::Frame(Reply::Int(number))]
}
