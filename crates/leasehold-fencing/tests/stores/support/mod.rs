//! Test servers and databases, and a common interface to every store.

pub(crate) mod cancel;
#[cfg(all(feature = "postgres", feature = "mysql", feature = "sqlite"))]
pub(crate) mod databases;
#[cfg(all(feature = "postgres", feature = "mysql", feature = "sqlite"))]
pub(crate) mod fence_check;
pub(crate) mod galera;
#[cfg(feature = "http")]
pub(crate) mod http_store;
#[cfg(feature = "object-store")]
pub(crate) mod object_store;
#[cfg(any(feature = "redis", feature = "issue"))]
pub(crate) mod redis;
#[cfg(feature = "redis")]
pub(crate) mod redis_store;
#[cfg(all(feature = "postgres", feature = "mysql", feature = "sqlite"))]
pub(crate) mod released;
#[cfg(all(feature = "postgres", feature = "mysql", feature = "sqlite"))]
pub(crate) mod released_routines;
#[cfg(feature = "object-store")]
pub(crate) mod s3_client;
#[cfg(feature = "object-store")]
pub(crate) mod s3_server;
pub(crate) mod server;
#[cfg(all(feature = "postgres", feature = "mysql", feature = "sqlite"))]
pub(crate) mod sql_store;
pub(crate) mod test_store;
pub(crate) mod tokens;
pub(crate) mod warnings;
