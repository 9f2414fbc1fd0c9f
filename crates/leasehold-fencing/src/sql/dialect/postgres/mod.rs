//! Fencing for PostgreSQL.

mod blockers;
mod functions;
mod sequential;
mod sql;
mod statements;
mod timeouts;
mod transaction;
