//! Transaction isolation levels.

/// The isolation level of a fenced transaction.
///
/// Fencing is safe at every level, because the transaction locks the mark before it reads anything else.
///
/// At `RepeatableRead` and `Serializable`, PostgreSQL fails with SQLSTATE 40001 if a newer claim commits
/// after the snapshot was taken. When that happens at the start of the transaction, the fence reads the
/// mark again and returns [`Stale`](crate::FenceError::Stale). For later statements, roll back and retry
/// as usual at these levels.
///
/// SQLite is always serializable and ignores this setting.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # #[cfg(feature = "postgres")]
/// let fence = PgFence::new("orders").isolation(Isolation::Serializable);
/// # Ok(()) }
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
#[non_exhaustive]
pub enum Isolation {
    /// The default level of the database or session.
    #[default]
    Inherited,
    /// READ COMMITTED.
    ReadCommitted,
    /// REPEATABLE READ.
    RepeatableRead,
    /// SERIALIZABLE.
    Serializable,
}

impl Isolation {
    /// Returns the level's name in SQL, or `None` for the default level.
    #[cfg(any(feature = "postgres", feature = "mysql"))]
    pub(super) const fn sql(self) -> Option<&'static str> {
        match self {
            Self::Inherited => None,
            Self::ReadCommitted => Some("READ COMMITTED"),
            Self::RepeatableRead => Some("REPEATABLE READ"),
            Self::Serializable => Some("SERIALIZABLE"),
        }
    }
}
