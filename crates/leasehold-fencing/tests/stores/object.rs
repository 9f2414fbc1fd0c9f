//! Tests fenced objects on an in-memory store that can lose replies and computes `ETag`s like S3.

use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use futures_util::FutureExt;
use futures_util::stream::BoxStream;
use leasehold_fencing::{FenceError, ObjectFence, conformance, content_of};
use leasehold_testdb::object_store::FencedObjectStore;
use leasehold_testdb::tokens::token;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{
    Attribute, Attributes, CopyOptions, Error, Extensions, GetOptions, GetResult, ListResult,
    MultipartUpload, ObjectMeta, ObjectStore, ObjectStoreExt, PutMode, PutMultipartOptions, PutOptions,
    PutPayload, PutResult, Result,
};
use tokio::sync::Mutex;

use crate::support::s3_mock::e_tag;

/// The faults to inject into the next put.
#[derive(Debug, Default)]
struct Faults {
    /// The put is applied, but its reply is lost.
    lose_reply: AtomicBool,
    /// The put is applied and then retried by the client, so the retry fails its condition.
    repeat: AtomicBool,
    /// The put is not applied, and fails with an error that does not say so.
    lose_put: AtomicBool,
    /// This put and all later ones fail with a conflict, as for an immutable object.
    refuse_all: AtomicBool,
    /// Every conditional update fails as in `LocalFileSystem`.
    lacks_updates: AtomicBool,
    puts: AtomicU32,
}

/// `InMemory` numbers its versions. This store uses a digest of the body as the `ETag`, as S3 does.
#[derive(Debug, Default)]
struct Unreliable {
    inner: InMemory,
    faults: Faults,
    serial: Mutex<()>,
}

impl fmt::Display for Unreliable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Unreliable")
    }
}

fn conflict(path: &Path) -> Error {
    Error::Precondition { path: path.to_string(), source: "changed".into() }
}

fn lost() -> Error {
    Error::Generic { store: "Unreliable", source: "the reply is lost".into() }
}

impl Unreliable {
    async fn e_tag_of(&self, path: &Path) -> Option<String> {
        let body = self.inner.get(path).await.ok()?.bytes().await.ok()?;
        Some(e_tag(&body))
    }
}

#[async_trait::async_trait]
impl ObjectStore for Unreliable {
    async fn put_opts(&self, path: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        if let PutMode::Update(version) = &options.mode {
            if self.faults.lacks_updates.load(Ordering::SeqCst) {
                return Err(Error::NotImplemented {
                    operation: "update".into(),
                    implementer: self.to_string(),
                });
            }
            // The client of S3 sends no request in this case.
            if version.e_tag.is_none() {
                return Err(Error::Generic { store: "Unreliable", source: "ETag required".into() });
            }
        }
        tokio::task::yield_now().await;
        let _guard = self.serial.lock().await;
        self.faults.puts.fetch_add(1, Ordering::SeqCst);
        if self.faults.lose_put.swap(false, Ordering::SeqCst) {
            return Err(lost());
        }
        if self.faults.refuse_all.load(Ordering::SeqCst) {
            return Err(Error::AlreadyExists { path: path.to_string(), source: "it is immutable".into() });
        }
        let current = self.e_tag_of(path).await;
        match &options.mode {
            PutMode::Overwrite => {}
            PutMode::Create if current.is_none() => {}
            PutMode::Update(version) if current.is_some() && version.e_tag == current => {}
            PutMode::Create => {
                return Err(Error::AlreadyExists { path: path.to_string(), source: "exists".into() });
            }
            PutMode::Update(_) => return Err(conflict(path)),
        }
        self.inner.put(path, payload).await?;
        if self.faults.lose_reply.swap(false, Ordering::SeqCst) {
            return Err(lost());
        }
        if self.faults.repeat.swap(false, Ordering::SeqCst) {
            return Err(conflict(path));
        }
        Ok(PutResult { e_tag: self.e_tag_of(path).await, version: None, extensions: Extensions::default() })
    }

    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        tokio::task::yield_now().await;
        let _guard = self.serial.lock().await;
        let mut object = self.inner.get_opts(path, options).await?;
        object.meta.e_tag = self.e_tag_of(path).await;
        Ok(object)
    }

    async fn put_multipart_opts(&self, _: &Path, _: PutMultipartOptions) -> Result<Box<dyn MultipartUpload>> {
        unreachable!()
    }

    async fn get_ranges(&self, _: &Path, _: &[Range<u64>]) -> Result<Vec<bytes::Bytes>> {
        unreachable!()
    }

    fn delete_stream(&self, locations: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        self.inner.delete_stream(locations)
    }

    fn list(&self, _: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        unreachable!()
    }

    async fn list_with_delimiter(&self, _: Option<&Path>) -> Result<ListResult> {
        unreachable!()
    }

    async fn copy_opts(&self, _: &Path, _: &Path, _: CopyOptions) -> Result<()> {
        unreachable!()
    }
}

