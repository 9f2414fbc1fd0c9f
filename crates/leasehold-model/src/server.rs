//! A server process, and the commands that concern a connection.

use std::collections::BTreeMap;

use leasehold_testkit::Reply;

use crate::Bytes;
use crate::arguments::{Outcome, SYNTAX, check_arity, integer, text, upper};
use crate::commands::{self, Access, bulk, count, status};
use crate::connections::{Channels, ClientId, Connection, Connections, Output, Waiting};
use crate::keyspace::{Entry, Keyspace};
use crate::replication::{Change, Replication};
use crate::scripts::Scripts;
use crate::sentinel;
use crate::state::{Caller, Mode, State};
use crate::step::Step;

const ALLOWED_WHILE_LOADING: [&str; 10] = [
    "CLIENT",
    "INFO",
    "PUBLISH",
    "PUBSUB",
    "QUIT",
    "SPUBLISH",
    "SSUBSCRIBE",
    "SUBSCRIBE",
    "SUNSUBSCRIBE",
    "TIME",
];

/// One server process. A restart is a new `Server`.
#[derive(Debug)]
pub struct Server {
    state: State,
    scripts: Scripts,
    recording: Option<Vec<Step>>,
    /// The commands that get `NOPERM`.
    denied: &'static [&'static str],
    /// A command, and the error that it gets.
    failure: Option<(&'static str, &'static str)>,
    /// `WAIT` covers the writes before the client's last command of any kind, as up to Redis 7.0.
    pub(crate) wait_covers_reads: bool,
}

impl Server {
    /// Creates an empty primary. Call [`set_time`](Self::set_time) before the first request.
    ///
    /// # Panics
    ///
    /// If Lua cannot allocate its memory.
    #[must_use]
    pub fn new(run_id: &str, mode: Mode) -> Self {
        let state = State {
            run_id: run_id.to_owned(),
            mode,
            now: 0,
            started: 0,
            memory_info: String::new(),
            is_full: false,
            is_loading: false,
            loaded_keys: 0,
            keys: Keyspace::default(),
            connections: Connections::default(),
            replication: Replication { offset: 1, ..Replication::default() },
        };
        let scripts = Scripts::new().unwrap_or_else(|error| panic!("cannot start Lua: {error}"));
        Self { state, scripts, recording: None, denied: &[], failure: None, wait_covers_reads: false }
    }

    /// Starts to record the time, the connections and the requests, as a program for
    /// [`replay`](crate::compare::replay). The server must still be empty.
    pub fn start_recording(&mut self) {
        let connections = self.clients().map(Step::Connect);
        self.recording = Some(connections.chain([Step::SetTime(self.state.now)]).collect());
    }

    /// Ends the recording and returns it.
    pub fn take_recording(&mut self) -> Vec<Step> {
        self.recording.take().unwrap_or_default()
    }

    fn record(&mut self, step: impl FnOnce() -> Step) {
        if let Some(recording) = &mut self.recording {
            recording.push(step());
        }
    }

    /// Sets the clock, in microseconds since the Unix epoch. Keys expire and waits time out at once.
    pub fn set_time(&mut self, micros: i64) {
        self.record(|| Step::SetTime(micros));
        self.state.now = micros;
        self.state.keys.expire(micros / 1_000);
        self.state.commit(None);
        self.finish_waits();
    }

    /// Returns the next time at which [`set_time`](Self::set_time) has an effect.
    #[must_use]
    pub fn next_deadline(&self) -> Option<i64> {
        let waits =
            self.state.connections.open.values().filter_map(|connection| Some(connection.waiting?.until));
        waits
            .chain(self.state.keys.next_expiry())
            .min()
            .map(|millis| millis.saturating_add(1).saturating_mul(1_000))
    }

    /// Accepts a connection. `client` must be new to this server.
    pub fn connect(&mut self, client: ClientId) {
        self.record(|| Step::Connect(client));
        self.state.connections.open.insert(client, Connection::default());
    }

    /// Closes a connection.
    pub fn disconnect(&mut self, client: ClientId) {
        self.record(|| Step::Disconnect(client));
        self.state.connections.close(client);
    }

    /// Runs a command, or queues it behind the client's `WAIT`. A closed connection is ignored.
    pub fn request(&mut self, client: ClientId, command: Vec<Bytes>) {
        self.record(|| Step::Request(client, command.clone()));
        if let Some(connection) = self.state.connections.open.get_mut(&client) {
            connection.input.push_back(command);
            self.serve(client);
        }
    }

