//! Creates nodes and starts their tasks.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::{Notify, mpsc};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use super::acknowledge::batches;
use super::acknowledge::latest_call::LatestCall;
use super::acknowledge::witness::{NoWitness, Witness};
use super::admission::{Admission, monitor};
use super::backend::RedisNode;
use super::destination::Destinations;
use super::downtime::Downtime;
use super::host_name;
use super::push_state::{PushState, TrackingTarget};
use super::route::Routes;
use super::shard_channels::ShardChannels;
use super::state::NodeState;
use super::warnings::Warnings;
use super::{batch, process, subscriber, supervise, tracking};
use crate::backend::api::{PushHandler, Result};
use crate::backend::redis::codec::loading::LoadingByAddress;
use crate::backend::redis::codec::{Encoder, ErrorDecoder};
use crate::backend::redis::conn::fred_transport::FredDialer;
use crate::backend::redis::conn::redial::Redial;
use crate::backend::redis::conn::transport::Dialer;
use crate::backend::redis::conn::{Connection, Endpoint, Link, Links, NodeConfig, Purpose};
use crate::base::{Background, Executor, Moment, Rng};
use crate::types::AckPolicy;

/// Everything that a client takes from the process in which it runs.
pub(crate) struct Environment {
    pub(crate) client: Uuid,
    pub(crate) background: Background,
    pub(crate) foreground: Option<Arc<dyn Executor>>,
    pub(crate) dialer: Arc<dyn Dialer>,
}

impl Environment {
    /// Returns a random client ID, the real network, and the current runtime as the foreground.
    pub(crate) fn around(background: Background) -> Self {
        // The blocking API runs in the context of the background thread, which has a connection already.
        let foreground =
            Handle::try_current().ok().filter(|current| current.id() != background.runtime().id());
        let foreground = foreground.map(|runtime| Arc::new(runtime) as _);
        Self { client: Uuid::new_v4(), background, foreground, dialer: Arc::new(FredDialer) }
    }
}

/// The settings that all connections of one client share.
#[derive(Clone)]
pub(crate) struct Connector {
    pub(crate) config: NodeConfig,
    pub(crate) client: Uuid,
    pub(crate) prefix: String,
    pub(crate) reported: Arc<Warnings>,
    pub(crate) loading: Arc<LoadingByAddress>,
    pub(crate) pushes: PushHandler,
    pub(crate) background: Background,
    /// The runtime that gets a command connection of its own.
    pub(crate) foreground: Option<Arc<dyn Executor>>,
    pub(crate) dialer: Arc<dyn Dialer>,
    /// The source of all jitter, seeded from the client ID.
    pub(crate) rng: Arc<Rng>,
    /// Notified at every sign that a primary may have been replaced.
    pub(crate) trouble: Arc<Notify>,
    /// Notified when a push connection opens slowly, or the reply to its ping is overdue. Only a quorum waits for this.
    pub(crate) silence: Arc<Notify>,
    /// Cancelled when the client begins to close, which also concerns the nodes that it opens later.
    pub(crate) hurried: CancellationToken,
    /// A waiter has requested push messages.
    pub(crate) wants_push: Arc<AtomicBool>,
    pub(crate) witness: Arc<dyn Witness>,
}

impl Connector {
    pub(crate) fn new(config: NodeConfig, prefix: &str, environment: Environment) -> Self {
        let Environment { client, background, foreground, dialer } = environment;
        Self {
            config,
            client,
            prefix: prefix.to_owned(),
            reported: Arc::default(),
            loading: Arc::default(),
            pushes: PushHandler::default(),
            background,
            foreground,
            dialer,
            rng: Arc::new(Rng::new(client.as_u64_pair().0)),
            trouble: Arc::default(),
            silence: Arc::default(),
            hurried: CancellationToken::new(),
            wants_push: Arc::default(),
            witness: Arc::new(NoWitness),
        }
    }

    /// Creates a connector with one command connection, on the test's own runtime.
    #[cfg(test)]
    pub(crate) fn for_test(config: NodeConfig, client: Uuid, prefix: &str, pushes: PushHandler) -> Self {
        let background = Background::on(Arc::new(Handle::current()), crate::base::Clock::System);
        Self {
            pushes,
            ..Self::new(config, prefix, Environment { client, ..Environment::around(background) })
        }
    }

    /// Reads the client's clock.
    pub(crate) fn now(&self) -> Moment {
        self.background.clock().now()
    }

    /// Starts a series of connection attempts.
    pub(crate) fn redial(&self) -> Redial {
        Redial::new(self.config.backoff, self.rng.fork())
    }

    /// Connects for commands, and fails if the first attempt does. The push connection is opened on demand.
    pub(crate) async fn connect(&self, endpoint: &Endpoint) -> Result<Arc<RedisNode>> {
        let node = self.connect_lazy(endpoint)?;
        node.state.connected().await?;
        Ok(node)
    }

