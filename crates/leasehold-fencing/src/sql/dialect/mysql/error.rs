//! The error numbers of MySQL and MariaDB.

use sqlx::Error;
use sqlx::mysql::MySqlDatabaseError;

pub(super) const DATABASE_ACCESS_DENIED: u16 = 1044;
pub(super) const LOCK_WAIT_TIMEOUT: u16 = 1205;
pub(super) const SAVEPOINT_NOT_FOUND: u16 = 1305;
/// MariaDB reports [`LOCK_WAIT_TIMEOUT`] instead.
pub(super) const LOCK_NOWAIT: u16 = 3572;

pub(super) fn error_number(error: &Error) -> Option<u16> {
    error.as_database_error()?.try_downcast_ref::<MySqlDatabaseError>().map(MySqlDatabaseError::number)
}
