//! The fence and its options.

use std::fmt;
use std::sync::Arc;

use object_store::path::Path;
use object_store::{Attributes, Error, ObjectStore, TagSet};

use super::backend::Backend;
use super::claimed::FencedObject;
use super::envelope::MAX_NAME_BYTES;
use super::probe::Probes;
use crate::error::FenceError;
use crate::scope::Scope;
use crate::token::Token;

/// A fence for individual objects. Each object stores its mark in a header line and is only changed by
/// conditional puts.
///
/// The [store](Self#which-stores-work) must support conditional puts by `ETag` or version.
///
/// Other readers must skip the first line or use [`content_of`](crate::content_of). A claim refuses an
/// existing object without that line, unless you [adopt](Self::adopt_unfenced) it.
///
/// The mark cannot be in the metadata, because S3's `ETag` is a digest of the body alone (for a single-part put without
/// KMS). A claim that changed only metadata would keep the `ETag`, and the previous holder's conditional put would
/// succeed.
///
/// Requests use the timeouts of the store's client.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use std::sync::Arc;
///
/// use leasehold_fencing::{FenceError, ObjectFence, Token};
/// use object_store::{memory::InMemory, path::Path};
///
/// let fence = ObjectFence::new(Arc::new(InMemory::new()), "reports");
/// let path = Path::from("reports/today");
/// let mut old = fence.claim(&Token::new("reports", 7, [1; 16])?, &path).await?;
/// old.put("draft").await?;
///
/// let new = fence.claim(&Token::new("reports", 8, [2; 16])?, &path).await?;
/// assert_eq!(new.content().unwrap(), "draft");
/// assert!(matches!(old.put("late").await, Err(FenceError::Stale { .. })));
/// # Ok(()) }
/// ```
///
/// # Which stores work
///
/// | Store | Result |
/// |---|---|
/// | SeaweedFS 4.18, MinIO of January 2025, `object_store`'s `InMemory` | These work, and this crate's tests cover them. On that MinIO, a put recreates a deleted object instead of failing with [`NoClaim`](FenceError::NoClaim). |
/// | Versity Gateway 1.8, Azurite 3.37 | These worked in separate trials. The tests do not cover them. |
/// | Garage 2.2 | Refused, because it [ignores conditions](Self#stores-that-ignore-conditions). |
/// | The local file system | Refused, because it has no conditional updates. |
/// | SeaweedFS 4.09, and moto 5.2 in server mode | Accepted, but **not safe**, because their conditional puts are not atomic. moto lost a confirmed put in 7 of 3,000 races. |
/// | Amazon S3, Google Cloud Storage, Azure | Not tested. They offer conditional puts. |
///
/// The fence cannot detect whether a store checks the condition and writes in one atomic step. To test another store,
/// run [`conformance`](crate::conformance()) on it. That needs an adapter, because `ObjectFence` is not a
/// [`FencedStore`](crate::FencedStore): implement that trait with one object for each resource.
///
/// **Reads must not be cached.** Google Cloud Storage can serve a public object from its cache, and so can a proxy. Later
/// claims then fail. A holder's second claim can also return outdated content.
/// Set `Cache-Control: no-store` through [`attributes`](Self::attributes).
///
/// # Stale holders
///
/// A claim changes the object's version, so a put that was in flight at that time is rejected however late
/// it arrives. A paused holder never blocks a newer one.
///
/// A stale holder that puts without a pause can win every race against a claim. If the previous holder has
/// made eight puts or more, a claim therefore watches the object with up to four HEAD requests. If the object
/// is still changing, the claim announces itself in the temporary object `<path>.leasehold-claim`. A holder
/// reads that object before every eighth put, and fails with `Stale` if a newer token is waiting.
/// If nothing stops the stale holder, the claim fails after 64 conflicts.
///
/// # Maintenance
///
/// The mark is part of the object, so whatever removes, replaces or copies the object does the same to the mark.
///
/// | Event | Effect | Remedy |
/// |---|---|---|
/// | The object is deleted, overwritten without the fence, or restored from before the claim | A stale holder can claim, unless the object now has content without a header and is not [adopted](Self::adopt_unfenced). The valid holder's put fails with [`NoClaim`](FenceError::NoClaim), except after a deletion on [MinIO](Self#which-stores-work). | Use [`FencedObject::delete`] and [`FencedObject::put`], which keep the mark. |
/// | A lifecycle rule expires the object | The same | Expire objects only when they are older than any holder can be paused. |
/// | The object is copied to a path of another lock, or its lock gets another name or prefix | Claims fail with [`WrongResource`](FenceError::WrongResource). | Copy only the [content](crate::content_of). After a change of name, stop all holders of the old lock and remove the first line. Then [adopt](Self::adopt_unfenced) the object. |
/// | The first claim fails or is cancelled | An object without content may remain. | None is needed. The next claim uses it. |
///
/// # Stores that ignore conditions
///
/// Some S3-compatible stores and proxies accept a put whatever its condition. The fence detects them by
/// writing the object back unchanged with a condition that cannot hold. The first claim tests `If-Match`,
/// and the first claim that creates an object tests `If-None-Match`. Clones share the results.
///
/// A working store rejects these puts. If the store accepts one, that claim and all later calls fail with
/// [`Error::NotSupported`]. Like any put to such a store, the accepted one can overwrite a concurrent write.
///
/// Some stores, such as Versity Gateway, close the connection if the condition of a large put fails, so the reply is lost.
/// The fence then tests `If-Match` with empty puts to the temporary object `<path>.leasehold-claim`. Concurrent claims can
/// leave that object behind, which is harmless.
///
/// # Cost and permissions
///
/// A claim downloads the whole object and uploads it again, which creates a new version. It keeps the content
/// type, language and disposition, the cache control and the user metadata. `object_store` cannot read tags or
/// the storage class, so set them with [`tags`](Self::tags) and [`attributes`](Self::attributes). Anything else, such as an
/// ACL, is reset as by any put.
///
/// Google Cloud Storage allows one write a second to an object, and a claim is a write. `object_store` retries a
/// throttled request (HTTP 429), so a put right after a claim or another put can take a second or more. Its default
/// `RetryConfig` retries for at least that long; with a shorter one, the call can fail with `Store`.
///
/// | S3 permission | Needed for |
/// |---|---|
/// | `s3:GetObject`, `s3:PutObject` | Every claim and put. |
/// | `s3:ListBucket` | Claiming an object that does not exist. Without it, S3 replies 403 instead of 404. |
/// | `s3:PutObjectTagging` | [`tags`](Self::tags) |
/// | `s3:GetObject`, `s3:PutObject` and `s3:DeleteObject` on `<path>.leasehold-claim` | Optional on most stores. Without the first two, a busy stale holder can make a claim fail. Without `s3:PutObject`, the claim of a large object fails on a store that [closes the connection](Self#stores-that-ignore-conditions) of the probe. Without `s3:DeleteObject`, the temporary object stays, which is harmless. |
///
/// # Lost replies
///
/// `object_store` retries automatically, and the fence repeats a put once if its connection breaks. A retry can conflict
/// with its own first attempt. Every put therefore has an ID, and after a conflict the fence reads the object to see
/// whether its put was applied.
///
/// If a newer holder has claimed in the meantime, the put is reported as stale even if it was applied. In that case the
/// newer holder has seen its content. If another task with the same token has put in the meantime, the put fails with
/// [`Conflict`](FenceError::Conflict), again even if it was applied.
#[doc(alias("S3Fence", "BlobFence"))]
#[derive(Clone)]
pub struct ObjectFence {
    backend: Backend,
    probes: Arc<Probes>,
    scope: Scope,
    adopts: bool,
}

