//! Claims and conditional puts.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use object_store::path::Path;
use object_store::{Attribute, Attributes, Error, ObjectStoreExt, PutMode, UpdateVersion};

use super::announcement::{self, CHECK_INTERVAL};
use super::backend::{Backend, Snapshot, is_broken_connection, is_conflict};
use super::envelope::Envelope;
use super::probe::Probes;
use crate::claim_id::random_id;
use crate::error::FenceError;
use crate::token::Token;
use crate::verdict::{Mark, Verdict};

/// The limit on consecutive conflicts. This many indicate a persistent problem.
const MAX_CONFLICTS: u32 = 64;

/// A claimed object, returned by [`ObjectFence::claim`](crate::ObjectFence::claim). See [`put`](Self::put)
/// for an example.
pub struct FencedObject {
    backend: Backend,
    probes: Arc<Probes>,
    path: Path,
    token: Token,
    /// The ID of the claim that raised the mark. It comes from another task if that task claimed first
    /// with the same token.
    claim_id: String,
    /// Distinguishes this handle's puts from those of other tasks with the same claim.
    handle_id: String,
    put_count: u64,
    /// The version that the next put replaces, or `None` if the object does not exist.
    version: Option<UpdateVersion>,
    /// The ID of the put that wrote `version`, or `None` if that version has no header.
    put_id: Option<String>,
    /// The number of puts between the claim and `version`, by all handles.
    generation: u64,
    /// The content type, metadata and other attributes, which every put preserves.
    attributes: Attributes,
    content: Option<Bytes>,
}

impl FencedObject {
    pub(super) async fn claim(
        backend: Backend,
        probes: Arc<Probes>,
        token: &Token,
        path: &Path,
        adopts: bool,
    ) -> Result<Self, FenceError<Error>> {
        probes.check().map_err(FenceError::Store)?;
        probes.require_updates(&backend, path).await.map_err(FenceError::Store)?;
        let mut object = Self {
            backend,
            probes,
            path: path.clone(),
            token: token.clone(),
            claim_id: random_id(token),
            handle_id: random_id(token),
            put_count: 0,
            version: None,
            put_id: None,
            generation: 0,
            attributes: Attributes::default(),
            content: None,
        };
        let mut announced = false;
        let claimed = object.raise_mark(adopts, &mut announced).await;
        if announced {
            announcement::delete(&*object.backend.store, path).await;
        }
        claimed.map(|()| object)
    }

    /// Returns the token of this claim.
    #[must_use]
    pub fn token(&self) -> &Token {
        &self.token
    }

    /// Returns the content as of the claim or the last put, or `None` if the object has never been
    /// written or its content was [deleted](Self::delete).
    #[must_use]
    pub fn content(&self) -> Option<&Bytes> {
        self.content.as_ref()
    }

    /// Replaces the content that this handle has last read or written.
    ///
    /// # Errors
    ///
    /// - [`Stale`](FenceError::Stale) or [`Duplicate`](FenceError::Duplicate) if the token is rejected.
    /// - [`Conflict`](FenceError::Conflict) if another handle of the same hold has put since then. This handle cannot put
    ///   any more, so claim again.
    /// - [`NoClaim`](FenceError::NoClaim) if the object was deleted or overwritten without the fence.
    ///   Earlier reads are then invalid. [MinIO](crate::ObjectFence#which-stores-work) recreates a deleted object instead.
    /// - [`Store`](FenceError::Store) if the store fails. The put may have been applied, or may still be.
    ///   Putting the same content again is safe, but claiming again and repeating a change can apply it
    ///   twice.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the put may have been applied.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let fence = ObjectFence::new(std::sync::Arc::new(object_store::memory::InMemory::new()), "reports");
    /// # let token = Token::new("reports", 7, [1; 16])?;
    /// let mut report = fence.claim(&token, &"reports/today".into()).await?;
    /// report.put("42 orders").await?;
    /// assert_eq!(report.content().unwrap(), "42 orders");
    /// # Ok(()) }
    /// ```
    #[doc(alias = "write")]
    pub async fn put(&mut self, content: impl Into<Bytes>) -> Result<(), FenceError<Error>> {
        self.replace(Some(content.into())).await
    }

    /// Deletes the content, and keeps the mark and the attributes.
    ///
    /// The object stays in the store with only its header line. Deleting the object itself would delete the mark, and a
    /// stale holder could then create it again.
    ///
    /// # Errors
    ///
    /// See [`put`](Self::put).
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the content may have been deleted.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let fence = ObjectFence::new(std::sync::Arc::new(object_store::memory::InMemory::new()), "reports");
    /// # let token = Token::new("reports", 7, [1; 16])?;
    /// let mut report = fence.claim(&token, &"reports/today".into()).await?;
    /// report.delete().await?;
    /// assert_eq!(report.content(), None);
    /// # Ok(()) }
    /// ```
    #[doc(alias = "remove")]
    pub async fn delete(&mut self) -> Result<(), FenceError<Error>> {
        self.replace(None).await
    }

