//! MySQL and MariaDB.

mod cluster;
mod error;
mod server;
mod session;
mod statements;
mod transaction;
mod waits;
