//! Tests fenced objects on a real S3 server.
//!
//! The conformance test sends one put at a time, because `SeaweedFS` 4.18 delays overlapping puts by a second.
//! `cargo test --workspace --test stores -- --ignored s3::` runs it without that limit.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst};

use axum::http::{Method, StatusCode};
use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::join_all;
use leasehold_fencing::{FenceError, FencedObject, ObjectFence, Token, conformance};
use leasehold_testdb::object_store::FencedObjectStore;
use leasehold_testdb::tokens::{token, unique_name};
use object_store::path::Path;
use object_store::{
    Attribute, Attributes, Error, ObjectStore, ObjectStoreExt, PutMode, PutOptions, TagSet, UpdateVersion,
};

use crate::support::cancel::cancel_after;
use crate::support::s3_client::{BUCKET, direct, proxied, send};
use crate::support::s3_server::endpoint;

fn new_path() -> Path {
    Path::from(format!("{}/report", unique_name("reports")))
}

fn holder(sequence: u8) -> Token {
    token("reports", sequence.into(), sequence)
}

async fn body(store: &dyn ObjectStore, path: &Path) -> Bytes {
    store.get(path).await.unwrap().bytes().await.unwrap()
}

/// Returns the objects in the same directory as `path`.
async fn listing(store: &dyn ObjectStore, path: &Path) -> Vec<Path> {
    let directory: Path = path.parts().take(1).collect();
    let objects = store.list_with_delimiter(Some(&directory)).await.unwrap().objects;
    objects.into_iter().map(|object| object.location).collect()
}

async fn ignoring(endpoint: &'static str, header: &'static str) -> Arc<dyn ObjectStore> {
    proxied(endpoint, move |request| request.headers_mut().remove(header).and(None)).await
}

#[track_caller]
fn assert_refused(outcome: Result<FencedObject, FenceError<Error>>, header: &str) {
    let error = outcome.unwrap_err();
    assert!(matches!(error, FenceError::Store(Error::NotSupported { .. })), "{error:?}");
    assert!(error.to_string().contains(&format!("ignores {header}")), "{error}");
}

/// The checks share one test. Separate tests would occupy every test thread for the 15 s that the server takes to start.
#[tokio::test]
async fn works_on_seaweedfs() {
    let Some(endpoint) = endpoint().await else { return };
    join_all([
        conforms(endpoint).boxed_local(),
        refuses_a_store_that_ignores_a_condition(endpoint).boxed_local(),
        refusal_leaves_an_existing_object_readable(endpoint).boxed_local(),
        clones_share_one_probe(endpoint).boxed_local(),
        failed_probe_is_repeated(endpoint).boxed_local(),
        cancelled_probe_is_repeated(endpoint).boxed_local(),
        concurrent_probes_change_nothing(endpoint).boxed_local(),
        needs_only_get_and_put_on_the_object(endpoint).boxed_local(),
        repeated_claim_needs_no_write_permission(endpoint).boxed_local(),
        keeps_attributes_and_sets_tags_and_storage_class(endpoint).boxed_local(),
        fences_and_is_fenced_by_version_0_1_0(endpoint).boxed_local(),
        busy_stale_holder_does_not_starve_a_claim(endpoint).boxed_local(),
    ])
    .await;
}

async fn conforms(endpoint: &'static str) {
    conformance(&FencedObjectStore::new(proxied(endpoint, |_| None).await, "run"), "run").await.unwrap();
}

#[tokio::test]
#[ignore = "slow: the server delays a put that overlaps another by a second"]
async fn conforms_with_overlapping_puts() {
    let Some(endpoint) = endpoint().await else { return };
    conformance(&FencedObjectStore::new(direct(endpoint), "direct"), "direct").await.unwrap();
}

async fn refuses_a_store_that_ignores_a_condition(endpoint: &'static str) {
    for header in ["If-Match", "If-None-Match"] {
        let store = ignoring(endpoint, header).await;
        let fence = ObjectFence::new(Arc::clone(&store), "reports");
        assert_refused(fence.clone().claim(&holder(7), &new_path()).await, header);
        let other = new_path();
        assert_refused(fence.claim(&holder(7), &other).await, header);
        assert_eq!(listing(&*store, &other).await, [], "nothing is written after the refusal");
    }
}

async fn refusal_leaves_an_existing_object_readable(endpoint: &'static str) {
    let store = ignoring(endpoint, "If-Match").await;
    let path = new_path();
    store.put(&path, "plain".into()).await.unwrap();
    let fence = ObjectFence::new(Arc::clone(&store), "reports").adopt_unfenced();
    assert_refused(fence.claim(&holder(7), &path).await, "If-Match");
    assert_eq!(body(&*store, &path).await, "plain");
}

