//! Tests every store against a real backend. Run with `cargo test -p leasehold-fencing`.
//!
//! Tests for a database that is not installed print a notice and pass, or fail if `LEASEHOLD_REQUIRE_ALL`
//! is set.

#![allow(clippy::unwrap_used, reason = "a test panics if its setup fails")]

mod command_size;
mod http;
mod inexact;
mod issue;
mod minio;
mod object;
mod object_resets;
mod redis;
mod redis_rs;
mod s3;
mod shared_client;
mod sql;
mod support;
