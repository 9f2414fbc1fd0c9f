//! Reads and writes of whole objects.

use std::sync::Arc;

use bytes::Bytes;
use object_store::path::Path;
use object_store::{
    Attributes, Error, ObjectStore, ObjectStoreExt, PutMode, PutOptions, PutPayload, TagSet, UpdateVersion,
};

use super::envelope::Envelope;

/// An object store, and the tags and attributes that every put sets.
#[derive(Clone)]
pub(super) struct Backend {
    pub(super) store: Arc<dyn ObjectStore>,
    pub(super) tags: TagSet,
    pub(super) attributes: Attributes,
}

/// One version of an object.
pub(super) struct Snapshot {
    pub(super) version: UpdateVersion,
    pub(super) attributes: Attributes,
    pub(super) body: Bytes,
    /// `None` if the object is not fenced.
    pub(super) envelope: Option<Envelope>,
}

impl Backend {
    /// Returns `None` if the object does not exist.
    pub(super) async fn get(&self, path: &Path) -> Result<Option<Snapshot>, Error> {
        let object = match self.store.get(path).await {
            Ok(object) => object,
            Err(Error::NotFound { .. }) => return Ok(None),
            Err(error) => return Err(error),
        };
        let version =
            UpdateVersion { e_tag: object.meta.e_tag.clone(), version: object.meta.version.clone() };
        let attributes = object.attributes.clone();
        let body = object.bytes().await?;
        Ok(Some(Snapshot { version, attributes, envelope: Envelope::parse(&body), body }))
    }

    /// Writes the object. The configured attributes take precedence over its own `attributes`.
    pub(super) async fn put(
        &self,
        path: &Path,
        payload: PutPayload,
        mode: PutMode,
        attributes: &Attributes,
    ) -> Result<UpdateVersion, Error> {
        let attributes = attributes.iter().chain(&self.attributes);
        let attributes = attributes.map(|(key, value)| (key.clone(), value.clone())).collect();
        let options = PutOptions { mode, attributes, tags: self.tags.clone(), ..PutOptions::default() };
        Ok(self.store.put_opts(path, payload, options).await?.into())
    }
}

/// Returns whether a put failed its condition.
pub(super) fn is_conflict(error: &Error) -> bool {
    matches!(error, Error::Precondition { .. } | Error::AlreadyExists { .. })
}
