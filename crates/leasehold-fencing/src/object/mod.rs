//! Fencing for objects in S3, Google Cloud Storage, Azure and other `object_store` backends.

mod announcement;
mod backend;
mod claimed;
mod envelope;
mod fence;
mod probe;

pub use claimed::FencedObject;
pub use envelope::content_of;
pub use fence::ObjectFence;
