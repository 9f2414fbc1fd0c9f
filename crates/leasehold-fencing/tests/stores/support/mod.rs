//! Helpers that only this suite uses. `leasehold-testdb` has the databases and stores.

pub(crate) mod cancel;
pub(crate) mod minio_server;
pub(crate) mod released_routines;
pub(crate) mod s3_client;
pub(crate) mod s3_mock;
pub(crate) mod s3_server;
mod supervisor;
pub(crate) mod warnings;
