//! One connection to the server: how it is configured, opened, identified and closed. Commands and push
//! messages never share a connection, because fred mixes up their replies.

use std::time::Duration;

use fred::bytes::Bytes;
use fred::bytes_utils::Str;
use fred::clients::Client;
use fred::error::{Error, ErrorKind};
use fred::interfaces::{ClientLike, EventInterface};
use fred::types::config::{Config, ConnectionConfig, Options, PerformanceConfig, TcpConfig};
use fred::types::{Builder, ClusterHash, ConnectHandle, CustomCommand, Resp3Frame, RespVersion, Value};
use futures_util::future::{OptionFuture, join4};

use crate::backend::api::{BackendError, BackendErrorKind};
use crate::backend::redis::codec::error::{fault, is_reply};
use crate::base::clock;
use crate::lease::RunId;

/// Push messages that can wait for the dispatcher. fred reads a whole TCP segment before it yields, so a burst
/// must fit. The buffer takes about 2 MB.
const PUSH_BUFFER: usize = 4096;

/// How long a closing connection may drain before it is cut.
pub(crate) const DRAIN: Duration = Duration::from_millis(500);

/// A connected client and the task that drives it. The task ends with this value: fred itself
/// leaves task and socket behind when its handles are dropped.
pub(crate) struct Connection {
    pub(crate) client: Client,
    /// Ends when fred gives up, and must not be polled after that.
    pub(crate) task: ConnectHandle,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Commands,
    Push,
}

/// What the handshake found out.
pub(crate) struct Greeting {
    pub(crate) identity: Option<Identity>,
    pub(crate) round_trip: Duration,
}

impl Connection {
    /// Makes one attempt to connect, log in and identify the server. It takes five round trips, plus those of
    /// TLS: TCP, fred's `AUTH` or `PING`, its `CLIENT ID` and `INFO`, and one pipeline of ours.
    pub(crate) async fn open(
        config: &Config,
        purpose: Purpose,
        name: &str,
        prefix: &str,
        within: Duration,
    ) -> Result<(Self, Greeting), BackendError> {
        let client = client(config, purpose, within)?;
        // Channels do not belong to a database.
        let database = config.database.filter(|database| *database != 0 && purpose == Purpose::Commands);
        let attempt = async {
            let connection = Self::connect(client).await?;
            let greeting = connection.greet(name, database).await?;
            Ok((connection, greeting))
        };
        let outcome = tokio::time::timeout(within, attempt).await;
        match outcome.unwrap_or_else(|_| Err(Error::new(ErrorKind::Timeout, "connect"))) {
            Ok((connection, (info, id, round_trip))) => match unfit(&info) {
                Some(text) => Err(BackendError::new(BackendErrorKind::Unfit, text, false)),
                None => Ok((connection, Greeting { identity: Identity::new(&info, id), round_trip })),
            },
            Err(error) => {
                let mut fault = BackendError { may_have_run: false, ..fault(&error, prefix) };
                if fault.kind == BackendErrorKind::Unavailable && *error.kind() == ErrorKind::IO {
                    fault.text = format!("cannot connect: {}", error.details());
                }
                Err(fault)
            }
        }
    }

    /// fred's own `init` leaves its task running if it is cancelled.
    async fn connect(client: Client) -> Result<Self, Error> {
        let mut connected = client.reconnect_rx();
        let mut connection = Self { task: client.connect(), client };
        let error = tokio::select! {
            Ok(_) = connected.recv() => return Ok(connection),
            ended = &mut connection.task => ended.ok().and_then(Result::err),
        };
        Err(error.unwrap_or_else(|| Error::new(ErrorKind::Canceled, "the connection's task ended")))
    }

    /// Selects the database, names the connection and reads `INFO server` and the client ID, in one round trip.
    /// Only the database is required: an ACL or a proxy may refuse the other commands.
    async fn greet(
        &self,
        name: &str,
        database: Option<u8>,
    ) -> Result<(String, Option<i64>, Duration), Error> {
        let request = async |command, arguments: &[&str]| {
            let arguments = arguments.iter().map(|text| Bytes::copy_from_slice(text.as_bytes())).collect();
            send_raw(&self.client, command, arguments, None).await
        };
        let select = database.map(async |database| request("SELECT", &[&database.to_string()]).await);
        let sent = clock::now();
        let (selected, _named, info, id) = join4(
            OptionFuture::from(select),
            request("CLIENT", &["SETNAME", name]),
            request("INFO", &["server"]),
            request("CLIENT", &["ID"]),
        )
        .await;
        selected.transpose()?;
        let info = unless_refused(info)?.and_then(Value::into_string).unwrap_or_default();
        let id = unless_refused(id)?.and_then(|id| id.as_i64());
        Ok((info, id, clock::now().since(sent)))
    }

