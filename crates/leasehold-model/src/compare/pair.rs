//! A model and a real server that receive the same inputs.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use leasehold_testkit::{Admin, Clock, Reply, eventually, scale_timeout};

use super::{START, Step, frames, keys};
use crate::arguments::{integer, text, upper};
use crate::commands::bulk;
use crate::{Bytes, ClientId, Mode, Output, Server};

/// How long to wait for something that the real server is expected to do.
const TIMEOUT: Duration = Duration::from_secs(20);
/// The argument of a `PING` whose reply marks the end of a connection's frames.
const MARKER: &str = "leasehold-model:marker";

/// A model and a real server. Its methods panic at the first difference between the two.
pub struct Pair<'a> {
    /// The model.
    pub model: Server,
    /// A connection to the real server that the model does not have.
    pub admin: Admin,
    /// The time of both servers, in microseconds.
    pub now: i64,
    real: &'a leasehold_testkit::Server,
    clock: Option<&'a Clock>,
    links: BTreeMap<ClientId, Admin>,
    real_ids: BTreeMap<ClientId, i64>,
    /// The connections that have subscribed, and can therefore receive push messages.
    subscribers: BTreeSet<ClientId>,
    steps: usize,
    frames: usize,
}

impl<'a> Pair<'a> {
    /// Without a `clock`, the program must not depend on the time.
    pub async fn new(real: &'a leasehold_testkit::Server, clock: Option<&'a Clock>, mode: Mode) -> Self {
        let mut admin = real.admin().await;
        let info = admin.call(&["INFO", "server"]).await.text();
        // Scripts store the run ID in keys.
        let run_id = info.lines().find_map(|line| line.strip_prefix("run_id:")).unwrap_or_default();
        let mut model = Server::new(run_id, mode);
        model.wait_covers_reads = true;
        model.set_time(START);
        clock.inspect(|clock| clock.freeze(START));
        let (links, real_ids, subscribers) = Default::default();
        Self { model, admin, now: START, real, clock, links, real_ids, subscribers, steps: 0, frames: 0 }
    }

    /// Runs a step on both servers, and returns the frames that both have sent.
    pub async fn run(&mut self, step: &Step) -> Vec<Output> {
        let mut reply = None;
        match step {
            Step::SetTime(micros) => {
                self.now = *micros;
                self.model.set_time(*micros);
                if let Some(clock) = self.clock {
                    clock.freeze(*micros);
                    keys::scan(&mut self.admin).await;
                }
            }
            Step::Connect(client) => {
                let mut link = self.real.admin().await;
                self.real_ids.insert(*client, link.call(&["CLIENT", "ID"]).await.int());
                self.links.insert(*client, link);
                self.model.connect(*client);
            }
            Step::Request(client, command) => {
                self.model.request(*client, command.clone());
                reply = self.request(*client, command).await.map(|reply| (*client, reply));
            }
            Step::Disconnect(client) => {
                // Unlike closing the socket, this has taken effect when it returns.
                let id = self.real_id(*client);
                self.admin.call(&["CLIENT", "KILL", "ID", &id]).await;
                self.model.disconnect(*client);
            }
        }
        let context = format!("step {}: {}", self.steps, describe(step));
        self.steps += 1;
        // Redis expires keys in no particular order.
        self.compare(&context, reply, matches!(step, Step::SetTime(_))).await
    }

    /// Compares the frames that follow from a change that the caller has made to both servers.
    pub async fn settle(&mut self, change: &str) -> Vec<Output> {
        self.compare(change, None, true).await
    }

    /// Compares the keys and any remaining frames, and returns the number of frames compared so far.
    pub async fn finish(&mut self) -> usize {
        let context = format!("{} steps", self.steps);
        self.subscribers.extend(self.links.keys());
        self.settle(&context).await;
        keys::compare(&self.model, &mut self.admin, self.now, &context).await;
        self.frames
    }

    fn real_id(&self, client: ClientId) -> String {
        self.real_ids.get(&client).unwrap_or(&i64::MAX).to_string()
    }

