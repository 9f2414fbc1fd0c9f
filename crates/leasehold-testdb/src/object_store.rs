//! A test store backed by fenced objects.

use std::sync::Arc;

use leasehold_fencing::{FenceError, FencedObject, FencedStore, ObjectFence, Token, content_of};
use object_store::path::Path;
use object_store::{Error, ObjectStore, ObjectStoreExt as _};
use tokio::sync::Mutex;

use crate::test_store::{TestStore, key};

pub struct FencedObjectStore {
    store: Arc<dyn ObjectStore>,
    fence: ObjectFence,
}

impl FencedObjectStore {
    pub fn new(store: Arc<dyn ObjectStore>, scope: &str) -> Self {
        Self { fence: ObjectFence::new(Arc::clone(&store), scope).adopt_unfenced(), store }
    }
}

/// Splits long names, because some servers limit a path segment to 255 bytes.
fn path(resource: &str) -> Path {
    key(resource).as_bytes().chunks(200).collect()
}

impl FencedStore for FencedObjectStore {
    type Error = Error;
    type Claim = Mutex<FencedObject>;

    async fn claim(&self, token: &Token) -> Result<Self::Claim, FenceError<Error>> {
        Ok(Mutex::new(self.fence.claim(token, &path(token.resource())).await?))
    }

    async fn read(&self, claim: &Self::Claim) -> Result<Option<Vec<u8>>, FenceError<Error>> {
        // Another claim with the same token may have written since, so claim again to read.
        let token = claim.lock().await.token().clone();
        let latest = self.fence.claim(&token, &path(token.resource())).await?;
        Ok(latest.content().map(|bytes| bytes.to_vec()))
    }

    async fn write(&self, claim: &Self::Claim, value: &[u8]) -> Result<(), FenceError<Error>> {
        let mut object = claim.lock().await;
        loop {
            match object.put(value.to_vec()).await {
                // As in the other stores, a write replaces those of other claims with the same token.
                Err(FenceError::Conflict { ours }) => {
                    *object = self.fence.claim(&ours, &path(ours.resource())).await?;
                }
                result => return result,
            }
        }
    }
}

impl TestStore for FencedObjectStore {
    async fn read_unfenced(&self, resource: &str) -> Option<Vec<u8>> {
        let body = self.store.get(&path(resource)).await.ok()?.bytes().await.unwrap();
        content_of(&body).map(|content| content.to_vec())
    }

    async fn write_unfenced(&self, resource: &str, value: &[u8]) {
        self.store.put(&path(resource), value.to_vec().into()).await.unwrap();
    }
}
