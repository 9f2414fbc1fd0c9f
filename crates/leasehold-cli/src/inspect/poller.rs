//! Finds and inspects the matching locks, once or repeatedly, with a bounded load per poll.
//!
//! Keys are inspected as soon as they are found, so memory grows with the number of locks and not with the keyspace.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Included, Unbounded};

use futures_util::{StreamExt as _, stream};
use leasehold::{Client, FoundKey, Lock, Scan, Topology};

use super::row::Row;
use crate::exit::{self, Failure};
use crate::settings::Settings;
use crate::{connect, name};

/// The number of scan steps per poll, which covers about 10,000 keys on each primary.
const STEPS_PER_POLL: usize = 20;

/// The number of known locks inspected per poll. If there are more, they are refreshed in rotation.
const INSPECTS_PER_POLL: usize = 500;

const CONCURRENT_INSPECTS: usize = 32;

/// A Redis key, which need not be UTF-8.
type Key = Vec<u8>;

/// The keys to inspect in one poll.
type Batch = BTreeMap<Key, FoundKey>;

/// Tracks the matching locks. Each poll does a bounded amount of work, and continues where the previous one stopped.
pub(crate) struct Poller<'a> {
    settings: &'a Settings,
    /// `None` selects all keys that look like locks.
    pattern: Option<String>,
    show_values: bool,
    /// `None` before the first poll.
    client: Option<Client>,
    /// The scan that the next poll continues.
    scan: Option<Scan>,
    has_scanned: bool,
    /// The first failure of each primary in the current scan, by its address.
    failures: BTreeMap<String, Failure>,
    /// The locks found so far.
    known: BTreeMap<Key, Box<(FoundKey, Row)>>,
    /// The keys that were known when the current scan began, and that it has not found yet.
    unseen: BTreeSet<Key>,
    /// The key after which the next poll continues.
    last_refreshed: Key,
    denied: Option<Failure>,
}

impl<'a> Poller<'a> {
    pub(crate) fn new(settings: &'a Settings, pattern: Option<&str>, show_values: bool) -> Self {
        Self {
            settings,
            pattern: pattern.map(str::to_owned),
            show_values,
            client: None,
            scan: None,
            has_scanned: false,
            failures: BTreeMap::new(),
            known: BTreeMap::new(),
            unseen: BTreeSet::new(),
            last_refreshed: Key::new(),
            denied: None,
        }
    }

    /// Returns the locks, ordered by key.
    pub(crate) fn rows(&self) -> impl Iterator<Item = &Row> + Clone {
        self.known.values().map(|entry| &entry.1)
    }

    /// Returns the only lock that the pattern can match, once the first poll has connected.
    pub(crate) fn only_lock(&self) -> Option<Lock> {
        let client = self.client.as_ref()?;
        client.lock(&client.scan(self.pattern.as_deref()).exact_name()?).ok()
    }

    /// Returns the first error for a key that the user may not read. The rows may then be incomplete.
    pub(crate) fn denied(&self) -> Option<Failure> {
        let Failure { code, text } = self.denied.as_ref()?;
        let advice = "grant the permission, or select fewer keys with --prefix or a pattern";
        Some(Failure::new(*code, format!("some keys cannot be read: {text}; {advice}")))
    }

    /// Whether the first scan has started and has not yet ended on every primary.
    pub(crate) fn is_in_first_scan(&self) -> bool {
        self.scan.is_some() && !self.has_scanned
    }

    /// Polls once, and then until the first scan has ended.
    pub(crate) async fn poll_all(&mut self) -> Result<Vec<Failure>, Failure> {
        loop {
            let failures = self.poll().await?;
            if !self.is_in_first_scan() {
                return Ok(failures);
            }
        }
    }

