//! Tests fenced objects on a server that resets connections. The tests use `object_store`'s own HTTP client, because
//! the fence recognizes a broken connection by that client's chain of errors.

use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use leasehold_fencing::{FenceError, FencedObject, ObjectFence, content_of};
use leasehold_testdb::tokens::token;
use object_store::{Error, ObjectStore};
use tokio::sync::Notify;

use crate::support::s3_mock::{self, Bucket, Fault, IfMatch, Request};

const KEY: &str = "today";
const SIDE_KEY: &str = "today.leasehold-claim";
const RESETS: [Fault; 2] = [Fault::ResetBeforeApplying, Fault::ResetAfterApplying];

/// The size from which the server hangs up instead of replying.
const LARGE: usize = 1000;

/// Claims the object through a new fence, which probes the store.
async fn claim(store: &Arc<dyn ObjectStore>, sequence: u8) -> Result<FencedObject, FenceError<Error>> {
    let fence = ObjectFence::new(Arc::clone(store), "reports").adopt_unfenced();
    fence.claim(&token("reports", sequence.into(), sequence), &KEY.into()).await
}

fn large(byte: u8) -> Bytes {
    vec![byte; LARGE].into()
}

fn bucket_with_large_object(if_match: IfMatch) -> Arc<Mutex<Bucket>> {
    let objects = [(KEY.to_owned(), large(0).into())].into();
    Arc::new(Mutex::new(Bucket { objects, if_match, ..Bucket::default() }))
}

fn stored_content(bucket: &Mutex<Bucket>) -> Option<Bytes> {
    content_of(&bucket.lock().unwrap().objects[KEY].clone().into())
}

fn keys(bucket: &Mutex<Bucket>) -> Vec<String> {
    bucket.lock().unwrap().objects.keys().cloned().collect()
}

/// Imitates Versity Gateway, which refuses an upload before its end.
fn hang_up_on_a_large_conflict(bucket: &mut Bucket, put: &Request) -> Option<Fault> {
    (put.body.len() >= LARGE && !bucket.accepts(put)).then_some(Fault::ResetBeforeApplying)
}

/// Lets two holders claim, put and delete in turn, and checks the stored content after each step.
async fn use_two_holders(store: &Arc<dyn ObjectStore>, bucket: &Mutex<Bucket>) {
    let mut old = claim(store, 7).await.unwrap();
    old.put("old").await.unwrap();
    let mut new = claim(store, 8).await.unwrap();
    assert_eq!(new.content().unwrap(), "old");
    assert!(old.put("late").await.unwrap_err().is_refused());
    assert_eq!(stored_content(bucket).unwrap(), "old");
    new.put("new").await.unwrap();
    assert!(old.delete().await.unwrap_err().is_refused());
    assert_eq!(stored_content(bucket).unwrap(), "new");
    new.delete().await.unwrap();
    assert_eq!(stored_content(bucket), None);
}

#[tokio::test]
async fn any_put_is_repeated_after_a_reset() {
    for fault in RESETS {
        for broken_put in 0.. {
            let bucket = Arc::default();
            let puts = Arc::new(AtomicUsize::new(0));
            let count = Arc::clone(&puts);
            let store = s3_mock::start(&bucket, move |_, _| {
                (count.fetch_add(1, SeqCst) == broken_put).then_some(fault)
            });
            use_two_holders(&store.await, &bucket).await;
            assert_eq!(keys(&bucket), [KEY]);
            if puts.load(SeqCst) <= broken_put {
                assert_eq!(broken_put, 10, "each put has been reset once");
                break;
            }
        }
    }
}

#[tokio::test]
async fn repeated_put_is_rejected_after_a_newer_claim() {
    for (fault, expected) in RESETS.into_iter().zip([None, Some("value")]) {
        let bucket = Arc::default();
        let reset = Arc::new(Notify::new());
        let notify = Arc::clone(&reset);
        let attempts = AtomicUsize::new(0);
        let store = s3_mock::start(&bucket, move |_, put| {
            let is_first_attempt = put.body.ends_with(b"value") && attempts.fetch_add(1, SeqCst) == 0;
            is_first_attempt.then(|| notify.notify_one()).and(Some(fault))
        });
        let store = store.await;
        let mut old = claim(&store, 7).await.unwrap();
        let mut put = Box::pin(old.put("value"));
        tokio::select! {
            biased;
            () = reset.notified() => {}
            result = &mut put => panic!("the put ended before its reset: {result:?}"),
        }
        let mut new = claim(&store, 8).await.unwrap();
        assert_eq!(new.content().map(AsRef::as_ref), expected.map(str::as_bytes));
        new.put("new").await.unwrap();
        assert!(put.await.unwrap_err().is_refused());
        assert_eq!(stored_content(&bucket).unwrap(), "new");
    }
}

#[tokio::test]
async fn repeated_put_does_not_replace_the_put_of_another_handle() {
    for fault in RESETS {
        let bucket = Arc::default();
        let reset = Arc::new(Notify::new());
        let notify = Arc::clone(&reset);
        let attempts = AtomicUsize::new(0);
        let store = s3_mock::start(&bucket, move |_, put| {
            let is_first_attempt = put.body.ends_with(b"value") && attempts.fetch_add(1, SeqCst) == 0;
            is_first_attempt.then(|| notify.notify_one()).and(Some(fault))
        });
        let store = store.await;
        let mut one = claim(&store, 7).await.unwrap();
        let mut put = Box::pin(one.put("value"));
        tokio::select! {
            biased;
            () = reset.notified() => {}
            result = &mut put => panic!("the put ended before its reset: {result:?}"),
        }
        claim(&store, 7).await.unwrap().put("other").await.unwrap();
        assert!(matches!(put.await, Err(FenceError::Conflict { .. })));
        assert_eq!(stored_content(&bucket).unwrap(), "other");
    }
}