    /// Returns what the server has sent since the last call, in order.
    pub fn take_output(&mut self) -> Vec<(ClientId, Output)> {
        std::mem::take(&mut self.state.connections.output)
    }

    /// Returns the open connections.
    pub fn clients(&self) -> impl Iterator<Item = ClientId> {
        self.state.connections.open.keys().copied()
    }

    /// Returns all keys.
    #[must_use]
    pub fn entries(&self) -> &BTreeMap<Bytes, Entry> {
        self.state.keys.entries()
    }

    /// Stores or deletes a key as another client would, and returns its previous entry. A migration moves keys this
    /// way.
    pub fn put(&mut self, key: &[u8], entry: Option<Entry>) -> Option<Entry> {
        let previous = self.state.keys.put(key, entry);
        self.state.commit(None);
        previous
    }

    /// Sets whether the server has reached its memory limit.
    pub fn set_full(&mut self, is_full: bool) {
        self.state.is_full = is_full;
    }

    /// Makes the uptime count from now. It otherwise counts from the Unix epoch.
    pub fn reset_uptime(&mut self) {
        self.state.started = self.state.now;
    }

    /// Sets the fields of `INFO memory`, which otherwise has none, and is a part of `INFO`. The model itself evicts nothing.
    pub fn set_memory_info(&mut self, text: &str) {
        text.clone_into(&mut self.state.memory_info);
    }

    /// Sets whether the server is loading its data, and refuses most commands with `LOADING`.
    pub fn set_loading(&mut self, is_loading: bool) {
        self.state.is_loading = is_loading;
    }