fn store() -> (Arc<Unreliable>, ObjectFence) {
    let store = Arc::new(Unreliable::default());
    (Arc::clone(&store), ObjectFence::new(store, "reports"))
}

#[tokio::test]
async fn objects_conform() {
    conformance(&FencedObjectStore::new(Arc::new(InMemory::new()), "run"), "run").await.unwrap();
    conformance(&FencedObjectStore::new(Arc::new(Unreliable::default()), "run"), "run").await.unwrap();
}

#[tokio::test]
async fn claim_changes_a_digest_etag() {
    let (_, fence) = store();
    let path = Path::from("today");
    let mut old = fence.claim(&token("reports", 7, 1), &path).await.unwrap();
    assert_eq!(old.content(), None);
    old.put("first").await.unwrap();
    old.put("second").await.unwrap();
    old.put("second").await.unwrap();
    let mut new = fence.claim(&token("reports", 8, 2), &path).await.unwrap();
    assert_eq!(new.content().unwrap().as_ref(), b"second");
    let late = old.put("second").await;
    assert!(matches!(late, Err(FenceError::Stale { .. })), "{late:?}");
    new.put("third").await.unwrap();
    let late = old.put("late").await;
    assert!(matches!(late, Err(FenceError::Stale { .. })), "{late:?}");
    let duplicate = fence.claim(&token("reports", 8, 3), &path).await;
    assert!(matches!(duplicate, Err(FenceError::Duplicate { .. })), "{duplicate:?}");
    let other = fence.claim(&token("reports/other", 99, 3), &path).await;
    assert!(matches!(other, Err(FenceError::WrongResource { .. })), "{other:?}");
}

#[tokio::test]
async fn own_put_with_a_lost_reply_is_not_a_conflict() {
    let (store, fence) = store();
    let path = Path::from("today");
    store.faults.repeat.store(true, Ordering::SeqCst);
    let mut object = fence.claim(&token("reports", 7, 1), &path).await.unwrap();
    for fault in [&store.faults.repeat, &store.faults.lose_reply] {
        fault.store(true, Ordering::SeqCst);
        let before = store.faults.puts.load(Ordering::SeqCst);
        object.put("value").await.unwrap();
        assert_eq!(store.faults.puts.load(Ordering::SeqCst), before + 1, "an applied put is not sent again");
        assert_eq!(object.content().unwrap().as_ref(), b"value");
    }
    // The outcome of a lost put is unknown to the caller, and a retry succeeds.
    store.faults.lose_put.store(true, Ordering::SeqCst);
    assert!(matches!(object.put("other").await, Err(FenceError::Store(_))));
    assert_eq!(object.content().unwrap().as_ref(), b"value");
    object.put("other").await.unwrap();
    // Another holder's put is not mistaken for this holder's own.
    store.faults.lose_reply.store(true, Ordering::SeqCst);
    let newer = fence.claim(&token("reports", 8, 2), &path).await;
    assert!(matches!(newer, Err(FenceError::Store(_))), "the claim's reply was lost: {newer:?}");
    let late = object.put("late").await;
    assert!(matches!(late, Err(FenceError::Stale { .. })), "{late:?}");
}