#[tokio::test]
async fn put_fails_after_its_second_reset() {
    let bucket = bucket_with_large_object(IfMatch::Enforced);
    let store = s3_mock::start(&bucket, |_, put| put.body.ends_with(b"value").then_some(RESETS[0])).await;
    let mut object = claim(&store, 7).await.unwrap();
    bucket.lock().unwrap().log.clear();
    assert!(matches!(object.put("value").await, Err(FenceError::Store(Error::Generic { .. }))));
    assert_eq!(bucket.lock().unwrap().log.iter().filter(|request| request.starts_with("PUT")).count(), 2);
    assert_eq!(stored_content(&bucket).unwrap(), large(0));
}

#[tokio::test]
async fn store_that_keeps_its_connections_gets_no_further_requests() {
    let bucket = Arc::default();
    let store = s3_mock::start(&bucket, |_, _| None).await;
    let [get, create, update] = ["GET today", "PUT today If-None-Match", "PUT today If-Match"];
    for (sequence, expected) in
        [(7, &[get, create, update, create, update][..]), (8, &[get, update, update, update])]
    {
        claim(&store, sequence).await.unwrap().put("value").await.unwrap();
        assert_eq!(std::mem::take(&mut bucket.lock().unwrap().log), expected);
    }
}

#[tokio::test]
async fn large_object_is_claimed_if_the_store_hangs_up_on_the_probe() {
    let bucket = bucket_with_large_object(IfMatch::Enforced);
    let store = s3_mock::start(&bucket, hang_up_on_a_large_conflict).await;
    assert_eq!(claim(&store, 7).await.unwrap().content(), Some(&large(0)));
    assert_eq!(keys(&bucket), [KEY]);

    bucket.lock().unwrap().objects.insert(SIDE_KEY.to_owned(), b"announcement".into());
    claim(&store, 8).await.unwrap();
    assert_eq!(bucket.lock().unwrap().objects[SIDE_KEY], b"announcement", "another claim has created it");
}

#[tokio::test]
async fn store_that_hangs_up_on_the_probe_is_refused_unless_it_compares_versions() {
    for if_match in [IfMatch::Ignored, IfMatch::OnlyExistence] {
        for fault in RESETS {
            let bucket = bucket_with_large_object(if_match);
            let store =
                s3_mock::start(&bucket, move |_, put| (put.body.len() >= LARGE).then_some(fault)).await;
            let error = claim(&store, 7).await.unwrap_err();
            assert!(matches!(error, FenceError::Store(Error::NotSupported { .. })), "{if_match:?}: {error}");
            assert_eq!(keys(&bucket), [KEY]);
            assert_eq!(bucket.lock().unwrap().objects[KEY], large(0));
        }
    }
}

#[tokio::test]
async fn store_is_not_refused_if_another_claim_deletes_the_object_of_the_probe() {
    let bucket = bucket_with_large_object(IfMatch::EnforcedIfPresent);
    let side_puts = AtomicUsize::new(0);
    let store = s3_mock::start(&bucket, move |bucket, put| {
        if put.key == SIDE_KEY && side_puts.fetch_add(1, SeqCst) == 1 {
            bucket.objects.remove(SIDE_KEY);
        }
        hang_up_on_a_large_conflict(bucket, put)
    });
    claim(&store.await, 7).await.unwrap();
}

#[tokio::test]
async fn claim_names_the_object_of_the_probe_if_it_is_denied() {
    let bucket = bucket_with_large_object(IfMatch::Enforced);
    let store = s3_mock::start(&bucket, |bucket, put| {
        (put.key == SIDE_KEY).then_some(Fault::Denied).or(hang_up_on_a_large_conflict(bucket, put))
    });
    let error = claim(&store.await, 7).await.unwrap_err();
    assert!(matches!(&error, FenceError::Store(Error::PermissionDenied { path, .. }) if path == SIDE_KEY));
}

#[tokio::test]
async fn conflict_is_recognized_if_the_store_hangs_up_on_it() {
    let bucket = bucket_with_large_object(IfMatch::Enforced);
    let store = s3_mock::start(&bucket, hang_up_on_a_large_conflict).await;
    let mut one = claim(&store, 7).await.unwrap();
    let mut other = claim(&store, 7).await.unwrap();
    one.put(large(1)).await.unwrap();
    let earlier_version = bucket.lock().unwrap().objects[KEY].clone();
    assert!(matches!(other.put(large(2)).await, Err(FenceError::Conflict { .. })));
    one.put(large(2)).await.unwrap();

    // The object changes between the next claim's read and its put.
    let change = Mutex::new(Some(earlier_version));
    let store = s3_mock::start(&bucket, move |bucket, put| {
        if let Some(version) = change.lock().unwrap().take() {
            bucket.objects.insert(KEY.to_owned(), version);
        }
        hang_up_on_a_large_conflict(bucket, put)
    });
    assert_eq!(claim(&store.await, 8).await.unwrap().content(), Some(&large(1)));
    assert!(other.put(large(3)).await.unwrap_err().is_refused());
}
