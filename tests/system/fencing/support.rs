//! The test databases and stores, shared with the tests of `leasehold-fencing`.

#[path = "../../../crates/leasehold-fencing/tests/stores/support/databases.rs"]
pub(crate) mod databases;
#[path = "../../../crates/leasehold-fencing/tests/stores/support/fence_check.rs"]
pub(crate) mod fence_check;
#[path = "../../../crates/leasehold-fencing/tests/stores/support/http_store.rs"]
pub(crate) mod http_store;
#[path = "../../../crates/leasehold-fencing/tests/stores/support/object_store.rs"]
pub(crate) mod object_store;
#[path = "../../../crates/leasehold-fencing/tests/stores/support/redis.rs"]
pub(crate) mod redis;
#[path = "../../../crates/leasehold-fencing/tests/stores/support/redis_store.rs"]
pub(crate) mod redis_store;
#[path = "../../../crates/leasehold-fencing/tests/stores/support/released.rs"]
pub(crate) mod released;
#[path = "../../../crates/leasehold-fencing/tests/stores/support/server.rs"]
pub(crate) mod server;
#[path = "../../../crates/leasehold-fencing/tests/stores/support/sql_store.rs"]
pub(crate) mod sql_store;
#[path = "../../../crates/leasehold-fencing/tests/stores/support/test_store.rs"]
pub(crate) mod test_store;
#[path = "../../../crates/leasehold-fencing/tests/stores/support/tokens.rs"]
pub(crate) mod tokens;
