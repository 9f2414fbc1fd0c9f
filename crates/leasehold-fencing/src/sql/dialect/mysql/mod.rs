//! MySQL and MariaDB.

mod cluster;
mod statements;
mod waits;