    /// Lets what is on its way finish, for a while.
    pub(crate) async fn close(self, within: Duration) {
        if self.task.is_finished() {
            return;
        }
        let quit = tokio::time::timeout(within, self.client.quit()).await;
        if !matches!(quit, Ok(Ok(()))) {
            tracing::debug!("the connection did not drain in time and is cut");
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Maps a permanent refusal of an optional command to `None`.
fn unless_refused(reply: Result<Value, Error>) -> Result<Option<Value>, Error> {
    match &reply {
        Err(error) if is_reply(&reply) && fault(error, "").kind != BackendErrorKind::Refusing => Ok(None),
        _ => reply.map(Some),
    }
}

/// A client that is not connected yet. It has no reconnect policy, so its task ends with its connection, and no
/// default timeout, so every caller sets its own.
fn client(config: &Config, purpose: Purpose, connect_timeout: Duration) -> Result<Client, BackendError> {
    let config = Config {
        // Not RESP3, in which fred loses the invalidation message of a flush.
        version: RespVersion::RESP2,
        fail_fast: true,
        // fred would spend a round trip on it.
        database: None,
        ..config.clone()
    };
    Builder::from_config(config)
        .set_performance_config(PerformanceConfig {
            broadcast_channel_capacity: if purpose == Purpose::Push { PUSH_BUFFER } else { 4 },
            ..PerformanceConfig::default()
        })
        .set_connection_config(ConnectionConfig {
            connection_timeout: connect_timeout,
            internal_command_timeout: connect_timeout,
            // A script whose reply is lost must not run again behind our back.
            max_command_attempts: 1,
            reconnect_on_auth_error: true,
            // Unbounded: a full queue also refuses fred's own request to reconnect, and ends it.
            max_command_buffer_len: 0,
            disable_cluster_health_check: true,
            tcp: TcpConfig {
                nodelay: Some(true),
                keepalive: Some(socket2::TcpKeepalive::new().with_time(Duration::from_secs(15))),
                ..TcpConfig::default()
            },
            ..ConnectionConfig::default()
        })
        .build()
        .map_err(|error| fault(&error, ""))
}

/// Why the server cannot be used, judging by its `INFO server`.
fn unfit(facts: &str) -> Option<String> {
    let kind = match mode(facts) {
        Some("cluster") => Some("a cluster's node"),
        Some("sentinel") => Some("a Sentinel"),
        _ => None,
    };
    if let Some(kind) = kind {
        return Some(format!(
            "the server is {kind}, which is not supported yet: name one server that takes writes"
        ));
    }
    // Short holds would work there, and no renewal. Valkey tells the version of Redis that it stands for.
    let version = fact(facts, "redis_version:")?;
    let major: u32 = version.split('.').next()?.parse().ok()?;
    (major < 7).then(|| format!("the server is Redis {version}, and 7.0 is the oldest that renews locks"))
}

/// `standalone`, `cluster` or `sentinel`. Valkey has its own name for the field.
fn mode(info: &str) -> Option<&str> {
    fact(info, "redis_mode:").or_else(|| fact(info, "server_mode:"))
}

/// One field of `INFO`.
fn fact<'a>(facts: &'a str, name: &str) -> Option<&'a str> {
    facts.lines().find_map(|line| Some(line.strip_prefix(name)?.trim()))
}

/// One connection of one server process, as that process numbers them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Identity {
    pub(crate) process: String,
    pub(crate) number: i64,
    /// The server reports standalone mode.
    pub(crate) standalone: bool,
}

impl Identity {
    fn new(info: &str, client_id: Option<i64>) -> Option<Self> {
        let process = fact(info, "run_id:").filter(|id| !id.is_empty())?.to_owned();
        Some(Self { process, number: client_id?, standalone: mode(info) == Some("standalone") })
    }

    /// By the server's run id: 160 random bits, of which 64 are enough.
    pub(crate) fn process(&self) -> Option<RunId> {
        let id = u64::from_str_radix(self.process.get(..16)?, 16).ok()?;
        (id != 0).then_some(RunId(id))
    }
}

/// Ends `old` on the server, if that is still the same process (another one would have given the number
/// to somebody else): what the network still carries of it then never runs. False if that is denied.
pub(crate) async fn kill(client: &Client, old: &Identity, now: &Identity, within: Duration) -> bool {
    if old.process != now.process || old.number == now.number {
        return true;
    }
    let words = vec!["KILL".into(), "ID".into(), old.number.to_string().into()];
    match send(client, "CLIENT", words, within).await {
        Err(error) if error.details().starts_with("NOPERM") => false,
        ended => {
            tracing::debug!(number = old.number, ?ended, "the old connection is ended on the server");
            true
        }
    }
}

