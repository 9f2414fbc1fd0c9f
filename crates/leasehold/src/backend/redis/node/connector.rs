//! Creates nodes.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};

use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use super::tracking::TrackingTarget;
use super::{batch as gather, supervise, tracking};
use crate::backend::api::{BackendError, BackendErrorKind, PushHandler};
use crate::backend::redis::codec::request::Sender;
use crate::backend::redis::conn::config::{NodeConfig, millis};
use crate::backend::redis::conn::endpoint::Endpoint;
use crate::backend::redis::conn::links::{Link, Links};
use crate::backend::redis::node::state::Shared;
use crate::backend::redis::node::subscriber::{Keeper, Signals, Standing};
use crate::base::background::Background;
use crate::base::backoff::Rng;

/// What a client's connections to any server have in common.
#[derive(Clone)]
pub(crate) struct Connector {
    pub(crate) tuning: NodeConfig,
    pub(crate) client: Uuid,
    pub(crate) prefix: String,
    pub(crate) pushes: PushHandler,
    pub(crate) background: Background,
    /// The runtime that gets a command connection of its own.
    pub(crate) foreground: Option<Handle>,
}

impl Connector {
    /// One command connection, on the test's own runtime.
    #[cfg(test)]
    pub(crate) fn for_test(tuning: NodeConfig, client: Uuid, prefix: &str, pushes: PushHandler) -> Self {
        let background = Background::on_current_runtime();
        Self { tuning, client, prefix: prefix.to_owned(), pushes, background, foreground: None }
    }

    /// Connects for commands, and fails if the first attempt does. The push connection is opened on demand.
    pub(crate) async fn connect(&self, endpoint: &Endpoint) -> Result<Arc<RedisServer>, BackendError> {
        let server = self.start(endpoint)?;
        server.shared.connected().await?;
        Ok(Arc::new(server))
    }

    /// Returns at once, and keeps trying to connect in the background.
    pub(crate) fn connect_lazy(&self, endpoint: &Endpoint) -> Result<Arc<RedisServer>, BackendError> {
        Ok(Arc::new(self.start(endpoint)?))
    }

    fn start(&self, endpoint: &Endpoint) -> Result<RedisServer, BackendError> {
        let Self { tuning, client, prefix, pushes, background, foreground } = self.clone();
        let (standing, stands) = watch::channel(if tuning.push { Standing::Down } else { Standing::Refused });
        let (renewed, names) = mpsc::channel(tracking::BATCHES);
        let shared = Arc::new(Shared {
            links: Links::new(foreground.as_ref().map(Handle::id)),
            sender: Sender::new(client, &prefix, millis(tuning.fence_ttl)),
            prefix,
            name: connection_name(&tuning, client),
            address: endpoint.address().to_owned(),
            config: endpoint
                .config()
                .map_err(|bad| BackendError::new(BackendErrorKind::Unavailable, bad.to_string(), false))?,
            chance: Rng::new(client.as_u64_pair().0),
            closed: CancellationToken::new(),
            kill_denied: AtomicBool::new(false),
            signals: Signals::default(),
            standing: stands,
            batchers: Default::default(),
            ear: TrackingTarget::default(),
            renewed,
            tuning,
        });
        let mut tasks = vec![
            background.spawn(supervise::run(Arc::clone(&shared), Link::Background)),
            background.spawn(gather::run(Arc::clone(&shared), Link::Background)),
            background.spawn(Keeper { shared: Arc::clone(&shared), standing, pushes }.run()),
            background.spawn(tracking::run(Arc::clone(&shared), names)),
        ];
        if let Some(runtime) = foreground {
            tasks.push(runtime.spawn(supervise::run(Arc::clone(&shared), Link::Foreground)));
            tasks.push(runtime.spawn(gather::run(Arc::clone(&shared), Link::Foreground)));
        }
        Ok(RedisServer { shared, tasks: Mutex::new(tasks) })
    }
}

pub(crate) struct RedisServer {
    pub(crate) shared: Arc<Shared>,
    pub(crate) tasks: Mutex<Vec<JoinHandle<()>>>,
}

impl Drop for RedisServer {
    fn drop(&mut self) {
        self.shared.closed.cancel();
    }
}

/// Spaces and control characters are refused by the server, and a label may have them.
fn connection_name(tuning: &NodeConfig, client: Uuid) -> String {
    let label = tuning.label.clone().unwrap_or_else(|| client.simple().to_string().chars().take(8).collect());
    let plain: String = label.chars().map(|c| if c.is_ascii_graphic() { c } else { '-' }).collect();
    format!("leasehold-{plain}")
}
