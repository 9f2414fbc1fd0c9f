//! Finds the keys of locks step by step, and reads them.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use futures_util::future::join_all;

use super::handles::Handles;
use crate::backend::api::{Describe, Key, Position, ScanStep, Search};
use crate::base::{Keys, Kind, glob, key_names};
use crate::engine;
use crate::types::{Contents, Error, Inspection, Seen};

/// The most waiters that an inspection lists.
const MAX_WAITERS: usize = 1_000;

/// One pass over the keyspace in small steps, for tools that limit their load or read some locks more often than they
/// scan. Created by [`Client::scan`](crate::Client::scan). [`Client::list`](crate::Client::list) is simpler.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// let mut scan = client.scan(Some("orders:*"));
/// while !scan.is_complete() {
///     for key in scan.step().await? {
///         if let Some(lock) = key?.read().await? {
///             println!("{}", lock.name());
///         }
///     }
///     tokio::time::sleep(std::time::Duration::from_millis(10)).await;
/// }
/// # Ok(()) }
/// ```
#[derive(Debug)]
pub struct Scan {
    handles: Handles,
    search: Search,
    /// The servers whose scan is in progress. It is `None` before the first step.
    positions: Option<BTreeMap<String, Position>>,
    /// The errors of a quorum's servers, while the others still have every lock.
    tolerated: Vec<Error>,
    failed_servers: usize,
}

impl Scan {
    pub(super) fn new(handles: Handles, search: Search) -> Self {
        Self { handles, search, positions: None, tolerated: Vec::new(), failed_servers: 0 }
    }

    pub(super) fn of_locks(handles: Handles, pattern: Option<&str>) -> Self {
        let search =
            Search::Locks { prefix: handles.defaults.prefix.clone(), pattern: pattern.map(str::to_owned) };
        Self::new(handles, search)
    }

    /// Returns the only name that the pattern can match, if it has no wildcard. Such a name needs no `SCAN`.
    #[must_use]
    pub fn exact_name(&self) -> Option<String> {
        match &self.search {
            Search::Locks { pattern, .. } => glob::exact_name(pattern.as_deref()?),
            Search::Jobs => None,
        }
    }

    /// Returns `true` once the scan of every primary has ended or failed.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.positions.as_ref().is_some_and(BTreeMap::is_empty)
    }

    /// Scans about 500 keys on each primary, and returns those that may be locks. A key can be returned more than once.
    ///
    /// An item is an error if the user may not read a key that could be a lock, or if a primary fails. The scan then
    /// continues without that primary, which is the error's [`address`](Error::address).
    ///
    /// In a cluster, the last step on each primary checks whether keys have migrated from or to it during the scan. If
    /// so, keys may have been missed, and an item is an [`Unavailable`](crate::ErrorKind::Unavailable) error. Start a
    /// new scan then. Two cases are not detected. One is a key-by-key migration that has stalled after it moved keys
    /// to a node without hash slots. The other needs a user who may not run `INFO`: the scan then notices only the
    /// hash slots that have another owner at its end.
    ///
    /// # Errors
    ///
    /// Fails if the primaries are unknown, or if the first step fails on all of them. The scan is then complete.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. The next call repeats the step.
    pub async fn step(&mut self) -> Result<Vec<Result<FoundKey, Error>>, Error> {
        let context = &self.handles.driver.context;
        let is_selected = matches!(self.search, Search::Locks { pattern: Some(_), .. });
        let found = |key, server: &str| {
            Ok(FoundKey { handles: self.handles.clone(), key, server: server.to_owned(), is_selected })
        };
        let (positions, is_first_step) = match (&self.positions, self.exact_name()) {
            (Some(positions), _) => (positions.clone(), false),
            (None, Some(name)) => {
                self.positions = Some(BTreeMap::new());
                let keys = key_names::keys_of(&format!("{}{name}", self.handles.defaults.prefix));
                return Ok(keys.into_iter().map(|key| found(key, context.backend.address())).collect());
            }
            (None, None) => {
                let servers =
                    engine::servers(context).await.inspect_err(|_| self.positions = Some(BTreeMap::new()))?;
                (servers.into_iter().collect(), true)
            }
        };
        let search = &self.search;
        let steps = positions
            .iter()
            .map(|(server, position)| engine::scan(context, ScanStep { server, search, position }));
        let pages = join_all(steps.collect::<Vec<_>>()).await;

        let mut items = Vec::new();
        let next = self.positions.insert(BTreeMap::new());
        for (server, page) in positions.keys().zip(pages) {
            match page {
                Ok((page, denied)) => {
                    items.extend(page.keys.into_iter().map(|key| found(key, server)).chain(denied.map(Err)));
                    next.extend(page.next.map(|position| (server.clone(), position)));
                }
                Err(error) => {
                    self.failed_servers += 1;
                    self.tolerated.push(error);
                }
            }
        }
        if is_first_step && self.failed_servers == positions.len() && !self.tolerated.is_empty() {
            return Err(self.tolerated.swap_remove(0));
        } else if self.failed_servers > context.backend.capabilities().spare_servers {
            items.extend(self.tolerated.drain(..).map(Err));
        }
        Ok(items)
    }
}

