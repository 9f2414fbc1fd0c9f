//! Tests fenced objects on `MinIO`, with the HTTP client that applications use.

use leasehold_fencing::{ObjectFence, conformance};
use leasehold_testdb::object_store::FencedObjectStore;
use leasehold_testdb::tokens::token;
use object_store::path::Path;

use crate::support::minio_server::Minio;
use crate::support::s3_client::standard;

#[tokio::test(flavor = "multi_thread")]
async fn works_on_minio() {
    let Some(server) = Minio::start().await else { return };
    new_fences_can_claim_and_put(&server.endpoint).await;
    conformance(&FencedObjectStore::new(standard(&server.endpoint), "run"), "run").await.unwrap();
}

/// The server closes the connection after it has refused a probe, and sometimes the client has already reused it.
async fn new_fences_can_claim_and_put(endpoint: &str) {
    for start in 0..400 {
        let fence = ObjectFence::new(standard(endpoint), "reports");
        // Every second start creates its object.
        let path = Path::from(format!("reports/{}", start / 2));
        let mut object = fence.claim(&token("reports", start + 1, 1), &path).await.unwrap();
        assert_eq!(object.content().is_some(), start % 2 == 1);
        object.put("value").await.unwrap();
    }
}