    /// Returns at once, and keeps trying to connect in the background.
    pub(crate) fn connect_lazy(&self, endpoint: &Endpoint) -> Result<Arc<RedisNode>> {
        // Fails now, instead of at every attempt, if TLS cannot be set up.
        endpoint.config()?;
        let Self {
            config,
            client,
            prefix,
            reported,
            pushes,
            background,
            foreground,
            dialer,
            rng,
            trouble,
            silence,
            hurried,
            wants_push,
            witness,
            ..
        } = self.clone();
        let (ack_jobs, ack_queue) = mpsc::channel(batches::QUEUE_CAPACITY);
        let (keys_to_track, tracking_queue) = mpsc::channel(tracking::QUEUE_CAPACITY);
        let clock = background.clock();
        let state = Arc::new(NodeState {
            links: Links::new(
                foreground.as_ref().map(|executor| executor.runtime().id()),
                trouble,
                clock.clone(),
            ),
            destinations: Destinations::default(),
            admission: Admission::new(clock.clone()),
            process: Mutex::default(),
            clock: clock.clone(),
            dialer,
            encoder: Encoder::new(client, &prefix, config.fence_ttl, config.redisson),
            errors: self.errors(endpoint),
            connection_name: connection_name(&config, client),
            endpoint: endpoint.clone(),
            rng: rng.fork(),
            closed: CancellationToken::new(),
            kill_denied: AtomicBool::new(false),
            handshake_time: Mutex::default(),
            downtime: Downtime::new(hurried),
            reported,
            push: PushState::new(config.push, wants_push),
            channels: ShardChannels::default(),
            ack_jobs,
            latest_call: LatestCall::default(),
            witness,
            ack_delay: Mutex::default(),
            enforces_slots: AtomicBool::new(false),
            batches: Default::default(),
            routes: Routes::default(),
            tracking: TrackingTarget::default(),
            keys_to_track,
            pushes: pushes.clone(),
            silence,
            config,
        });
        if state.config.is_cluster {
            state.encoder.mark_cluster();
        }
        let mut tasks = vec![
            background.spawn(supervise::run(Arc::clone(&state), Link::Background)),
            background.spawn(batch::run(Arc::clone(&state), Link::Background)),
            background.spawn(monitor::run(Arc::clone(&state), Link::Background)),
            background.spawn(subscriber::run(Arc::clone(&state), pushes.clone())),
            background.spawn(tracking::run(Arc::clone(&state), pushes, tracking_queue)),
            background.spawn(process::monitor::run(Arc::clone(&state))),
        ];
        if state.config.ack != AckPolicy::Off {
            tasks.push(background.spawn(batches::run(Arc::clone(&state), ack_queue)));
        }
        if host_name::is_followed(&state) {
            tasks.push(background.spawn(host_name::run(Arc::clone(&state))));
        }
        if let Some(executor) = foreground {
            tasks.push(executor.start(Box::pin(supervise::run(Arc::clone(&state), Link::Foreground))));
            tasks.push(executor.start(Box::pin(batch::run(Arc::clone(&state), Link::Foreground))));
            tasks.push(executor.start(Box::pin(monitor::run(Arc::clone(&state), Link::Foreground))));
        }
        Ok(Arc::new(RedisNode { state, tasks: Mutex::new(tasks), fences: Default::default() }))
    }

    /// Opens a connection that belongs to no node, to ask a server about the topology.
    pub(crate) async fn open_discovery(&self, endpoint: &Endpoint) -> Result<(Connection, ErrorDecoder)> {
        let errors = self.errors(endpoint);
        let name = connection_name(&self.config, self.client);
        let limit = self.config.discovery_timeout();
        let (connection, _) =
            Box::pin(Connection::open(&self.dialer, endpoint, Purpose::Discovery, &name, &errors, limit))
                .await?;
        Ok((connection, errors))
    }

    fn errors(&self, endpoint: &Endpoint) -> ErrorDecoder {
        ErrorDecoder {
            version: Arc::default(),
            loading: self.loading.get(endpoint.address()),
            address: endpoint.address().to_owned(),
            prefix: self.prefix.clone(),
            uses_tls: endpoint.uses_tls(),
        }
    }

    /// Spawns a task whose requests use the same command connection as those of the current task.
    pub(crate) fn spawn_on_same_link(
        &self,
        task: impl Future<Output = ()> + Send + 'static,
    ) -> JoinHandle<()> {
        match (&self.foreground, Handle::try_current()) {
            (Some(foreground), Ok(current)) if foreground.runtime().id() == current.id() => {
                foreground.start(Box::pin(task))
            }
            _ => self.background.spawn(task),
        }
    }
}

/// Returns the name shown in `CLIENT LIST`. The server rejects spaces and control characters in it.
fn connection_name(config: &NodeConfig, client: Uuid) -> String {
    let id = client.simple().to_string();
    let label = if config.label.is_empty() { &id[..8] } else { &config.label };
    format!("leasehold-{}", label.replace(|c: char| !c.is_ascii_graphic(), "-"))
}
