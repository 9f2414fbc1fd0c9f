//! Fencing for SQLite.

mod claim_file;
mod statements;
mod transaction;
