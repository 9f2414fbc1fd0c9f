//! Reads and writes of whole objects.

use std::error::Error as StdError;
use std::io::{self, ErrorKind};
use std::iter;
use std::sync::Arc;

use bytes::Bytes;
use object_store::path::Path;
use object_store::{
    Attribute, Attributes, Error, ObjectStore, ObjectStoreExt, PutMode, PutOptions, PutPayload, TagSet,
    UpdateVersion,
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

impl Snapshot {
    /// Returns whether the object has content but no header, so that a header could break its readers.
    pub(super) fn is_foreign(&self) -> bool {
        self.envelope.is_none() && !self.body.is_empty()
    }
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
    ///
    /// `mode` must be conditional, because the put is repeated once if its connection breaks. If the first attempt was
    /// applied, the second then reports a conflict.
    pub(super) async fn put(
        &self,
        path: &Path,
        payload: PutPayload,
        mode: PutMode,
        attributes: &Attributes,
    ) -> Result<UpdateVersion, Error> {
        let attributes = self.merge_attributes(attributes);
        let options = PutOptions { mode, attributes, tags: self.tags.clone(), ..PutOptions::default() };
        let result = match self.store.put_opts(path, payload.clone(), options.clone()).await {
            // MinIO closes a connection after a conflict without announcing it, so the next put can meet a reset.
            // `object_store` does not repeat a conditional put after one.
            Err(error) if is_broken_connection(&error) => self.store.put_opts(path, payload, options).await,
            result => result,
        };
        Ok(result?.into())
    }

    /// Returns the configured attributes, and those in `stored` that they do not replace.
    fn merge_attributes(&self, stored: &Attributes) -> Attributes {
        let is_replaced = |key| self.attributes.iter().any(|(configured, _)| is_same_key(configured, key));
        let kept = stored.iter().filter(|(key, _)| !is_replaced(key));
        kept.chain(&self.attributes).map(|(key, value)| (key.clone(), value.clone())).collect()
    }
}

/// The keys of metadata are sent as HTTP headers, so a store can return them in another letter case.
fn is_same_key(one: &Attribute, other: &Attribute) -> bool {
    match (one, other) {
        (Attribute::Metadata(one), Attribute::Metadata(other)) => one.eq_ignore_ascii_case(other),
        _ => one == other,
    }
}

/// Returns whether a put failed its condition.
pub(super) fn is_conflict(error: &Error) -> bool {
    matches!(error, Error::Precondition { .. } | Error::AlreadyExists { .. })
}

/// Returns whether a request failed because its connection broke. The store may have applied it.
pub(super) fn is_broken_connection(error: &Error) -> bool {
    let sources = iter::successors(error.source(), |&source| source.source());
    sources.filter_map(<dyn StdError>::downcast_ref::<io::Error>).any(|source| {
        matches!(
            source.kind(),
            ErrorKind::ConnectionReset
                | ErrorKind::ConnectionAborted
                | ErrorKind::BrokenPipe
                | ErrorKind::UnexpectedEof
        )
    })
}