#[tokio::test]
async fn put_replaces_only_what_its_handle_has_read_or_written() {
    let (store, fence) = store();
    let path = Path::from("today");
    let ours = token("reports", 7, 1);
    let mut one = fence.claim(&ours, &path).await.unwrap();
    let mut other = fence.claim(&ours, &path).await.unwrap();
    one.put("a").await.unwrap();
    for result in [other.put("b").await, other.put("b").await, other.delete().await] {
        let error = result.unwrap_err();
        assert!(matches!(error, FenceError::Conflict { .. }), "{error:?}");
        assert!(error.to_string().contains("claim again"), "{error}");
    }
    let mut other = fence.claim(&ours, &path).await.unwrap();
    assert_eq!(other.content().unwrap(), "a");
    other.put("ab").await.unwrap();

    let edited = [&body_of(&store, &path).await[..], b"c"].concat();
    store.put(&path, edited.into()).await.unwrap();
    assert!(matches!(other.put("abd").await, Err(FenceError::Conflict { .. })));
}

#[tokio::test]
async fn put_replaces_a_dropped_put_of_its_own_handle() {
    let (store, fence) = store();
    let path = Path::from("today");
    let mut object = fence.claim(&token("reports", 7, 1), &path).await.unwrap();
    store.faults.lose_reply.store(true, Ordering::SeqCst);
    let mut put = Box::pin(object.put("dropped"));
    while store.faults.lose_reply.load(Ordering::SeqCst) {
        assert!((&mut put).now_or_never().is_none());
    }
    drop(put);
    assert_eq!(content_of(&body_of(&store, &path).await).unwrap(), "dropped");
    object.put("next").await.unwrap();
    assert_eq!(content_of(&body_of(&store, &path).await).unwrap(), "next");
}

#[tokio::test]
async fn claim_refuses_an_object_without_a_header_unless_it_is_empty() {
    let store = Arc::new(InMemory::new());
    let fence = ObjectFence::new(store.clone(), "reports");
    let path = Path::from("today");
    let ours = token("reports", 7, 1);
    let gzip = Attributes::from_iter([(Attribute::ContentEncoding, "gzip")]);
    let written = store.put_opts(&path, vec![0x1f, 0x8b].into(), gzip.clone().into()).await.unwrap();
    let error = fence.claim(&ours, &path).await.unwrap_err();
    assert!(matches!(error, FenceError::Store(Error::AlreadyExists { .. })), "{error:?}");
    assert!(error.to_string().contains("adopt_unfenced"), "{error}");
    let stored = store.get(&path).await.unwrap();
    assert_eq!((stored.meta.e_tag, stored.attributes), (written.e_tag, gzip));

    store.put(&path, PutPayload::new()).await.unwrap();
    assert_eq!(fence.claim(&ours, &path).await.unwrap().content().unwrap(), "");
}

#[tokio::test]
async fn claim_leaves_nothing_in_a_store_without_conditional_updates() {
    let (store, fence) = store();
    store.faults.lacks_updates.store(true, Ordering::SeqCst);
    let error = fence.claim(&token("reports", 7, 1), &Path::from("today")).await.unwrap_err();
    assert!(matches!(error, FenceError::Store(Error::NotImplemented { .. })), "{error:?}");
    assert_eq!(store.inner.list_with_delimiter(None).await.unwrap().objects, []);
}

#[tokio::test]
async fn keeps_unfenced_content_and_detects_unfenced_writes() {
    let (store, fence) = store();
    let fence = fence.adopt_unfenced();
    let path = Path::from("today");
    store.put(&path, "plain".into()).await.unwrap();
    let mut object = fence.claim(&token("reports", 7, 1), &path).await.unwrap();
    assert_eq!(object.content().unwrap().as_ref(), b"plain");
    object.put("ours").await.unwrap();
    let body = store.get(&path).await.unwrap().bytes().await.unwrap();
    assert_eq!(content_of(&body).unwrap().as_ref(), b"ours");
    store.put(&path, "unfenced write".into()).await.unwrap();
    assert!(matches!(object.put("again").await, Err(FenceError::NoClaim { .. })));
    store.delete(&path).await.unwrap();
    assert!(matches!(object.put("again").await, Err(FenceError::NoClaim { .. })));
}

/// One task notices the loss and claims again. The other task's claim must stay invalid.
#[tokio::test]
async fn reports_a_lost_claim_to_every_task() {
    let (store, fence) = store();
    let path = Path::from("today");
    let ours = token("reports", 7, 1);
    let mut one = fence.claim(&ours, &path).await.unwrap();
    one.put("10").await.unwrap();
    let mut other = fence.claim(&ours, &path).await.unwrap();
    other.put("11").await.unwrap();
    store.delete(&path).await.unwrap();
    assert!(matches!(one.put("13").await, Err(FenceError::NoClaim { .. })));
    assert_eq!(fence.claim(&ours, &path).await.unwrap().content(), None);
    assert!(matches!(other.put("14").await, Err(FenceError::NoClaim { .. })));
}