impl ObjectFence {
    /// Creates a fence for tokens in [`scope`](crate#terms).
    #[must_use]
    pub fn new(store: Arc<dyn ObjectStore>, scope: impl Into<Arc<str>>) -> Self {
        let backend = Backend { store, tags: TagSet::default(), attributes: Attributes::new() };
        Self { backend, probes: Arc::default(), scope: Scope::new(scope), adopts: false }
    }

    /// Lets a claim take over an existing object that has no header line. By default, a claim refuses such an object
    /// unless it is empty.
    ///
    /// The claim keeps the content, and puts the header line before it. **All readers must then skip that line,** as
    /// [`content_of`](crate::content_of) does. The claim also removes the attribute `Content-Encoding`, which no longer
    /// describes the body. Compressed content stays compressed.
    ///
    /// # Examples
    ///
    /// ```
    /// # let store = std::sync::Arc::new(object_store::memory::InMemory::new());
    /// let fence = leasehold_fencing::ObjectFence::new(store, "reports").adopt_unfenced();
    /// ```
    #[must_use]
    pub fn adopt_unfenced(mut self) -> Self {
        self.adopts = true;
        self
    }

    /// Sets the tags that every claim and put writes. By default, they remove the object's tags, because
    /// `object_store` cannot read them.
    ///
    /// For objects that need different tags, call this on clones of the fence.
    ///
    /// # Examples
    ///
    /// ```
    /// # let store = std::sync::Arc::new(object_store::memory::InMemory::new());
    /// let mut tags = object_store::TagSet::default();
    /// tags.push("team", "sales");
    /// let fence = leasehold_fencing::ObjectFence::new(store, "reports").tags(tags);
    /// ```
    #[must_use]
    pub fn tags(mut self, tags: TagSet) -> Self {
        self.backend.tags = tags;
        self
    }