    /// Sets the commands that clients may not run. Their names must be in upper case.
    pub fn set_denied(&mut self, commands: &'static [&'static str]) {
        self.denied = commands;
    }

    /// Makes a command, whose name must be in upper case, fail with an error of a proxy. `None` ends that.
    pub fn set_failure(&mut self, failure: Option<(&'static str, &'static str)>) {
        self.failure = failure;
    }

    /// Replaces the text of `INFO replication`, as a hosted service that hides its replicas does. `None` restores it.
    pub fn set_replication_info(&mut self, text: Option<&str>) {
        self.state.replication.fixed_info = text.map(str::to_owned);
    }

    /// Returns the kind of server, and its view of the deployment.
    #[must_use]
    pub fn mode(&self) -> &Mode {
        &self.state.mode
    }

    /// Changes the server's view of the deployment. A cluster node ends the subscriptions of the slots that it has
    /// lost.
    pub fn set_mode(&mut self, mode: Mode) {
        if let Mode::Cluster(view) = &mode {
            self.state.connections.end_shard_subscriptions(|channel| !view.has(channel));
        }
        self.state.mode = mode;
    }

    /// Publishes a message of the server itself, such as a Sentinel's event.
    pub fn publish(&mut self, channel: &str, message: &str) {
        self.state.connections.publish(Channels::Global, channel.as_bytes(), message.as_bytes());
    }

    /// Makes the server a replica or a primary. Either change disconnects its own replicas.
    pub fn set_replica(&mut self, is_replica: bool) {
        let State { replication, connections, .. } = &mut self.state;
        replication.is_replica = is_replica;
        replication.acknowledged = BTreeMap::new();
        replication.unsent = Vec::new();
        let blocked =
            connections.open.iter().filter(|(_, connection)| is_replica && connection.waiting.is_some());
        for client in blocked.map(|(client, _)| *client).collect::<Vec<_>>() {
            let error = "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)";
            connections.send(client, Reply::Error(error.into()));
            connections.close(client);
        }
    }

    /// Returns the changes for the replicas since the last call, in order.
    pub fn take_changes(&mut self) -> Vec<Change> {
        std::mem::take(&mut self.state.replication.unsent)
    }

    /// Returns a change that replaces all keys with this server's, for a new replica or a restart.
    #[must_use]
    pub fn snapshot(&self) -> Change {
        let entries = self.entries().iter().map(|(key, entry)| (key.clone(), Some(entry.clone()))).collect();
        Change { offset: self.state.replication.offset, is_snapshot: true, entries }
    }

    /// Applies a change from the primary.
    pub fn apply(&mut self, change: Change) {
        if change.is_snapshot {
            self.flush_keys();
            self.state.loaded_keys = change.entries.len();
        }
        for (key, entry) in change.entries {
            self.state.keys.put(&key, entry);
        }
        self.state.commit(None);
        self.state.replication.offset = change.offset;
    }

    /// Records the offset that a replica has reached, or with `None` that it has disconnected.
    pub fn acknowledge(&mut self, replica: &str, offset: Option<u64>) {
        let acknowledged = &mut self.state.replication.acknowledged;
        match offset {
            Some(offset) => acknowledged.insert(replica.to_owned(), offset),
            None => acknowledged.remove(replica),
        };
        self.finish_waits();
    }

    pub(crate) fn connection(&self, client: ClientId) -> Option<&Connection> {
        self.state.connections.open.get(&client)
    }

    pub(crate) fn info(&self, section: &str) -> String {
        self.state.info(section)
    }

    fn flush_keys(&mut self) {
        self.state.connections.invalidate_all();
        self.state.keys.delete_if(|_| true);
    }

    fn finish_waits(&mut self) {
        let mut finished = Vec::new();
        for (client, connection) in &mut self.state.connections.open {
            let Some(Waiting { replicas, until }) = connection.waiting else { continue };
            let reached = self.state.replication.replicas_at(connection.written_offset);
            if reached >= replicas || until < self.state.now / 1_000 {
                connection.waiting = None;
                finished.push((*client, reached));
            }
        }
        for (client, reached) in finished {
            self.state.connections.send(client, count(reached));
            self.serve(client);
        }
    }

    /// Runs the client's queued commands until one blocks.
    fn serve(&mut self, id: ClientId) {
        while let Some(connection) =
            self.state.connections.open.get_mut(&id).filter(|open| open.waiting.is_none())
            && let Some(command) = connection.input.pop_front()
        {
            let Some((name, arguments)) = command.split_first() else { continue };
            let is_asking = connection.is_asking;
            let is_caching = connection.is_caching;
            let name = upper(name);
            // `CLIENT CACHING` applies to the next command that is not a `CLIENT` command.
            connection.is_asking = false;
            connection.is_caching = is_caching && name == "CLIENT";
            let caller = Caller { id, is_asking, is_caching, has_written: false };
            let offset_before = self.state.replication.offset;
            let outcome = self.execute(caller, &name, arguments);
            if let Some(reply) = outcome.unwrap_or_else(|error| Some(Reply::Error(error))) {
                self.state.connections.send(id, reply);
            }
            self.state.commit(Some(id));
            let has_written = self.state.replication.offset != offset_before;
            if (has_written || self.wait_covers_reads)
                && let Some(connection) =
                    self.state.connections.open.get_mut(&id).filter(|open| open.waiting.is_none())
            {
                connection.written_offset = self.state.replication.offset;
            }
        }
    }

    /// Returns `None` if the command has sent its own replies, or blocks.
    fn execute(&mut self, caller: Caller, name: &str, arguments: &[Bytes]) -> Outcome<Option<Reply>> {
        if let Some((_, error)) = self.failure.filter(|(command, _)| *command == name) {
            return Err(error.into());
        }
        let state = &mut self.state;
        let Some(connection) = state.connections.open.get_mut(&caller.id) else { return Ok(None) };
        let unknown = || format!("ERR unknown command '{name}', with args beginning with: ");
        let reply = match (name, arguments) {
            _ if self.denied.contains(&name) => {
                let name = name.to_lowercase();
                return Err(format!("NOPERM this user has no permissions to run the '{name}' command"));
            }
            _ if state.is_loading && !ALLOWED_WHILE_LOADING.contains(&name) => {
                return Err("LOADING Redis is loading the dataset in memory".into());
            }
            ("PING", []) if connection.is_subscribed() => Reply::Array(vec![bulk("pong"), bulk("")]),
            ("PING", []) => status("PONG"),
            ("QUIT", []) => {
                state.connections.send(caller.id, status("OK"));
                state.connections.close(caller.id);
                return Ok(None);
            }
            ("SUBSCRIBE" | "SSUBSCRIBE" | "SUNSUBSCRIBE", [_, ..]) => {
                let set = if name == "SUBSCRIBE" { Channels::Global } else { Channels::Shard };
                state.route_channels(caller, if set == Channels::Shard { arguments } else { &[] })?;
                for channel in arguments {
                    state.connections.set_subscribed(caller.id, set, channel, name != "SUNSUBSCRIBE");
                }
                return Ok(None);
            }
            _ if connection.is_subscribed() => {
                state.route_command(caller, name, arguments)?;
                return Err(format!("ERR Can't execute '{}'", name.to_lowercase()));
            }
            ("CLIENT", [subcommand, rest @ ..]) => self.client_command(caller, &upper(subcommand), rest)?,
            _ if matches!(state.mode, Mode::Sentinel(_)) && !matches!(name, "INFO" | "SENTINEL") => {
                return Err(unknown());
            }
            ("SENTINEL", _) => match &state.mode {
                Mode::Sentinel(monitored) => sentinel::run(monitored.as_ref(), arguments)?,
                _ => return Err(unknown()),
            },
            ("ASKING" | "CLUSTER", _) => match &state.mode {
                Mode::Cluster(view) if name == "CLUSTER" => view.slots(),
                Mode::Cluster(_) => {
                    connection.is_asking = true;
                    status("OK")
                }
                _ => return Err("ERR This instance has cluster support disabled".into()),
            },
            ("WAIT", [_, _]) if state.replication.is_replica => {
                return Err("ERR WAIT cannot be used with replica instances.".into());
            }
            ("WAIT", [replicas, limit]) => {
                let replicas = usize::try_from(integer(replicas)?).unwrap_or(0);
                let limit = integer(limit)?;
                let reached = state.replication.replicas_at(connection.written_offset);
                if reached < replicas {
                    let until = if limit == 0 { i64::MAX } else { state.now / 1_000 + limit };
                    connection.waiting = Some(Waiting { replicas, until });
                    return Ok(None);
                }
                count(reached)
            }
            ("EVAL" | "EVALSHA", [script, key_count, rest @ ..]) => {
                let key_count = usize::try_from(integer(key_count)?)
                    .map_err(|_| "ERR Number of keys can't be negative")?;
                let (keys, arguments) = rest
                    .split_at_checked(key_count)
                    .ok_or("ERR Number of keys can't be greater than number of args")?;
                state.route(caller, keys)?;
                let digest = if name == "EVAL" {
                    self.scripts.load(script)?
                } else {
                    text(script).to_ascii_lowercase()
                };
                self.scripts.run(state, caller, &digest, keys, arguments)?
            }
            ("SCRIPT", [subcommand]) if upper(subcommand) == "FLUSH" => {
                self.scripts.flush();
                status("OK")
            }
            ("FLUSHALL", []) => {
                state.admit(caller, Access::Write)?;
                self.flush_keys();
                status("OK")
            }
            _ => {
                check_arity(name, arguments)?;
                state.route_command(caller, name, arguments)?;
                if let Some((access, keys)) = commands::describe(name, arguments) {
                    state.admit(caller, access)?;
                    state.track(caller, if access == Access::Read { keys } else { &[] });
                }
                state.run(caller, name, arguments).ok_or_else(unknown)??
            }
        };
        Ok(Some(reply))
    }

    fn client_command(&mut self, caller: Caller, subcommand: &str, arguments: &[Bytes]) -> Outcome {
        let connections = &mut self.state.connections;
        let words: Vec<_> = arguments.iter().map(|argument| upper(argument)).collect();
        match (subcommand, &words.iter().map(String::as_str).collect::<Vec<_>>()[..]) {
            ("ID", []) => return Ok(Reply::Int(caller.id)),
            ("SETNAME", [_]) => {}
            ("KILL", ["ID", id]) => {
                let id = integer(id.as_bytes())?;
                return Ok(count((id != caller.id && connections.close(id)).into()));
            }
            ("TRACKING", ["ON", "REDIRECT", target, "OPTIN", "NOLOOP"]) => {
                let target =
                    Some(integer(target.as_bytes())?).filter(|target| connections.open.contains_key(target));
                let target = target.ok_or("ERR The client ID you want redirect to does not exist")?;
                connections.open.entry(caller.id).or_default().redirect = Some(target);
            }
            ("CACHING", ["YES"]) => {
                let connection = connections.open.entry(caller.id).or_default();
                connection
                    .redirect
                    .ok_or("ERR CLIENT CACHING can be called only when the client is in tracking mode")?;
                connection.is_caching = true;
            }
            _ => return Err(SYNTAX.into()),
        }
        Ok(status("OK"))
    }
}