#[tokio::test]
async fn preserves_attributes() {
    let store = Arc::new(InMemory::new());
    let fence = ObjectFence::new(store.clone(), "reports").adopt_unfenced();
    let path = Path::from("today");
    let json = Attributes::from_iter([(Attribute::ContentType, "application/json")]);
    let options = PutOptions { attributes: json.clone(), ..PutOptions::default() };
    store.put_opts(&path, "{}".into(), options).await.unwrap();
    let mut object = fence.claim(&token("reports", 7, 1), &path).await.unwrap();
    object.put("[]").await.unwrap();
    assert_eq!(store.get(&path).await.unwrap().attributes, json);
}

/// S3 returns the keys of metadata in lower case, whereas the in-memory store keeps their case.
#[tokio::test]
async fn metadata_of_the_fence_replaces_a_stored_key_in_any_case() {
    let metadata = |pairs: [(&'static str, &'static str); 2]| {
        Attributes::from_iter(pairs.map(|(key, value)| (Attribute::Metadata(key.into()), value)))
    };
    for stored_key in ["owner", "Owner", "OWNER"] {
        let store = Arc::new(InMemory::new());
        let path = Path::from("today");
        let attributes = metadata([(stored_key, "old"), ("team", "sales")]);
        store.put_opts(&path, "{}".into(), attributes.into()).await.unwrap();
        let owner = Attributes::from_iter([(Attribute::Metadata("Owner".into()), "new")]);
        let fence = ObjectFence::new(store.clone(), "reports").adopt_unfenced().attributes(owner);
        let expected = metadata([("Owner", "new"), ("team", "sales")]);

        let mut object = fence.claim(&token("reports", 7, 1), &path).await.unwrap();
        assert_eq!(store.get(&path).await.unwrap().attributes, expected);
        object.put("[]").await.unwrap();
        assert_eq!(store.get(&path).await.unwrap().attributes, expected);
    }
}

#[tokio::test]
async fn error_after_too_many_conflicts_has_the_reason_of_the_store() {
    let (store, fence) = store();
    let path = Path::from("today");
    let mut object = fence.claim(&token("reports", 7, 1), &path).await.unwrap();
    store.faults.refuse_all.store(true, Ordering::SeqCst);
    let put = object.put("value").await.unwrap_err();
    let claim = fence.claim(&token("reports", 8, 2), &path).await.unwrap_err();
    for error in [put, claim] {
        assert!(matches!(error, FenceError::Store(Error::Precondition { .. })), "{error:?}");
        let text = error.to_string();
        assert!(text.contains("too many conflicting writes") && text.contains("it is immutable"), "{text}");
    }
}

/// The stale holder puts between any two requests of the claim, from two handles in turn.
#[tokio::test]
async fn announced_claim_stops_a_busy_holder() {
    for cancel in [false, true] {
        let (store, fence) = store();
        let path = Path::from("today");
        let old = token("reports", 7, 1);
        let new = token("reports", 8, 2);
        let mut handles = [fence.claim(&old, &path).await.unwrap(), fence.claim(&old, &path).await.unwrap()];
        let mut claim = Box::pin(fence.claim(&new, &path));
        let mut last = 0;
        let mut refusals = 0;
        let mut turn = 0;
        while refusals < handles.len() {
            turn = 1 - turn;
            match handles[turn].put(vec![last + 1]).await {
                Ok(()) => {
                    last += 1;
                    refusals = 0;
                    let outcome = (&mut claim).now_or_never();
                    assert!(outcome.is_none(), "the claim gave up: {outcome:?}");
                }
                Err(FenceError::Conflict { .. }) => {
                    handles[turn] = fence.claim(&old, &path).await.unwrap();
                    // The same handle tries again.
                    turn = 1 - turn;
                }
                Err(error) => {
                    assert_eq!(error.stored(), Some(new.mark()));
                    refusals += 1;
                }
            }
        }
        if cancel {
            claim = Box::pin(fence.claim(&new, &path));
        }
        assert_eq!(claim.await.unwrap().content().unwrap().as_ref(), [last]);
        assert_eq!(store.get(&Path::from("today.leasehold-claim")).await.is_ok(), cancel);

        // An announcement that was left behind does not affect a later claim, even with a lower token.
        store.delete(&path).await.unwrap();
        let mut object = fence.claim(&old, &path).await.unwrap();
        for value in 0..20 {
            object.put(vec![value]).await.unwrap();
        }
    }
}