/// A key that a [`Scan`] has found, and that may be a lock. Cheap to keep, for reading it again later.
#[derive(Debug, Clone)]
pub struct FoundKey {
    handles: Handles,
    key: Vec<u8>,
    server: String,
    /// A pattern has selected the key, so it is listed even if it is not a lock.
    is_selected: bool,
}

impl FoundKey {
    /// Returns the Redis key, which need not be UTF-8.
    #[must_use]
    pub fn key(&self) -> &[u8] {
        &self.key
    }

    /// Returns the address of the primary on which the key was found.
    #[must_use]
    pub fn server(&self) -> &str {
        &self.server
    }

    /// Reads the key from its current primary. Returns `None` if it is gone, or if
    /// [`Client::list`](crate::Client::list) would not list its value.
    #[doc = behaves_like!("Lock::inspect")]
    ///
    /// [`Lock::inspect`]: crate::Lock::inspect
    pub async fn read(&self) -> Result<Option<Inspection>, Error> {
        let inspection = describe(&self.handles, &self.key, 0).await?;
        let is_listed = match inspection.contents() {
            Contents::Lock(Seen::Foreign(value)) => {
                !key_names::is_side_key(&self.key) && (self.is_selected || value.kind() != "hash")
            }
            _ => !inspection.is_free(),
        };
        Ok(is_listed.then_some(inspection))
    }
}

/// Reads a name with its waiters.
pub(super) async fn inspect(handles: &Handles, name: &str) -> Result<Inspection, Error> {
    if !name.is_empty() {
        // A name that is too long is not sent.
        handles.named(name, Kind::Lock)?;
    }
    let keys = key_names::keys_of(&format!("{}{name}", handles.defaults.prefix));
    let own = describe(handles, &keys[0], MAX_WAITERS).await?;
    if !own.is_free() {
        return Ok(own);
    } else if let Some(key) = keys.get(1) {
        // Any other value at this key is most likely a side key of another lock.
        let other = describe(handles, key, 0).await?;
        if matches!(other.contents(), Contents::Redisson(_)) {
            return Ok(other);
        }
    }
    // An empty name is an error, unless another library is using it.
    handles.named(name, Kind::Lock).map(|_| own)
}

async fn describe(handles: &Handles, key: &[u8], max_waiters: usize) -> Result<Inspection, Error> {
    let keys = str::from_utf8(key).ok().and_then(Keys::from_key);
    let request = Describe { key: keys.as_ref().map_or(Key::Raw(key), Key::Lock), max_waiters };
    let inspection = engine::describe(&handles.driver.context, request).await?;
    let name = keys.as_ref().map_or(key, |keys| keys.full_name().as_bytes());
    let name = name.strip_prefix(handles.defaults.prefix.as_bytes()).unwrap_or(name);
    Ok(Inspection { name: display(name), key: display(key), ..inspection })
}

/// Converts bytes to text, with `\xNN` for those that are not UTF-8.
fn display(bytes: &[u8]) -> String {
    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        for byte in chunk.invalid() {
            let _ = write!(text, "\\x{byte:02x}");
        }
    }
    text
}
