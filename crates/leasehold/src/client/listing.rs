//! Streams of the locks and jobs that match a pattern.

use std::collections::{BTreeMap, HashSet};
use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt as _, future};
use parking_lot::Mutex;

use super::handles::Handles;
use super::scan::{FoundKey, Scan};
use crate::backend::api::Search;
use crate::base::{Kind, glob};
use crate::job_records::JobStatus;
use crate::types::{Error, Inspection};

const CONCURRENT_READS: usize = 32;

/// A stream of locks or jobs, from [`Client::list`](crate::Client::list) or
/// [`Client::list_jobs`](crate::Client::list_jobs), which have examples. It sends nothing until it is polled.
#[must_use = "a stream does nothing unless it is polled"]
pub struct Listing<T> {
    /// The mutex is never locked. It only makes the type `Sync`.
    items: Mutex<BoxStream<'static, Result<T, Error>>>,
}

impl<T> Listing<T> {
    /// Waits for the next item. Returns `None` at the end of the list.
    ///
    /// # Errors
    ///
    /// An error means that the list is incomplete: a primary has failed, a key cannot be read, or a cluster has
    /// [migrated keys during the scan](crate::Scan::step). The stream continues with the other primaries and keys.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. No item is lost.
    pub async fn next(&mut self) -> Option<Result<T, Error>> {
        self.items.get_mut().next().await
    }
}

impl<T> Stream for Listing<T> {
    type Item = Result<T, Error>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().items.get_mut().poll_next_unpin(context)
    }
}

impl<T> fmt::Debug for Listing<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Listing").finish_non_exhaustive()
    }
}

pub(super) fn locks(handles: &Handles, pattern: Option<&str>) -> Listing<Inspection> {
    let mut seen = HashSet::new();
    let keys = keys(Scan::of_locks(handles.clone(), pattern))
        .filter(move |key| future::ready(key.as_ref().map_or(true, |key| seen.insert(key.key().to_vec()))));
    let with_server = keys.map(|key| key.map(|key| (key.server().to_owned(), key)));
    read_all(with_server, |key: FoundKey| async move { key.read().await })
}

pub(super) fn jobs(handles: &Handles, pattern: Option<&str>) -> Listing<(String, JobStatus)> {
    let names = stream::once(job_names(handles.clone(), pattern.map(str::to_owned))).flat_map(stream::iter);
    let handles = handles.clone();
    read_all(names, move |name: String| {
        let lock = handles.named(&name, Kind::Lock);
        async move { Ok(lock?.job_status().await?.map(|status| (name, status))) }
    })
}

/// Returns the errors of the scan, and then the matching names in order, each after its server.
async fn job_names(handles: Handles, pattern: Option<String>) -> Vec<Result<(String, String), Error>> {
    if let Some(name) = pattern.as_deref().and_then(glob::exact_name) {
        return vec![Ok((String::new(), name))];
    }
    let name_of = |found: &FoundKey| {
        let name = str::from_utf8(found.key()).ok()?.strip_prefix(handles.defaults.prefix.as_str())?;
        let is_selected = pattern.as_ref().is_none_or(|pattern| glob::selects(pattern, name));
        (is_selected && !name.is_empty()).then(|| (name.to_owned(), found.server().to_owned()))
    };
    let mut errors = Vec::new();
    let mut names = BTreeMap::new();
    let mut keys = keys(Scan::new(handles.clone(), Search::Jobs));
    while let Some(key) = keys.next().await {
        match key {
            Ok(found) => names.extend(name_of(&found)),
            Err(error) => errors.push(Err(error)),
        }
    }
    errors.into_iter().chain(names.into_iter().map(|(name, server)| Ok((server, name)))).collect()
}

fn keys(scan: Scan) -> BoxStream<'static, Result<FoundKey, Error>> {
    let steps = stream::unfold(scan, |mut scan| async move {
        if scan.is_complete() {
            return None;
        }
        Some((scan.step().await.unwrap_or_else(|error| vec![Err(error)]), scan))
    });
    steps.flat_map(stream::iter).boxed()
}

/// Reads each item, which comes after its server. Once a server is unavailable, its other items are skipped, because
/// each would take as long to fail.
fn read_all<I: Send + 'static, T: Send + 'static, F>(
    items: impl Stream<Item = Result<(String, I), Error>> + Send + 'static,
    read: impl Fn(I) -> F + Send + 'static,
) -> Listing<T>
where
    F: Future<Output = Result<Option<T>, Error>> + Send + 'static,
{
    let unavailable = Arc::new(Mutex::new(HashSet::new()));
    let reads = items.map(move |item| {
        let unavailable = unavailable.clone();
        let item = item.map(|(server, item)| (server, read(item)));
        async move {
            let (server, read) = item?;
            if unavailable.lock().contains(&server) {
                return Ok(None);
            }
            match read.await {
                Err(error) if error.is_temporary() && !unavailable.lock().insert(server) => Ok(None),
                result => result,
            }
        }
    });
    let items = reads.buffered(CONCURRENT_READS).filter_map(|result| future::ready(result.transpose()));
    Listing { items: Mutex::new(items.fuse().boxed()) }
}
