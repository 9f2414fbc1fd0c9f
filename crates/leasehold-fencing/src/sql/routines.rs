//! The state of the installed SQL routines, `fence_check` and `fence_prune`.

/// The version that PostgreSQL's file in `migrations` states in its label, `leasehold_v<number>`.
#[cfg(feature = "postgres")]
pub(super) const POSTGRES_VERSION: u32 = 6;

/// The version of MySQL's files. It is separate, because MySQL's users must upgrade the procedures by hand.
#[cfg(feature = "mysql")]
pub(super) const MYSQL_VERSION: u32 = 4;

/// What a database has installed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Routines {
    /// The caller cannot use `fence_check`.
    Missing,
    /// A routine is from an earlier release, and still works.
    Outdated,
    /// `fence_check` has the current version, but a routine is missing or was changed.
    Incomplete,
    /// The routines are current, but PostgreSQL lacks the trigger that refuses a call in autocommit mode.
    WithoutTrigger,
    /// There is nothing to install, also because a later release has installed its routines.
    Current,
}

#[cfg(any(feature = "postgres", feature = "mysql"))]
impl Routines {
    /// Returns the state for the label in `text`, which belongs to `fence_check`, or `None` if there is no label.
    pub(super) fn from_label(text: &str, current: u32, is_complete: bool) -> Option<Self> {
        let (_, after_label) = text.split_once("leasehold_v")?;
        let version: u32 = after_label.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()?;
        Some(match version.cmp(&current) {
            std::cmp::Ordering::Less => Self::Outdated,
            std::cmp::Ordering::Equal if !is_complete => Self::Incomplete,
            _ => Self::Current,
        })
    }
}
