//! A store that checks fencing tokens. It keeps one list per lock, on a server without injected faults.

use std::time::Duration;

use fred::clients::Client;
use fred::interfaces::ClientLike as _;
use fred::types::Builder;
use fred::types::config::{Config, ReconnectPolicy};
use leasehold_fencing::{FenceError, FencedCommand, Token};
use leasehold_testkit::{Event, Recorder, Server};

/// Much longer than any command to the store takes.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Lists that only the holder with the newest token can change. Cheap to clone.
#[derive(Clone)]
pub struct Store {
    fenced: leasehold::Client,
    unfenced: Client,
}

impl Store {
    /// Connects to `server` as its unrestricted user.
    pub async fn on(server: &Server) -> Self {
        Self::connect(&server.admin_url()).await
    }

    /// Connects to the server at `url`.
    ///
    /// # Panics
    ///
    /// If the connection fails.
    pub async fn connect(url: &str) -> Self {
        let mut builder = Builder::from_config(Config::from_url(url).expect("invalid store URL"));
        builder.set_policy(ReconnectPolicy::new_constant(0, 20));
        builder.with_connection_config(|connection| connection.connection_timeout = TIMEOUT);
        let client = builder.build().expect("cannot create the store's client");
        client.init().await.expect("cannot connect to the store");
        let fenced = leasehold::Client::builder(url).connect_timeout(TIMEOUT).command_timeout(TIMEOUT);
        Self { fenced: fenced.connect().await.expect("cannot connect to the store"), unfenced: client }
    }

    /// Appends `id` to the lock's list by a read followed by a write. Returns whether the store confirmed it.
    ///
    /// The two steps are deliberately not atomic: without the token check, a stale holder would overwrite the
    /// update of its successor.
    pub async fn append(&self, token: &Token, id: &str, recorder: &Recorder, op: &str) -> bool {
        let mark = format!("mark:{}", token.resource());
        let list = list_key(token.resource());
        let Ok(fence) = self.fenced.redis_fence(token.resource()) else { return false };
        let fence = fence.timeout(TIMEOUT);
        let read = FencedCommand::new("GET").key(&list);
        let Ok((claim, before)) = fence.claim_and_call(token, mark, read).await else { return false };
        recorder.record(op, Event::Claimed);
        tokio::task::yield_now().await;
        recorder.record(op, Event::Write { id: id.to_owned() });
        let after = format!("{}{id} ", before.as_string().unwrap_or_default());
        let accepted = match claim.call(FencedCommand::new("SET").key(&list).arg(after)).await {
            Ok(_) => Some(true),
            Err(FenceError::Store(_)) => None,
            Err(_) => Some(false),
        };
        recorder.record(op, Event::Wrote { id: id.to_owned(), accepted });
        accepted == Some(true)
    }

    /// Records the final contents of the lists of `locks` in the history.
    ///
    /// # Panics
    ///
    /// If the store cannot be read.
    pub async fn record_contents(&self, locks: &[String], recorder: &Recorder) {
        for lock in locks {
            let get =
                fred::types::CustomCommand::new_static("GET", fred::types::ClusterHash::FirstKey, false);
            let list: Option<String> =
                self.unfenced.custom(get, vec![list_key(lock)]).await.expect("cannot read from the store");
            let writes = list.unwrap_or_default().split_whitespace().map(str::to_owned).collect();
            recorder.record("", Event::Stored { lock: lock.clone(), writes });
        }
    }
}

fn list_key(lock: &str) -> String {
    format!("list:{lock}")
}
