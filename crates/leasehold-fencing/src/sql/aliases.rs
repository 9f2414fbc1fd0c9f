//! The fence types for each database.

use super::fence::SqlFence;
use super::rows::RowFence;

/// A [`SqlFence`] for PostgreSQL.
#[cfg(feature = "postgres")]
#[doc(alias = "PostgresFence")]
pub type PgFence = SqlFence<sqlx::Postgres>;

/// A [`RowFence`] for PostgreSQL.
#[cfg(feature = "postgres")]
pub type PgRowFence = RowFence<sqlx::Postgres>;

/// A [`SqlFence`] for MySQL and MariaDB.
#[cfg(feature = "mysql")]
#[doc(alias = "MariaDbFence")]
pub type MySqlFence = SqlFence<sqlx::MySql>;

/// A [`RowFence`] for MySQL and MariaDB.
#[cfg(feature = "mysql")]
pub type MySqlRowFence = RowFence<sqlx::MySql>;

/// A [`SqlFence`] for SQLite.
#[cfg(feature = "sqlite")]
pub type SqliteFence = SqlFence<sqlx::Sqlite>;

/// A [`RowFence`] for SQLite.
#[cfg(feature = "sqlite")]
pub type SqliteRowFence = RowFence<sqlx::Sqlite>;