async fn clones_share_one_probe(endpoint: &'static str) {
    let requests = Arc::new(AtomicU32::new(0));
    let count = Arc::clone(&requests);
    let store = proxied(endpoint, move |_| {
        count.fetch_add(1, SeqCst);
        None
    });
    let fence = ObjectFence::new(store.await, "reports");
    fence.clone().claim(&holder(7), &new_path()).await.unwrap();
    assert_eq!(requests.swap(0, SeqCst), 4, "a get, a put and two probes");
    let path = new_path();
    for sequence in [7, 8] {
        fence.clone().claim(&holder(sequence), &path).await.unwrap().put("value").await.unwrap();
        assert_eq!(requests.swap(0, SeqCst), 3, "a get and two puts");
    }
}

async fn failed_probe_is_repeated(endpoint: &'static str) {
    for ignores in [false, true] {
        let failing = AtomicBool::new(true);
        let store = proxied(endpoint, move |request| {
            if request.headers().contains_key("If-Match") && failing.swap(false, SeqCst) {
                return Some(StatusCode::SERVICE_UNAVAILABLE);
            }
            ignores.then(|| request.headers_mut().remove("If-Match")).and(None)
        });
        let fence = ObjectFence::new(store.await, "reports");
        let path = new_path();
        let first = fence.claim(&holder(7), &path).await;
        assert!(matches!(first, Err(FenceError::Store(Error::Generic { .. }))), "{first:?}");
        let second = fence.claim(&holder(7), &path).await;
        if ignores {
            assert_refused(second, "If-Match");
        } else {
            second.unwrap().put("value").await.unwrap();
        }
    }
}

async fn cancelled_probe_is_repeated(endpoint: &'static str) {
    for header in ["If-Match", "If-None-Match"] {
        let store = ignoring(endpoint, header).await;
        for polls in 1.. {
            let fence = ObjectFence::new(Arc::clone(&store), "reports");
            let finished = cancel_after(fence.claim(&holder(7), &new_path()), polls).await.is_some();
            assert_refused(fence.claim(&holder(7), &new_path()).await, header);
            if finished {
                break;
            }
        }
    }
}

async fn concurrent_probes_change_nothing(endpoint: &'static str) {
    let store = direct(endpoint);
    let path = new_path();
    let claim = async || ObjectFence::new(Arc::clone(&store), "reports").claim(&holder(7), &path).await;
    let mut object = claim().await.unwrap();
    let (written, claims) = tokio::join!(object.put("value"), join_all((0..4).map(|_| claim())));
    written.unwrap();
    assert!(claims.iter().all(Result::is_ok), "{claims:?}");
    assert_eq!(claim().await.unwrap().content().unwrap(), "value");
    assert_eq!(listing(&*store, &path).await, [path]);
}

async fn needs_only_get_and_put_on_the_object(endpoint: &'static str) {
    let path = new_path();
    let allowed = format!("/{BUCKET}/{path}");
    let store = proxied(endpoint, move |request| {
        let permitted = *request.uri() == *allowed && matches!(*request.method(), Method::GET | Method::PUT);
        (!permitted).then_some(StatusCode::FORBIDDEN)
    });
    let fence = ObjectFence::new(store.await, "reports");
    let mut old = fence.claim(&holder(7), &path).await.unwrap();
    for value in 0..10 {
        old.put(vec![value]).await.unwrap();
    }
    assert_eq!(fence.claim(&holder(8), &path).await.unwrap().content().unwrap().as_ref(), [9]);
    assert!(old.put("late").await.unwrap_err().is_refused());
}

async fn repeated_claim_needs_no_write_permission(endpoint: &'static str) {
    let path = new_path();
    ObjectFence::new(direct(endpoint), "reports").claim(&holder(7), &path).await.unwrap();
    let read_only = Arc::new(AtomicBool::new(true));
    let denied = Arc::clone(&read_only);
    let store = proxied(endpoint, move |request| {
        request.headers_mut().remove("If-Match");
        (request.method() == Method::PUT && denied.load(SeqCst)).then_some(StatusCode::FORBIDDEN)
    });
    let mut object = ObjectFence::new(store.await, "reports").claim(&holder(7), &path).await.unwrap();
    // The claim could not probe, so the first put does.
    read_only.store(false, SeqCst);
    assert_refused(object.put("value").await.map(|()| object), "If-Match");
}

