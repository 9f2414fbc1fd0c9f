//! The test databases, shared with the tests of `leasehold-fencing`.
#![allow(dead_code, reason = "these tests use only PostgreSQL")]

#[path = "../../crates/leasehold-fencing/tests/stores/support/databases.rs"]
pub(crate) mod databases;
#[path = "../../crates/leasehold-fencing/tests/stores/support/server.rs"]
mod server;
#[path = "../../crates/leasehold-fencing/tests/stores/support/tokens.rs"]
mod tokens;