/// One command, sent once, through `custom`: fred drops the options of its own script calls.
pub(crate) async fn send(
    client: &Client,
    command: &'static str,
    words: Vec<Value>,
    within: Duration,
) -> Result<Value, Error> {
    // fred's future is 5 KB. In a box of its own it is copied once, and only where something is sent by itself.
    Box::pin(client.with_options(&once(within)).custom(custom(command), words)).await
}

/// Like [`send`], with arguments that need no conversion. Without `within` it waits for as long as it takes.
///
/// The timeout is fred's own, because fred then also discards the command if it has not been written yet.
pub(crate) async fn send_raw(
    client: &Client,
    command: &'static str,
    arguments: Vec<Bytes>,
    within: Option<Duration>,
) -> Result<Value, Error> {
    let client = client.with_options(&within.map(once).unwrap_or_default());
    // The box first, so that the future is made in it: `Box::pin` would copy its 5 KB, nearly all of them unused.
    Box::into_pin(Box::write(Box::new_uninit(), client.custom_raw(custom(command), arguments)))
        .await
        .and_then(value)
}

/// Converts a reply as fred's other calls do.
#[inline]
fn value(reply: Resp3Frame) -> Result<Value, Error> {
    match reply {
        Resp3Frame::BlobString { data, .. } => {
            Ok(Str::from_inner(data).map_or_else(|odd| Value::Bytes(odd.into_inner()), Value::String))
        }
        reply => reply.try_into(),
    }
}

/// Several, with nothing of anybody else's in between. The first error, or all answers.
pub(crate) async fn send_all<const N: usize>(
    client: &Client,
    commands: [(&'static str, Vec<Value>); N],
    within: Duration,
) -> Result<Vec<Value>, Error> {
    let row = client.pipeline().with_options(&once(within));
    for (command, words) in commands {
        let _queued: Value = row.custom(custom(command), words).await?;
    }
    row.try_all().await.into_iter().collect()
}

fn once(within: Duration) -> Options {
    Options {
        max_attempts: Some(1),
        // Zero would mean no limit at all.
        timeout: Some(within.max(Duration::from_millis(1))),
        ..Options::default()
    }
}

fn custom(command: &'static str) -> CustomCommand {
    CustomCommand::new_static(command, ClusterHash::FirstKey, false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_that_says_nothing_sensible_is_nobody() {
        let process = |id: &str| Identity { process: id.into(), number: 1, standalone: true }.process();
        assert_eq!(process("00000000000000ff0123456789abcdef01234567"), Some(RunId(255)));
        for nobody in ["", "12", "not a number at all", "0000000000000000000"] {
            assert_eq!(process(nobody), None, "{nobody:?}");
        }
    }

    #[test]
    fn an_old_server_is_refused_and_a_silent_one_believed() {
        let unfit = |version: &str| unfit(&format!("redis_version:{version}\r\nredis_mode:standalone\r\n"));
        assert!(unfit("6.2.14").unwrap().contains("6.2.14"));
        for fit in ["7.0.15", "8.2.1", "", "unstable"] {
            assert_eq!(unfit(fit), None, "{fit:?}");
        }
        assert_eq!(super::unfit(""), None);
        for kind in ["redis_mode:cluster", "server_mode:cluster", "server_mode:sentinel"] {
            assert!(super::unfit(kind).is_some(), "{kind}");
        }
    }

    #[test]
    fn a_server_is_identified_by_its_run_id_and_a_client_id() {
        let info = "redis_mode:standalone\r\nrun_id:abc\r\n";
        assert!(Identity::new(info, Some(1)).unwrap().standalone);
        assert!(!Identity::new("run_id:abc\r\n", Some(1)).unwrap().standalone);
        assert_eq!(Identity::new(info, None), None);
        assert_eq!(Identity::new("redis_mode:standalone\r\nrun_id:\r\n", Some(1)), None);
    }

    /// fred's defaults differ, and the guarantees depend on these settings.
    #[test]
    fn fred_neither_resends_nor_reconnects() {
        let config = crate::backend::Endpoint::from_url("redis://u:a%20b@h").unwrap().config().unwrap();
        let client = client(&config, Purpose::Push, Duration::from_secs(1)).unwrap();
        assert!(!client.has_reconnect_policy());
        assert_eq!(client.client_config().password.as_deref(), Some("a b"));
        let (connection, calls) = (client.connection_config(), client.perf_config());
        assert_eq!(connection.max_command_attempts, 1);
        assert!(connection.reconnect_on_auth_error && connection.disable_cluster_health_check);
        assert!(connection.tcp.nodelay == Some(true) && connection.tcp.keepalive.is_some());
        assert_eq!(calls.broadcast_channel_capacity, PUSH_BUFFER, "a burst must fit");
    }
}
