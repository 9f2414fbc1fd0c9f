//! One connection to the server: how it is set up, opened, named and closed. There are two of them,
//! for commands and for pushes, and never both on one: fred mixes up their replies.

use std::time::Duration;

use fred::bytes::Bytes;
use fred::bytes_utils::Str;
use fred::clients::Client;
use fred::error::{Error, ErrorKind};
use fred::interfaces::{ClientLike, EventInterface};
use fred::types::config::{
    Config, ConnectionConfig, Options, PerformanceConfig, ReconnectPolicy, Server, TcpConfig,
};
use fred::types::{Builder, ClusterHash, ConnectHandle, CustomCommand, Resp3Frame, RespVersion, Value};
use tokio::sync::broadcast::Receiver;

use super::endpoint::Endpoint;
use super::fault::fault;
use super::tuning::{Tuning, millis};
use crate::lease::Process;
use crate::server::{Fault, Why};

/// How long a closing connection may drain before it is cut.
pub(super) const DRAIN: Duration = Duration::from_millis(500);

/// A connected client and the task that drives it. The task ends with this value: fred itself
/// leaves task and socket behind when its handles are dropped.
pub(super) struct Connection {
    pub(super) client: Client,
    /// Ends when fred gives up, and must not be polled after that.
    pub(super) task: ConnectHandle,
    /// One event for each new connection behind the first.
    pub(super) reconnects: Receiver<Server>,
}

impl Connection {
    /// Connects and logs in, once. `Client` may be one whose last task has ended.
    pub(super) async fn open(client: Client, within: Duration, prefix: &str) -> Result<Self, Fault> {
        let reconnects = client.reconnect_rx();
        let task = client.connect();
        let mut connection = Self { client, task, reconnects };
        // Not init(): dropped half-way it leaves its task behind.
        let ended = tokio::select! {
            connected = connection.reconnects.recv() => match connected {
                Ok(_) => return Ok(connection),
                Err(_) => None,
            },
            ended = &mut connection.task => ended.ok().and_then(Result::err),
            () = tokio::time::sleep(within) => Some(Error::new(ErrorKind::Timeout, "connect")),
        };
        let error = ended.unwrap_or_else(|| Error::new(ErrorKind::Canceled, "the connection's task ended"));
        let mut fault = fault(&error, prefix);
        fault.may_have_run = false;
        if fault.why == Why::Unavailable && *error.kind() == ErrorKind::IO {
            fault.text = format!("cannot connect: {}", error.details());
        }
        Err(fault)
    }

