//! Fencing for PostgreSQL.

mod sequential;
mod sql;
mod statements;

pub(in crate::sql) use statements::set_timeouts;
