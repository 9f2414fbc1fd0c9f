//! Stops a stale holder whose puts starve a newer claim.
//!
//! A claim needs a get and a put, so it can lose every race against a holder that only puts. It then
//! announces itself in a second object, which holders read before every [`CHECK_INTERVAL`]th put. The puts
//! are counted in the fenced object, so none of the holder's tasks or processes can get past that put.
//!
//! Safety does not depend on announcements, so errors such as missing permissions are ignored. An
//! announcement names the claim that it replaces, so one that is left behind does not affect later claims.

use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt, UpdateVersion};

use crate::token::Token;

pub(super) const CHECK_INTERVAL: u64 = 8;

/// The number of requests that [`is_changing`] sends. Together they take longer than a small put.
const WATCH_REQUESTS: u32 = 4;

/// Returns whether someone replaces `version` in the next moments.
///
/// A conflict would show that too, but some stores delay a put that overlaps another by a second or more.
pub(super) async fn is_changing(store: &dyn ObjectStore, object: &Path, version: &UpdateVersion) -> bool {
    for _ in 0..WATCH_REQUESTS {
        match store.head(object).await {
            Ok(meta) if meta.e_tag == version.e_tag => {}
            changed => return changed.is_ok(),
        }
    }
    false
}

/// Returns the path of the announcement for `object`.
pub(super) fn location(object: &Path) -> Option<Path> {
    Path::parse(format!("{object}.leasehold-claim")).ok()
}

/// Announces that `token` is waiting to replace the claim `claim_id`.
pub(super) async fn write(store: &dyn ObjectStore, object: &Path, claim_id: &str, token: &Token) {
    let Some(location) = location(object) else { return };
    let _ = store.put(&location, format!("{claim_id} {token}").into()).await;
}

/// Returns the token that is waiting to replace the claim `claim_id`.
pub(super) async fn read(store: &dyn ObjectStore, object: &Path, claim_id: &str) -> Option<Token> {
    let body = store.get(&location(object)?).await.ok()?.bytes().await.ok()?;
    std::str::from_utf8(&body).ok()?.strip_prefix(claim_id)?.strip_prefix(' ')?.parse().ok()
}

pub(super) async fn delete(store: &dyn ObjectStore, object: &Path) {
    let Some(location) = location(object) else { return };
    let _ = store.delete(&location).await;
}
