//! Fencing for objects in S3, Google Cloud Storage, Azure and other `object_store` backends.

mod envelope;
mod fence;

pub use envelope::content_of;
pub use fence::{FencedObject, ObjectFence};
