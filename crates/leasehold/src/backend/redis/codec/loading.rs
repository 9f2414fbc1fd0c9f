//! Remembers that a server has said that it is loading its data, until acquisitions have paused for that.
//!
//! The record belongs to an address instead of a connection or a node. A loading server can refuse every connection, and
//! each attempt of `connect` has a node of its own.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::base::Observable;

/// How long a record is kept while no node uses its address. It may be that of a replica, which is promoted much later.
const KEEP_UNUSED: Duration = Duration::from_secs(60);

/// When the server at one address was last seen loading.
#[derive(Default)]
pub(crate) struct Loading(Observable<Option<Instant>>);

impl Loading {
    pub(crate) fn note(&self) {
        self.0.replace(Some(Instant::now()));
    }

    pub(crate) fn clear(&self) {
        self.0.replace(None);
    }

    pub(crate) fn is_noted(&self) -> bool {
        self.0.borrow().is_some()
    }

    pub(crate) async fn until_noted(&self) {
        self.0.wait_for(Option::is_some).await;
    }

    pub(crate) async fn until_cleared(&self) {
        self.0.wait_for(Option::is_none).await;
    }

    fn is_recent(&self) -> bool {
        self.0.borrow().is_some_and(|at| at.elapsed() < KEEP_UNUSED)
    }
}

/// The records of one client.
#[derive(Default)]
pub(crate) struct LoadingByAddress(Mutex<HashMap<String, Arc<Loading>>>);

impl LoadingByAddress {
    pub(crate) fn get(&self, address: &str) -> Arc<Loading> {
        let mut records = self.0.lock();
        records.retain(|_, record| Arc::strong_count(record) > 1 || record.is_recent());
        Arc::clone(records.entry(address.to_owned()).or_default())
    }
}
