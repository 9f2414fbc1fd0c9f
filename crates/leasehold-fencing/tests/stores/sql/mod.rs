//! Tests the SQL fences on PostgreSQL, MariaDB and SQLite.

mod claims;
mod commit;
mod conformance;
mod crashes;
mod paused_holder;
mod rows;
mod sequential;