    /// Lets what is on its way finish, for a while.
    pub(super) async fn close(self, within: Duration) {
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

/// A client that is not connected yet. `capacity`: of the channel that carries pushes and events.
pub(super) fn client(
    endpoint: &Endpoint,
    tuning: &Tuning,
    capacity: usize,
    policy: Option<ReconnectPolicy>,
) -> Result<Client, Fault> {
    let config = Config {
        // Not RESP3, in which fred loses the word that everything was flushed.
        version: RespVersion::RESP2,
        // Our own supervision retries the first attempt, and sees why it failed.
        fail_fast: true,
        ..endpoint.config().map_err(|bad| Fault::new(Why::Unavailable, bad.to_string(), false))?
    };
    let mut builder = Builder::from_config(config);
    if let Some(policy) = policy {
        builder.set_policy(policy);
    }
    builder
        .set_performance_config(PerformanceConfig {
            // None by default, and then a call before connect or after quit hangs for ever.
            default_command_timeout: tuning.command_timeout,
            broadcast_channel_capacity: capacity,
            ..PerformanceConfig::default()
        })
        .set_connection_config(ConnectionConfig {
            connection_timeout: tuning.connect_timeout,
            internal_command_timeout: tuning.connect_timeout,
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

/// Refuses a server that would answer, and never serve: it says what it is. One that may not be asked
/// is believed.
pub(super) async fn check_kind(client: &Client, within: Duration) -> Result<(), Fault> {
    let facts = facts(client, within).await.unwrap_or_default();
    unfit(&facts).map_or(Ok(()), |text| Err(Fault { why: Why::Unfit, text, may_have_run: false }))
}

fn unfit(facts: &str) -> Option<String> {
    // Valkey has a name of its own for it.
    let kind = match fact(facts, "redis_mode:").or_else(|| fact(facts, "server_mode:")) {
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

/// How fred connects again, for ever. Without it, the connection's task ends with the connection.
pub(super) fn policy(tuning: &Tuning) -> ReconnectPolicy {
    let small = |duration| u32::try_from(millis(duration)).unwrap_or(u32::MAX);
    let mut policy =
        ReconnectPolicy::new_exponential(0, small(tuning.retry_delay), small(tuning.retry_cap), 2);
    policy.set_jitter(small(tuning.retry_jitter));
    policy
}

/// `INFO server`, if it may be asked for.
async fn facts(client: &Client, within: Duration) -> Option<String> {
    send(client, "INFO", vec!["server".into()], within).await.ok()?.into_string()
}

/// One line of it.
fn fact<'a>(facts: &'a str, name: &str) -> Option<&'a str> {
    facts.lines().find_map(|line| Some(line.strip_prefix(name)?.trim()))
}

/// One connection of one server process, as that process numbers them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Identity {
    pub(super) process: String,
    pub(super) number: i64,
}

impl Identity {
    /// By the server's run id: 160 random bits, of which 64 are enough.
    pub(super) fn process(&self) -> Option<Process> {
        let id = u64::from_str_radix(self.process.get(..16)?, 16).ok()?;
        (id != 0).then_some(Process(id))
    }
}

/// The connection that stands now.
pub(super) async fn identity(client: &Client, within: Duration) -> Option<Identity> {
    let process = fact(&facts(client, within).await?, "run_id:")?.to_owned();
    let number = send(client, "CLIENT", vec!["ID".into()], within).await.ok()?.as_i64()?;
    Some(Identity { process, number })
}

/// Ends `old` on the server, if that is still the same process (another one would have given the number
/// to somebody else): what the network still carries of it then never runs. False if that is denied.
pub(super) async fn kill(client: &Client, old: &Identity, now: &Identity, within: Duration) -> bool {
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
pub(super) async fn send(
    client: &Client,
    command: &'static str,
    words: Vec<Value>,
    within: Duration,
) -> Result<Value, Error> {
    // fred's future is 5 KB. In a box of its own it is copied once, and only where something is sent by itself.
    Box::pin(client.with_options(&once(within)).custom(custom(command), words)).await
}

/// The same with the time-out and the one attempt that [`client`] has set: options of its own make a call a hundredth slower.
pub(super) fn send_as_configured<'a>(
    client: &'a Client,
    command: &'static str,
    words: Vec<Bytes>,
) -> impl Future<Output = Result<Resp3Frame, Error>> + Send + 'a {
    // The box first, so that the future is made in it: `Box::pin` would copy its 5 KB, nearly all of them unused.
    Box::into_pin(Box::write(Box::new_uninit(), client.custom_raw(custom(command), words)))
}

/// A reply as fred's other calls give it. The daily ones are a text.
#[inline]
pub(super) fn value(reply: Resp3Frame) -> Result<Value, Error> {
    match reply {
        Resp3Frame::BlobString { data, .. } => {
            Ok(Str::from_inner(data).map_or_else(|odd| Value::Bytes(odd.into_inner()), Value::String))
        }
        reply => reply.try_into(),
    }
}

/// Several, with nothing of anybody else's in between. The first error, or all answers.
pub(super) async fn send_all<const N: usize>(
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

/// Names the connection for `CLIENT LIST`. Where that is denied, it stays nameless.
pub(super) async fn name(client: &Client, name: &str, within: Duration) {
    if let Err(error) = send(client, "CLIENT", vec!["SETNAME".into(), name.into()], within).await {
        tracing::debug!(%error, "the connection stays nameless");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_that_says_nothing_sensible_is_nobody() {
        let process = |id: &str| Identity { process: id.into(), number: 1 }.process();
        assert_eq!(process("00000000000000ff0123456789abcdef01234567"), Some(Process(255)));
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

    /// Its own defaults are others, and promises rest on these.
    #[test]
    fn the_client_library_repeats_nothing_and_waits_for_ever_for_nothing() {
        let (tuning, endpoint) = (Tuning::default(), Endpoint::from_url("redis://u:a%20b@h").unwrap());
        let client = client(&endpoint, &tuning, 77, None).unwrap();
        assert_eq!(client.client_config().password.as_deref(), Some("a b"));
        let (connection, calls) = (client.connection_config(), client.perf_config());
        assert_eq!(connection.max_command_attempts, 1);
        assert!(connection.reconnect_on_auth_error && connection.disable_cluster_health_check);
        assert!(connection.tcp.nodelay == Some(true) && connection.tcp.keepalive.is_some());
        assert_eq!(calls.default_command_timeout, tuning.command_timeout);
        assert_eq!(calls.broadcast_channel_capacity, 77, "a burst must fit");
    }
}
