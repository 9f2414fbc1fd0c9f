//! Finds and inspects the matching locks, once or repeatedly, with a bounded load per poll.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use leasehold::{Client, ErrorKind};

use super::row::{Row, State};
use super::scan::Scan;
use crate::connect::{self, RawConnection};
use crate::exit::Failure;
use crate::settings::Settings;

/// The number of `SCAN` steps per poll, which covers about 10,000 keys.
const SCAN_STEPS_PER_POLL: usize = 20;

/// The number of locks inspected per poll. If there are more, they are refreshed in rotation.
const INSPECTS_PER_POLL: usize = 500;

const CONCURRENT_INSPECTS: usize = 32;

/// Tracks the matching locks. The first poll finds and inspects all of them. Later polls do a bounded amount
/// of work and continue where the previous one stopped.
pub(crate) struct Poller<'a> {
    settings: &'a Settings,
    selection: Selection<'a>,
    /// `None` before the first poll and after an error.
    connections: Option<Connections>,
    /// The keys found so far. The row is `None` until the key has been inspected.
    known: BTreeMap<String, Option<Row>>,
    /// The key after which the next poll continues.
    last_inspected: String,
    polled_once: bool,
}

#[derive(Clone, Copy)]
enum Selection<'a> {
    /// All keys that look like locks.
    Locks,
    Pattern(&'a str),
    /// One name, which needs no scan.
    Show(&'a str),
}

struct Connections {
    client: Client,
    /// `None` if a single name is selected.
    scan: Option<(RawConnection, Scan)>,
}

impl<'a> Poller<'a> {
    pub(crate) fn new(settings: &'a Settings, pattern: Option<&'a str>) -> Self {
        let selection = pattern.map_or(Selection::Locks, Selection::Pattern);
        Self {
            settings,
            selection,
            connections: None,
            known: BTreeMap::new(),
            last_inspected: String::new(),
            polled_once: false,
        }
    }

    /// Creates a poller for `name`, which is treated as a pattern if it contains a glob character.
    pub(crate) fn for_name_or_pattern(settings: &'a Settings, name: &'a str) -> Self {
        let mut poller = Self::new(settings, Some(name));
        if !name.contains(['*', '?', '[', '\\']) {
            poller.selection = Selection::Show(name);
        }
        poller
    }

    /// Returns the inspected locks, ordered by key.
    pub(crate) fn rows(&self) -> impl Iterator<Item = &Row> {
        self.known.values().flatten()
    }

    /// Polls the server. After an error, the rows are kept and the next poll reconnects.
    pub(crate) async fn poll(&mut self) -> Result<(), Failure> {
        let mut connections = match self.connections.take() {
            Some(connections) => connections,
            None => self.connect().await?,
        };
        self.discover(&mut connections).await?;
        self.inspect_known(&connections.client).await?;
        self.connections = Some(connections);
        self.polled_once = true;
        Ok(())
    }

    async fn connect(&self) -> Result<Connections, Failure> {
        let client = connect::client(self.settings).await?;
        let scan = match self.selection {
            Selection::Show(_) => None,
            _ => Some((connect::raw(self.settings).await?, self.scan())),
        };
        Ok(Connections { client, scan })
    }

    fn scan(&self) -> Scan {
        let pattern = match self.selection {
            Selection::Pattern(pattern) => Some(pattern),
            _ => None,
        };
        Scan::new(&self.settings.prefix, pattern)
    }

    async fn discover(&mut self, connections: &mut Connections) -> Result<(), Failure> {
        if let Selection::Show(name) = self.selection {
            self.known.entry(format!("{}{name}", self.settings.prefix)).or_default();
        }
        let Some((connection, scan)) = &mut connections.scan else { return Ok(()) };
        let steps = if self.polled_once { SCAN_STEPS_PER_POLL } else { usize::MAX };
        for _ in 0..steps {
            let Some(keys) = scan.step(connection).await? else {
                *scan = self.scan();
                break;
            };
            for key in keys {
                self.known.entry(key).or_default();
            }
        }
        Ok(())
    }

    async fn inspect_known(&mut self, client: &Client) -> Result<(), Failure> {
        let limit = if self.polled_once { INSPECTS_PER_POLL } else { usize::MAX };
        let after = self.known.range::<str, _>((Excluded(self.last_inspected.as_str()), Unbounded));
        let before =
            self.known.range::<str, _>((Unbounded, std::ops::Bound::Included(self.last_inspected.as_str())));
        let keys = after.chain(before).map(|(key, _)| key.clone()).take(limit).collect::<Vec<_>>();
        let this = &*self;
        let inspections = stream::iter(keys).map(async |key| {
            let row = this.inspect_key(client, &key).await?;
            Ok::<_, Failure>((key, row))
        });
        let rows = inspections.buffered(CONCURRENT_INSPECTS).try_collect::<Vec<_>>().await?;
        for (key, row) in rows {
            self.last_inspected.clone_from(&key);
            if row.is_some() {
                self.known.insert(key, row);
            } else {
                // The scan finds the key again if it reappears.
                self.known.remove(&key);
            }
        }
        Ok(())
    }

    /// Inspects one key. Returns `None` for a lock's auxiliary key, for a key that no longer exists and, if
    /// no pattern was given, for a hash that turns out not to be a lock.
    async fn inspect_key(&self, client: &Client, key: &str) -> Result<Option<Row>, Failure> {
        let name = key.strip_prefix(&self.settings.prefix).unwrap_or(key);
        let lock = match client.lock(name) {
            Ok(lock) => lock,
            Err(error)
                if error.kind() == ErrorKind::Invalid && !matches!(self.selection, Selection::Show(_)) =>
            {
                return Ok(None);
            }
            Err(error) => return Err(error.into()),
        };
        let row = Row::resolve(client, name, key, &lock.inspect().await?).await?;
        let is_hash = row.owner.as_deref().is_some_and(|owner| owner.starts_with("hash: "));
        let include = match row.state {
            State::Free => false,
            State::Held
            | State::Resting
            | State::RwLock
            | State::Semaphore
            | State::Latch
            | State::Redisson => true,
            State::Foreign => !matches!(self.selection, Selection::Locks) || !is_hash,
        };
        Ok(include.then_some(row))
    }
}
