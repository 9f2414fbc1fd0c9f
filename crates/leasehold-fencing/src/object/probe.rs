//! Detects stores that ignore the conditions of a put.
//!
//! A probe writes the fenced object's own body back with a condition that cannot hold. A working store
//! rejects it, so a probe needs no further permissions and leaves nothing to clean up.
//!
//! Some stores reject a large upload before its end and hang up, so that the client cannot read the reply. The probe
//! then uses empty puts to the path of the [announcement]. It never sends other content to the fenced object, because a
//! store that ignores conditions would keep that content.

use std::sync::OnceLock;

use object_store::path::Path;
use object_store::{Attributes, Error, ObjectStoreExt, PutMode, PutPayload, UpdateVersion};

use super::announcement;
use super::backend::{Backend, Snapshot, is_broken_connection, is_conflict};

/// Whether the store enforces each condition. A probe that fails or is cancelled records nothing.
///
/// Claims that start before there is a result each send their own probe. With a lock, a newer holder could
/// have to wait for a paused one.
#[derive(Default)]
pub(super) struct Probes {
    update: OnceLock<bool>,
    create: OnceLock<bool>,
}

impl Probes {
    /// Fails if a probe has shown that the store ignores a condition.
    pub(super) fn check(&self) -> Result<(), Error> {
        let header = match (self.update.get(), self.create.get()) {
            (Some(false), _) => "If-Match",
            (_, Some(false)) => "If-None-Match",
            _ => return Ok(()),
        };
        let message =
            format!("the object store ignores {header} on puts, so it cannot reject a stale holder");
        Err(Error::NotSupported { source: message.into() })
    }

    pub(super) fn has_probed_update(&self) -> bool {
        self.update.get().is_some()
    }

    /// Fails if the store's client has no conditional updates, like that of the local file system. Without this check,
    /// a claim would create its object before it found that out.
    pub(super) async fn require_updates(&self, backend: &Backend, path: &Path) -> Result<(), Error> {
        if self.has_probed_update() {
            return Ok(());
        }
        let Some(side_path) = announcement::location(path) else { return Ok(()) };
        // The clients of S3, Google Cloud Storage and Azure refuse an update without a version, and send no request.
        let mode = PutMode::Update(UpdateVersion { e_tag: None, version: None });
        match backend.store.put_opts(&side_path, PutPayload::new(), mode.into()).await {
            Err(error @ Error::NotImplemented { .. }) => Err(error),
            _ => Ok(()),
        }
    }

    /// Checks that the store rejects an update of another version.
    pub(super) async fn update(
        &self,
        backend: &Backend,
        path: &Path,
        object: &Snapshot,
    ) -> Result<(), Error> {
        if !self.has_probed_update() {
            // Both values are well-formed: an MD5 digest for S3, and a generation for Google Cloud Storage.
            let mode = PutMode::Update(UpdateVersion {
                e_tag: object.version.e_tag.as_ref().map(|_| format!("\"{:x}\"", u128::MAX)),
                version: object.version.version.as_ref().map(|_| i64::MAX.to_string()),
            });
            let put = backend.put(path, object.body.clone().into(), mode.clone(), &object.attributes);
            let enforced = match is_rejected(put.await) {
                Err(error) if is_broken_connection(&error) => {
                    let side_path = announcement::location(path).ok_or(error)?;
                    rejects_empty_update(backend, &side_path, &mode).await?
                }
                result => result?,
            };
            let _ = self.update.set(enforced);
        }
        self.check()
    }

    /// Checks that the store refuses to create an object twice.
    ///
    /// Call this only for an object that was just created without content. With any other object, the probe
    /// could bring back content that was deleted in the meantime.
    pub(super) async fn create(
        &self,
        backend: &Backend,
        path: &Path,
        object: &Snapshot,
    ) -> Result<(), Error> {
        if self.create.get().is_none() {
            let attributes = Attributes::new();
            let put = || backend.put(path, object.body.clone().into(), PutMode::Create, &attributes);
            // A working store accepts the first put if the object was deleted.
            let enforced = is_rejected(put().await)? || is_rejected(put().await)?;
            let _ = self.create.set(enforced);
        }
        self.check()
    }
}

/// Returns whether the store rejects an empty put to `path` with the condition `impossible`.
async fn rejects_empty_update(backend: &Backend, path: &Path, impossible: &PutMode) -> Result<bool, Error> {
    let attributes = Attributes::new();
    let put = |mode| backend.put(path, PutPayload::new(), mode, &attributes);
    // The object must exist, because a store that compares no versions may still reject the update of a missing one.
    let created = !is_rejected(put(PutMode::Create).await)?;
    let enforced = match is_rejected(put(impossible.clone()).await) {
        // Another claim may just have deleted the object. MinIO then accepts the put, which creates it again.
        Ok(false) => is_rejected(put(impossible.clone()).await),
        result => result,
    };
    if created {
        // An empty object announces nothing, so it is harmless if it stays.
        let _ = backend.store.delete(path).await;
    }
    enforced
}

fn is_rejected(result: Result<UpdateVersion, Error>) -> Result<bool, Error> {
    match result {
        Ok(_) => Ok(false),
        Err(error) if is_conflict(&error) => Ok(true),
        Err(error) => Err(error),
    }
}