    /// Polls the primaries, and returns the failures of those that are unavailable. Their rows are kept, and the next
    /// scan tries again.
    ///
    /// # Errors
    ///
    /// Fails if no primary is available, or if one fails for another reason.
    pub(crate) async fn poll(&mut self) -> Result<Vec<Failure>, Failure> {
        let client = match &self.client {
            Some(client) => client.clone(),
            None => self.connect().await?,
        };
        let mut scan = self.scan.take().unwrap_or_else(|| {
            self.failures.clear();
            self.unseen = self.known.keys().cloned().collect();
            client.scan(self.pattern.as_deref())
        });
        let is_exact = scan.exact_name().is_some();
        let mut batch = self.find_new(&mut scan).await?;
        if self.has_scanned {
            self.add_known(&mut batch);
        }
        if scan.is_complete() {
            self.add_unseen(&mut batch);
        }
        self.has_scanned |= scan.is_complete();
        self.inspect(batch, is_exact).await;

        let is_sharded = client.topology() == Topology::Cluster && !is_exact;
        let mut unavailable = Vec::new();
        for (address, failure) in &self.failures {
            let failure = if is_sharded { failure.clone().on_shard(address) } else { failure.clone() };
            if !is_sharded || failure.code != exit::UNAVAILABLE {
                return Err(failure);
            }
            unavailable.push(failure);
        }
        self.scan = (!scan.is_complete()).then_some(scan);
        Ok(unavailable)
    }

    /// Connects, and resolves a pattern that is a name.
    async fn connect(&mut self) -> Result<Client, Failure> {
        let client = connect::client(self.settings).await?;
        if let Some(pattern) = self.pattern.as_mut().filter(|pattern| !pattern.contains(['*', '?'])) {
            let name = name::resolve(&client, &self.settings.prefix, pattern).await.name;
            if name != *pattern {
                *pattern = name.chars().flat_map(|c| ['\\', c]).collect();
            }
        }
        Ok(self.client.insert(client).clone())
    }

    /// Continues the scan, and returns the keys that are not known yet.
    async fn find_new(&mut self, scan: &mut Scan) -> Result<Batch, Failure> {
        let mut batch = Batch::new();
        for _ in 0..STEPS_PER_POLL {
            for found in scan.step().await? {
                match found {
                    Ok(found) => match self.known.get_mut(found.key()) {
                        Some(entry) => {
                            self.unseen.remove(found.key());
                            // The key may have moved to another primary.
                            entry.0 = found;
                        }
                        None => drop(batch.insert(found.key().to_vec(), found)),
                    },
                    Err(error) => {
                        let server = error.address().unwrap_or_default().to_owned();
                        self.note_failure(server, error.into(), false);
                    }
                }
            }
        }
        Ok(batch)
    }

    /// Adds the next known keys to `batch`, except those of a primary that has failed.
    fn add_known(&mut self, batch: &mut Batch) {
        let last = self.last_refreshed.clone();
        let after = self.known.range::<Key, _>((Excluded(&last), Unbounded));
        let before = self.known.range::<Key, _>((Unbounded, Included(&last)));
        let reachable =
            after.chain(before).filter(|(_, entry)| !self.failures.contains_key(entry.0.server()));
        for (key, entry) in reachable.take(INSPECTS_PER_POLL) {
            self.last_refreshed.clone_from(key);
            batch.insert(key.clone(), entry.0.clone());
        }
    }

    /// Adds the known keys that a complete scan has not found, except those of a primary that has failed. They are
    /// probably gone, and the rotation alone would remove them more slowly than a scan can add new ones.
    fn add_unseen(&mut self, batch: &mut Batch) {
        for key in std::mem::take(&mut self.unseen) {
            if let Some(entry) = self.known.get(&key)
                && !self.failures.contains_key(entry.0.server())
            {
                batch.insert(key, entry.0.clone());
            }
        }
    }

    async fn inspect(&mut self, batch: Batch, is_exact: bool) {
        let reads = stream::iter(batch).map(async |(key, found)| (key, found.read().await, found));
        let mut reads = reads.buffered(CONCURRENT_INSPECTS);
        while let Some((key, read, found)) = reads.next().await {
            match read {
                Ok(Some(seen)) => {
                    self.known.insert(key, Box::new((found, Row::new(&seen, self.show_values))));
                }
                // The scan finds the key again if it reappears.
                Ok(None) => drop(self.known.remove(&key)),
                Err(error) => self.note_failure(found.server().to_owned(), error.into(), is_exact),
            }
        }
    }

    fn note_failure(&mut self, server: String, failure: Failure, is_exact: bool) {
        if failure.code == exit::DENIED && !is_exact {
            self.denied.get_or_insert(failure);
        } else {
            self.failures.entry(server).or_insert(failure);
        }
    }
}
