//! Tests the SQL fences on PostgreSQL, MariaDB, MySQL and SQLite.

mod auto_prune;
mod autocommit;
mod claims;
mod cluster;
mod commit;
mod conformance;
mod crashes;
mod ended_early;
mod frozen;
mod function;
mod migrate;
mod mysql;
mod overlapping;
mod parsers;
mod paused_holder;
mod pgbouncer;
mod plain_sql;
mod pool_reuse;
mod prune;
mod routines;
mod rows;
mod schema;
mod sequential;
mod several;
mod starvation;
mod timeouts;