async fn body_of(store: &Unreliable, path: &Path) -> bytes::Bytes {
    store.get(path).await.unwrap().bytes().await.unwrap()
}

#[tokio::test]
async fn deleted_content_cannot_be_recreated_by_a_stale_holder() {
    let (store, fence) = store();
    let path = Path::from("today");
    let mut old = fence.claim(&token("reports", 7, 1), &path).await.unwrap();
    old.put("draft").await.unwrap();
    let mut new = fence.claim(&token("reports", 8, 2), &path).await.unwrap();
    assert!(old.delete().await.unwrap_err().is_refused());

    store.faults.lose_reply.store(true, Ordering::SeqCst);
    new.delete().await.unwrap();
    assert_eq!(new.content(), None);
    assert_eq!(content_of(&body_of(&store, &path).await), None);
    assert!(old.put("late").await.unwrap_err().is_refused());
    assert!(fence.claim(old.token(), &path).await.unwrap_err().is_refused());

    new.put("again").await.unwrap();
    assert_eq!(content_of(&body_of(&store, &path).await).unwrap(), "again");
}

#[tokio::test]
async fn first_claim_that_fails_at_any_put_can_be_repeated() {
    let path = Path::from("today");
    let ours = token("reports", 8, 2);
    // The first claim creates the object, and then sends two probes.
    for puts_before_fault in 0..3 {
        for is_applied in [false, true] {
            let (store, fence) = store();
            let mut claim = Box::pin(fence.claim(&ours, &path));
            while store.faults.puts.load(Ordering::SeqCst) < puts_before_fault {
                assert!((&mut claim).now_or_never().is_none());
            }
            if is_applied {
                // The caller gives up after the store has handled the put.
                while store.faults.puts.load(Ordering::SeqCst) == puts_before_fault {
                    (&mut claim).now_or_never();
                }
                drop(claim);
            } else {
                store.faults.lose_put.store(true, Ordering::SeqCst);
                assert!(matches!(claim.await, Err(FenceError::Store(_))));
            }
            let mut object = fence.claim(&ours, &path).await.unwrap();
            assert_eq!(object.content(), None);
            object.put("value").await.unwrap();
            assert!(fence.claim(&token("reports", 7, 1), &path).await.unwrap_err().is_refused());
        }
    }
}

#[tokio::test]
async fn mark_survives_a_conversion_to_windows_line_endings() {
    let (store, fence) = store();
    let path = Path::from("today");
    fence.claim(&token("reports", 8, 2), &path).await.unwrap().put("line\n").await.unwrap();
    let text = String::from_utf8(body_of(&store, &path).await.into()).unwrap();
    store.put(&path, text.replace('\n', "\r\n").into()).await.unwrap();

    assert!(fence.claim(&token("reports", 7, 1), &path).await.unwrap_err().is_refused());
    let next = fence.claim(&token("reports", 9, 3), &path).await.unwrap();
    assert_eq!(next.content().unwrap(), "line\r\n");
}

#[tokio::test]
async fn copy_belongs_to_the_original_lock_until_its_header_is_removed() {
    let (store, fence) = store();
    let original = Path::from("draft");
    let copy = Path::from("final");
    fence.claim(&token("reports/draft", 8, 2), &original).await.unwrap().put("text").await.unwrap();
    let body = body_of(&store, &original).await;
    store.put(&copy, body.clone().into()).await.unwrap();

    let ours = token("reports/final", 9, 3);
    let refused = fence.claim(&ours, &copy).await.unwrap_err();
    assert!(matches!(&refused, FenceError::WrongResource { scope, .. } if &**scope == "reports/draft"));
    store.put(&copy, content_of(&body).unwrap().into()).await.unwrap();
    assert_eq!(fence.adopt_unfenced().claim(&ours, &copy).await.unwrap().content().unwrap(), "text");
}
