//! Temporary SQL databases for tests, and a common interface to every fenced store.
//!
//! This crate needs Unix and sqlx. The testkit, `leasehold` and the examples also build for Windows, so they must not
//! depend on it.

#![allow(clippy::unwrap_used, clippy::missing_panics_doc, reason = "a test panics if its setup fails")]
#![allow(
    missing_docs,
    async_fn_in_trait,
    clippy::missing_errors_doc,
    clippy::must_use_candidate,
    clippy::return_self_not_must_use,
    reason = "only the tests of this workspace use these items"
)]

pub mod crash;
pub mod databases;
pub mod fence_check;
pub mod galera;
pub mod http_store;
pub mod object_store;
pub mod redis;
pub mod redis_store;
pub mod server;
pub mod sql_store;
pub mod test_store;
pub mod tokens;
