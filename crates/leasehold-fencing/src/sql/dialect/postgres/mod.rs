//! Fencing for PostgreSQL.

mod blockers;
mod functions;
mod sequential;
mod sql;
mod statements;
mod timeouts;

pub(in crate::sql) use statements::set_timeouts;