async fn keeps_attributes_and_sets_tags_and_storage_class(endpoint: &'static str) {
    let store = direct(endpoint);
    let path = new_path();
    let attributes = Attributes::from_iter([
        (Attribute::ContentType, "text/csv"),
        (Attribute::CacheControl, "no-store"),
        (Attribute::Metadata("author".into()), "billing"),
    ]);
    let options = PutOptions { attributes: attributes.clone(), ..PutOptions::default() };
    store.put_opts(&path, "a,b".into(), options).await.unwrap();
    let mut tags = TagSet::default();
    tags.push("team", "sales");
    let class = Attributes::from_iter([(Attribute::StorageClass, "STANDARD_IA")]);
    let fence = ObjectFence::new(Arc::clone(&store), "reports").adopt_unfenced().tags(tags).attributes(class);

    let check = async || {
        assert_eq!(store.get(&path).await.unwrap().attributes, attributes);
        let url = format!("{endpoint}/{BUCKET}/{path}");
        let object = send(Method::GET, &url, "").await.unwrap();
        assert_eq!(object.headers()["x-amz-storage-class"], "STANDARD_IA");
        let tags = send(Method::GET, &format!("{url}?tagging"), "").await.unwrap();
        let tags = String::from_utf8(tags.into_body().bytes().await.unwrap().into()).unwrap();
        assert!(tags.contains("<Key>team</Key><Value>sales</Value>"), "{tags}");
    };
    let mut object = fence.claim(&holder(7), &path).await.unwrap();
    check().await;
    object.put("c,d").await.unwrap();
    check().await;
}

/// Version 0.1.0 writes put IDs with three parts, and accepts any ID without a space.
async fn fences_and_is_fenced_by_version_0_1_0(endpoint: &'static str) {
    let store = direct(endpoint);
    let path = new_path();
    let old_put = async |sequence: u8, mode| {
        let claim = "00000000000000aa";
        let holder = format!("{sequence:02x}").repeat(16);
        let body = format!("leasehold-fence/1 reports@{sequence}:{holder} {claim}-{claim}-2 present\nold");
        let result = store.put_opts(&path, body.into(), PutOptions { mode, ..PutOptions::default() }).await;
        result.map(|result| PutMode::Update(result.into()))
    };
    let old_version = old_put(7, PutMode::Create).await.unwrap();
    let fence = ObjectFence::new(Arc::clone(&store), "reports");
    assert!(fence.claim(&holder(6), &path).await.unwrap_err().is_refused());
    let mut new = fence.claim(&holder(8), &path).await.unwrap();
    assert_eq!(new.content().unwrap(), "old");
    assert!(matches!(old_put(7, old_version).await, Err(Error::Precondition { .. })));

    new.put("new").await.unwrap();
    let text = String::from_utf8(body(&*store, &path).await.into()).unwrap();
    let fields: Vec<_> = text.split(' ').collect();
    let mark = holder(8).to_string();
    assert!(matches!(fields[..], ["leasehold-fence/1", token, _, "present\nnew"] if token == mark), "{text}");
    let version = UpdateVersion { e_tag: store.head(&path).await.unwrap().e_tag, version: None };
    old_put(9, PutMode::Update(version)).await.unwrap();
    assert!(matches!(new.put("late").await, Err(FenceError::Stale { .. })));
}

/// Each task of the stale holder puts without a pause, while a claim needs a get and then a put.
async fn busy_stale_holder_does_not_starve_a_claim(endpoint: &'static str) {
    for tasks in [1, 4] {
        let store = proxied(endpoint, |_| None).await;
        let path = new_path();
        let fence = || ObjectFence::new(Arc::clone(&store), "reports");
        let mut handles = Vec::new();
        for _ in 0..tasks {
            handles.push(fence().claim(&holder(7), &path).await.unwrap());
        }
        let done = AtomicBool::new(false);
        let writers = join_all(handles.iter_mut().map(async |object| {
            while !done.load(SeqCst) {
                let result = match object.put("stale").await {
                    Err(FenceError::Conflict { .. }) => {
                        fence().claim(&holder(7), &path).await.map(|claimed| *object = claimed)
                    }
                    result => result,
                };
                if result.is_err() {
                    break;
                }
            }
        }));
        let successor = async {
            let claimed = fence().claim(&holder(8), &path).await;
            done.store(true, SeqCst);
            claimed
        };
        let (_, claimed) = tokio::join!(writers, successor);
        claimed.unwrap().put("new").await.unwrap();
        assert_eq!(listing(&*store, &path).await, [path], "the announcement is deleted");
    }
}
