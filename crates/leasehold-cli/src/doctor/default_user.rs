//! Checks that a restart keeps the locks in the append-only file.
//!
//! Some servers replay the transactions in that file with the permissions of the user `default`, and silently skip the
//! commands that it may not run. The writes of a script are stored as a transaction.

use fred::types::Value;

use super::finding::Finding;
use crate::connect::RawConnection;

/// What is known about the permissions of the user `default`.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(super) enum DefaultUser {
    /// The server has no append-only file, or replays it without checking permissions.
    #[default]
    Irrelevant,
    Unrestricted,
    Restricted,
    /// The server refused `ACL GETUSER`.
    Unknown,
}

impl DefaultUser {
    pub(super) async fn query(connection: &RawConnection) -> Self {
        let reply = connection.call(&["ACL", "GETUSER", "default"]).await;
        let Some(fields) = reply.ok().and_then(|reply| reply.into_map().ok()) else { return Self::Unknown };
        let field = |name: &str| fields.get(&name.into()).and_then(Value::as_string);
        let is_unrestricted = field("commands").is_some_and(|commands| commands == "+@all")
            && field("keys").is_some_and(|keys| keys == "~*")
            // Only Valkey 9.1 and later can restrict a user to some databases.
            && field("databases").is_none_or(|databases| databases == "alldbs");
        if is_unrestricted { Self::Unrestricted } else { Self::Restricted }
    }

    /// `replica` is the address of the server, unless it is the primary.
    pub(super) fn check(self, replica: Option<&str>) -> Option<Finding> {
        const WHAT: &str = "default user";
        const ADVICE: &str = "a restart can drop locks and the records of jobs unless that user has all permissions, \
            even if it is disabled: use \"user default off ~* &* +@all\"";
        let place = replica.map(|address| format!(" on {address}")).unwrap_or_default();
        match self {
            Self::Irrelevant => None,
            Self::Unrestricted => Some(Finding::ok(WHAT, format!("can replay the append-only file{place}"))),
            Self::Restricted => Some(Finding::warn(WHAT, format!("is restricted{place}"), ADVICE)),
            Self::Unknown => {
                Some(Finding::warn(WHAT, format!("unknown{place} without +acl|getuser"), ADVICE))
            }
        }
    }
}