    async fn replace(&mut self, content: Option<Bytes>) -> Result<(), FenceError<Error>> {
        self.ensure_probed().await?;
        let mut last_refusal = None;
        for _ in 0..MAX_CONFLICTS {
            let generation = self.generation.wrapping_add(1);
            if generation.is_multiple_of(CHECK_INTERVAL) {
                let waiting = announcement::read(&*self.backend.store, &self.path, &self.claim_id).await;
                self.compare(waiting.as_ref())?;
            }
            let envelope = self.next_envelope(content.clone(), generation);
            let Err(error) = self.try_put(&envelope).await else { return Ok(()) };
            // The error does not show whether the put was applied, so read the object.
            let Ok(snapshot) = self.backend.get(&self.path).await else {
                return Err(FenceError::Store(error));
            };
            let snapshot = self.require_claim(snapshot)?;
            if snapshot.envelope.as_ref() == Some(&envelope) {
                self.update_from(Some(snapshot));
                return Ok(());
            }
            if !is_conflict(&error) && !self.is_hidden_conflict(&error, snapshot.version.e_tag.as_ref()) {
                return Err(FenceError::Store(error));
            }
            if !snapshot.envelope.as_ref().is_some_and(|stored| self.has_read_or_written(stored)) {
                return Err(FenceError::Conflict { ours: self.token.clone() });
            }
            self.update_from(Some(snapshot));
            last_refusal = Some(error);
        }
        Err(too_many_conflicts(&self.path, last_refusal))
    }

    async fn raise_mark(&mut self, adopts: bool, announced: &mut bool) -> Result<(), FenceError<Error>> {
        let mut last_refusal = None;
        for attempt in 1..=MAX_CONFLICTS {
            let snapshot = self.backend.get(&self.path).await.map_err(FenceError::Store)?;
            if !adopts && snapshot.as_ref().is_some_and(Snapshot::is_foreign) {
                return Err(foreign_object(&self.path));
            }
            let stored = snapshot.as_ref().and_then(|snapshot| snapshot.envelope.as_ref());
            let verdict = self.compare(stored.map(|stored| &stored.token))?;
            let stored_claim = stored.map(|stored| stored.claim_id().to_owned());
            if let Some(snapshot) = &snapshot {
                match self.probes.update(&self.backend, &self.path, snapshot).await {
                    // A repeated claim writes nothing, so it works with read-only credentials.
                    Err(Error::PermissionDenied { .. }) if verdict == Verdict::Same => {}
                    probed => probed.map_err(FenceError::Store)?,
                }
            }
            self.update_from(snapshot);
            if verdict == Verdict::Same {
                self.claim_id = stored_claim.unwrap_or_default();
                return Ok(());
            }
            // A holder with fewer puts cannot cause many conflicts.
            let busy_claim = stored_claim.filter(|_| self.generation >= CHECK_INTERVAL);
            let will_conflict = match (&busy_claim, &self.version) {
                (Some(_), Some(version)) if attempt == 1 => {
                    announcement::is_changing(&*self.backend.store, &self.path, version).await
                }
                _ => false,
            };
            if !will_conflict {
                match self.try_claim().await {
                    Err(error) if self.has_lost_a_race(&error).await => last_refusal = Some(error),
                    result => return result.map_err(FenceError::Store),
                }
            }
            // Repeat the announcement each time, because another claim may have replaced or deleted it.
            if let Some(claim_id) = busy_claim {
                *announced = true;
                announcement::write(&*self.backend.store, &self.path, &claim_id, &self.token).await;
            }
        }
        Err(too_many_conflicts(&self.path, last_refusal))
    }

    /// Writes the mark with the last known content.
    async fn try_claim(&mut self) -> Result<(), Error> {
        let creates = self.version.is_none();
        let envelope = self.next_envelope(self.content.clone(), 0);
        let version = self.try_put(&envelope).await?;
        if creates {
            let body = envelope.header();
            let created = Snapshot { version, attributes: Attributes::new(), body, envelope: Some(envelope) };
            self.probes.update(&self.backend, &self.path, &created).await?;
            self.probes.create(&self.backend, &self.path, &created).await?;
        }
        Ok(())
    }

    /// Fails if the store ignores conditions. Probes it if the claim was not permitted to.
    async fn ensure_probed(&self) -> Result<(), FenceError<Error>> {
        if self.probes.has_probed_update() {
            return self.probes.check().map_err(FenceError::Store);
        }
        let snapshot = self.require_claim(self.backend.get(&self.path).await.map_err(FenceError::Store)?)?;
        self.probes.update(&self.backend, &self.path, &snapshot).await.map_err(FenceError::Store)
    }