    /// Sets attributes that every claim and put writes. The object keeps its other attributes. Metadata keys are compared
    /// case-insensitively.
    ///
    /// Use this for the storage class, which `object_store` cannot read and a put would otherwise reset, and to
    /// [prevent caching](Self#which-stores-work).
    ///
    /// # Examples
    ///
    /// ```
    /// # let store = std::sync::Arc::new(object_store::memory::InMemory::new());
    /// use object_store::{Attribute, Attributes};
    ///
    /// let attributes = Attributes::from_iter([
    ///     (Attribute::StorageClass, "STANDARD_IA"),
    ///     (Attribute::CacheControl, "no-store"),
    /// ]);
    /// let fence = leasehold_fencing::ObjectFence::new(store, "reports").attributes(attributes);
    /// ```
    #[must_use]
    #[doc(alias = "storage_class")]
    pub fn attributes(mut self, attributes: Attributes) -> Self {
        self.backend.attributes = attributes;
        self
    }

    /// Raises the object's mark and reads its content. Creates the object without content if it does not
    /// exist.
    ///
    /// # Errors
    ///
    /// - [`Stale`](FenceError::Stale) or [`Duplicate`](FenceError::Duplicate) if the token is rejected.
    /// - [`WrongResource`](FenceError::WrongResource) if the token is outside the scope, or the object's
    ///   mark belongs to another resource.
    /// - [`NameTooLong`](FenceError::NameTooLong) if the resource name exceeds 1,024 bytes.
    /// - [`Store`](FenceError::Store) if the store fails, in which case the mark may have been raised.
    ///   The error is [`Error::NotSupported`] if the store [ignores conditions](Self#stores-that-ignore-conditions).
    /// - `Store` with [`Error::AlreadyExists`] if the object has content but no header line, and the fence does not
    ///   [adopt](Self::adopt_unfenced) it. The object is unchanged.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the mark may have been raised.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let fence = ObjectFence::new(std::sync::Arc::new(object_store::memory::InMemory::new()), "reports");
    /// # let token = Token::new("reports", 7, [1; 16])?;
    /// let report = fence.claim(&token, &"reports/today".into()).await?;
    /// assert_eq!(report.content(), None);
    /// # Ok(()) }
    /// ```
    pub async fn claim(&self, token: &Token, path: &Path) -> Result<FencedObject, FenceError<Error>> {
        self.scope.check(token)?;
        let length = token.resource().len();
        if length > MAX_NAME_BYTES {
            return Err(FenceError::NameTooLong { length, limit: MAX_NAME_BYTES });
        }
        FencedObject::claim(self.backend.clone(), Arc::clone(&self.probes), token, path, self.adopts).await
    }
}

impl fmt::Debug for ObjectFence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ObjectFence").field("scope", &self.scope).finish_non_exhaustive()
    }
}
