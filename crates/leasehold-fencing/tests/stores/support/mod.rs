//! Helpers that only this suite uses. `leasehold-testdb` has the databases and stores.

pub(crate) mod cancel;
pub(crate) mod released_routines;
pub(crate) mod s3_client;
pub(crate) mod s3_server;
pub(crate) mod warnings;