    /// Sends a command to the real server, and returns its first frame unless it blocks or the connection is closed.
    async fn request(&mut self, client: ClientId, command: &[Bytes]) -> Option<Output> {
        let words: Vec<_> = command.iter().take(2).map(|word| upper(&word[..word.len().min(16)])).collect();
        let words: Vec<_> = words.iter().map(String::as_str).collect();
        let mut command = command.to_vec();
        for index in (2..command.len()).filter(|_| words[0] == "CLIENT") {
            if matches!(&*upper(&command[index - 1]), "ID" | "REDIRECT")
                && let Ok(id) = integer(&command[index])
            {
                command[index] = self.real_id(id).into();
            }
        }
        let id = self.real_id(client);
        let link = self.links.get_mut(&client)?;
        if matches!(words[..], ["SUBSCRIBE" | "SSUBSCRIBE", _]) {
            self.subscribers.insert(client);
        }
        let blocks = self.model.connection(client).is_some_and(|connection| connection.waiting.is_some());
        let blocked = eventually("the real server blocks the client", TIMEOUT, async || {
            self.admin.call(&["CLIENT", "LIST", "ID", &id]).await.text().contains(" flags=b")
        });
        let output = tokio::select! {
            output = receive(link.try_call(&command)) => output,
            () = blocked, if blocks => return None,
        };
        let Output::Frame(reply) = output else { return Some(output) };
        Some(Output::Frame(match (&words[..], reply) {
            (["CLIENT", "ID"], Reply::Int(real)) if real.to_string() == id => Reply::Int(client),
            (["INFO"], Reply::Bulk(_)) => bulk(self.model.info("DEFAULT")),
            (["INFO", _], Reply::Bulk(_)) => {
                bulk(command[1..].iter().map(|section| self.model.info(&upper(section))).collect::<String>())
            }
            (["CLUSTER", "SLOTS"], reply @ Reply::Array(_)) => frames::without_node_ids(&reply),
            (["SENTINEL", "MASTER"], reply @ Reply::Array(_)) => frames::modeled_fields(&reply),
            (_, reply) => reply,
        }))
    }

    async fn compare(
        &mut self,
        context: &str,
        reply: Option<(ClientId, Output)>,
        sorts: bool,
    ) -> Vec<Output> {
        let mut outputs: BTreeMap<_, (Vec<_>, Vec<_>)> =
            self.subscribers.iter().map(|client| (*client, Default::default())).collect();
        for (client, output) in self.model.take_output() {
            outputs.entry(client).or_default().0.push(output);
        }
        if let Some((client, output)) = reply {
            outputs.entry(client).or_default().1.push(output);
        }
        let mut all = Vec::new();
        for (client, (mut model, mut real)) in outputs {
            self.read(client, model.len(), &mut real).await;
            if sorts {
                for frames in [&mut model, &mut real] {
                    frames.sort_by_cached_key(|frame| (*frame == Output::Closed, format!("{frame:?}")));
                }
            }
            assert!(
                frames::agree(&model, &real),
                "client {client} receives different frames at {context}\nmodel: {model:?}\n real: {real:?}"
            );
            self.frames += real.iter().filter(|output| **output != Output::Closed).count();
            all.append(&mut real);
        }
        all
    }

    /// Reads all pending frames of a subscriber, or the `expected` number of frames of another client.
    async fn read(&mut self, client: ClientId, expected: usize, real: &mut Vec<Output>) {
        let Some(link) = self.links.get_mut(&client) else { return };
        // A `PING` would wait behind a `WAIT`, and would use up the effect of `ASKING` or `CLIENT CACHING`.
        let can_ping = |open: &crate::connections::Connection| {
            open.waiting.is_none() && !open.is_asking && !open.is_caching
        };
        if self.subscribers.contains(&client) && self.model.connection(client).is_some_and(can_ping) {
            let ends = [bulk(MARKER), Reply::Array(vec![bulk("pong"), bulk(MARKER)])].map(Output::Frame);
            let mut output = receive(link.try_call(&["PING", MARKER])).await;
            while !ends.contains(&output) {
                real.push(output);
                if real.last().is_some_and(|last| *last == Output::Closed || *last == nothing()) {
                    break;
                }
                output = receive(link.try_next()).await;
            }
        } else {
            while real.len() < expected && real.last() != Some(&nothing()) {
                real.push(receive(link.try_next()).await);
            }
        }
        if real.contains(&Output::Closed) {
            self.links.remove(&client);
            self.subscribers.remove(&client);
        }
    }
}

async fn receive(frame: impl Future<Output = io::Result<Reply>>) -> Output {
    let frame = tokio::time::timeout(scale_timeout(TIMEOUT), frame).await;
    frame.map_or_else(|_| nothing(), |frame| frame.map_or(Output::Closed, Output::Frame))
}

/// Stands for a frame that has not arrived.
fn nothing() -> Output {
    Output::Frame(Reply::Error("the real server has sent nothing".into()))
}

fn describe(step: &Step) -> String {
    let Step::Request(client, command) = step else { return format!("{step:?}") };
    let words: Vec<_> = command.iter().map(|word| text(&word[..word.len().min(500)])).collect();
    format!("client {client} sends {words:?}")
}
