//! Redis and Valkey behind the seam, through fred: the only folder that names it.
//!
//! Two connections, each with one task of ours ([`supervise`], [`push`]) and one of fred's; a task that sends what was
//! gathered ([`gather`]), and one that has holds watched ([`tracking`]). The tasks hold [`Shared`] and never the server
//! value; that value's end, by `close` or by drop, ends them.
//!
//! Order: fred queues a `custom` call at its first poll, in one queue, and writes that queue to one
//! connection, so calls are executed in the order of their first poll. One case steps back: a call
//! that is answered NOSCRIPT is sent again with its text, behind whatever was sent meanwhile. It does
//! so only while its future lives, and a live future means that its owner has nothing else under way
//! but maybe a release behind a renewal, which may run in either order. A `pass` behind a *dropped*
//! `take` is safe: nobody is left to send the take again, and if the pass is the one that steps back,
//! it still comes last. What waits to be gathered, or for a connection, is not in fred's queue yet; if its future is
//! dropped there it never will be, so that nothing which its owner sends later can overtake it. The same holds for a
//! gathered call that steps back: it leaves behind whose future was dropped meanwhile.
//!
//! Calls are not bounded in number here: a semaphore that is full would answer in another order than
//! that of the first polls, unless each call queued for a permit first. The callers' own limits hold, and in a long outage
//! fred is given nothing ([`away`]).

pub(crate) mod acl;
mod away;
mod calls;
mod channel;
mod connection;
pub(crate) mod endpoint;
mod fault;
mod gather;
mod message;
mod push;
mod reply;
mod request;
mod script;
mod shared;
mod silence;
mod subscription;
mod supervise;
#[cfg(test)]
mod tests;
#[cfg(feature = "tls")]
mod tls;
mod tracking;
pub(crate) mod tuning;
mod words;

use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex};

use tokio::sync::{Notify, mpsc, watch};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use self::away::Away;
use self::connection::{Connection, Identity};
use self::endpoint::Endpoint;
use self::gather::Gather;
use self::push::{Keeper, Signals, Standing};
use self::request::Sender;
use self::shared::Shared;
use self::silence::Silence;
use self::tracking::Ear;
use self::tuning::{Tuning, millis};
use super::{Fault, Pushes, Server};

/// Connects for commands, once: an error says why at once, and only a connection that stood is kept
/// standing. The push connection is opened at the first `listen`.
pub(crate) async fn connect(
    endpoint: Endpoint,
    tuning: Tuning,
    client: Uuid,
    prefix: &str,
    pushes: Pushes,
) -> Result<Arc<dyn Server>, Fault> {
    let commands = connection::client(&endpoint, &tuning, 32, Some(connection::policy(&tuning)))?;
    let connection = Connection::open(commands.clone(), tuning.connect_timeout, prefix).await?;
    connection::check_kind(&commands, tuning.command_timeout).await?;

    let (standing, stands) = watch::channel(if tuning.push { Standing::Down } else { Standing::Refused });
    let (renewed, names) = mpsc::channel(tracking::BATCHES);
    let shared = Arc::new(Shared {
        client: commands,
        sender: Sender::new(client, prefix, millis(tuning.fence_ttl)),
        prefix: prefix.to_owned(),
        name: connection_name(&tuning, client),
        endpoint,
        closed: CancellationToken::new(),
        silence: Silence::default(),
        away: Away::default(),
        stuck: Notify::new(),
        signals: Signals::default(),
        standing: stands,
        gather: Gather::default(),
        process: AtomicU64::new(0),
        ear: Ear::default(),
        renewed,
        tuning,
    });
    connection::name(&shared.client, &shared.name, shared.tuning.command_timeout).await;
    let identity = connection::identity(&shared.client, shared.tuning.command_timeout).await;
    shared.note_process(identity.as_ref());
    // Until it is opened: it will lead there too.
    shared.sender.channel.lead_to(identity.as_ref().and_then(Identity::process));
    tracing::debug!(server = shared.address(), "connected");
    let keeper = Keeper { shared: Arc::clone(&shared), standing, pushes };
    let supervisor = supervise::run(Arc::clone(&shared), connection, identity);
    let (gathering, watcher) = (gather::run(Arc::clone(&shared)), tracking::run(Arc::clone(&shared), names));
    let tasks = [
        tokio::spawn(supervisor),
        tokio::spawn(keeper.run()),
        tokio::spawn(gathering),
        tokio::spawn(watcher),
    ];
    Ok(Arc::new(RedisServer { shared, tasks: Mutex::new(tasks.into()) }))
}

struct RedisServer {
    shared: Arc<Shared>,
    tasks: Mutex<Vec<JoinHandle<()>>>,
}

impl Drop for RedisServer {
    fn drop(&mut self) {
        self.shared.closed.cancel();
    }
}

/// Spaces and control characters are refused by the server, and a label may have them.
fn connection_name(tuning: &Tuning, client: Uuid) -> String {
    let label = tuning.label.clone().unwrap_or_else(|| client.simple().to_string().chars().take(8).collect());
    let plain: String = label.chars().map(|c| if c.is_ascii_graphic() { c } else { '-' }).collect();
    format!("leasehold-{plain}")
}