    fn compare(&self, stored: Option<&Token>) -> Result<Verdict, FenceError<Error>> {
        if let Some(other) = stored.filter(|stored| stored.resource() != self.token.resource()) {
            let scope = other.resource_arc();
            return Err(FenceError::WrongResource { ours: self.token.clone(), scope });
        }
        FenceError::unless_accepted(&self.token, stored.map(Mark::from))
    }

    /// Returns `snapshot` if it was written under this claim.
    fn require_claim(&self, snapshot: Option<Snapshot>) -> Result<Snapshot, FenceError<Error>> {
        let stored = snapshot.as_ref().and_then(|snapshot| snapshot.envelope.as_ref());
        // The claim ID differs if another task noticed a lost claim and claimed again.
        let is_ours = self.compare(stored.map(|stored| &stored.token))? == Verdict::Same
            && stored.is_some_and(|stored| stored.claim_id() == self.claim_id);
        snapshot.filter(|_| is_ours).ok_or_else(|| FenceError::NoClaim { ours: self.token.clone() })
    }

    /// Returns whether a put may replace `stored`, although the store has reported a conflict.
    fn has_read_or_written(&self, stored: &Envelope) -> bool {
        if self.put_id.as_ref() == Some(&stored.put_id) {
            // An edit without the fence can keep the header.
            return stored.content == self.content;
        }
        // An earlier put of this handle can have been applied although it failed or was dropped.
        stored.handle_id() == self.handle_id
    }

    /// Makes `snapshot` the version that the next put replaces. Call this only after the token was
    /// accepted, or a stale holder could overwrite a newer holder's put.
    fn update_from(&mut self, snapshot: Option<Snapshot>) {
        let Some(Snapshot { version, mut attributes, body, envelope }) = snapshot else {
            self.version = None;
            self.put_id = None;
            self.attributes = Attributes::new();
            self.content = None;
            return;
        };
        // Once the header line is added, the content encoding no longer describes the body.
        attributes.remove(&Attribute::ContentEncoding);
        self.version = Some(version);
        self.attributes = attributes;
        self.put_id = envelope.as_ref().map(|envelope| envelope.put_id.clone());
        self.generation = envelope.as_ref().map_or(0, Envelope::generation);
        self.content = envelope.map_or(Some(body), |envelope| envelope.content);
    }

    fn next_envelope(&mut self, content: Option<Bytes>, generation: u64) -> Envelope {
        self.put_count += 1;
        let put_id = format!("{}-{}-{}-{generation}", self.claim_id, self.handle_id, self.put_count);
        Envelope { token: self.token.clone(), put_id, content }
    }

    /// Puts the object, conditional on the last known version.
    async fn try_put(&mut self, envelope: &Envelope) -> Result<UpdateVersion, Error> {
        let payload = [envelope.header(), envelope.content.clone().unwrap_or_default()].into_iter().collect();
        let mode = self.version.clone().map_or(PutMode::Create, PutMode::Update);
        let version = self.backend.put(&self.path, payload, mode, &self.attributes).await?;
        self.version = Some(version.clone());
        self.put_id = Some(envelope.put_id.clone());
        self.generation = envelope.generation();
        self.content.clone_from(&envelope.content);
        Ok(version)
    }

    /// Returns whether `error` stands for a conflict, given that the store now has the version `e_tag`.
    ///
    /// Some stores hang up if the condition of a large put fails, so that the client cannot read the reply.
    fn is_hidden_conflict(&self, error: &Error, e_tag: Option<&String>) -> bool {
        is_broken_connection(error) && self.version.as_ref().and_then(|known| known.e_tag.as_ref()) != e_tag
    }

    /// Returns whether a claim has failed because of another put. Asks the store if the error does not say.
    async fn has_lost_a_race(&self, error: &Error) -> bool {
        if !is_broken_connection(error) {
            return is_conflict(error);
        }
        let stored = self.backend.store.head(&self.path).await;
        stored.is_ok_and(|stored| self.is_hidden_conflict(error, stored.e_tag.as_ref()))
    }
}

fn foreign_object(path: &Path) -> FenceError<Error> {
    let reason = "it has no fence header, and adding one can break its readers; choose another path, or allow that with \
                  `ObjectFence::adopt_unfenced`";
    FenceError::Store(Error::AlreadyExists { path: path.to_string(), source: reason.into() })
}

/// The message quotes the store, because a store can also refuse every put, as for an immutable object.
fn too_many_conflicts(path: &Path, last_refusal: Option<Error>) -> FenceError<Error> {
    let reason = last_refusal.map(|error| format!("; the store's last refusal: {error}")).unwrap_or_default();
    FenceError::Store(Error::Precondition {
        path: path.to_string(),
        source: format!("too many conflicting writes{reason}").into(),
    })
}

impl fmt::Debug for FencedObject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FencedObject")
            .field("path", &self.path)
            .field("token", &self.token)
            .finish_non_exhaustive()
    }
}
