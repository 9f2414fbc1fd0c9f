//! Checks that the marks of Redis fences can expire although the server evicts keys.

use super::finding::Finding;
use crate::connect::RawConnection;

/// The rules for a mark in a hash field. Older servers reject them, so they are not among a client's usual rules.
const RULES: &str = "+hpexpire +hpersist +hpttl";

/// Fails if the server has no expiry for hash fields. The key is an argument, so that any node of a cluster replies.
const MAY_EXPIRE_FIELDS: &str = "
    local function may(command, ...) return redis.acl_check_cmd(command, ARGV[1], ...) end
    return may('HPEXPIRE', '1', 'FIELDS', '1', 'f') and may('HPERSIST', 'FIELDS', '1', 'f')
        and may('HPTTL', 'FIELDS', '1', 'f') and 1 or 0";

/// Returns `true` if the server has expiry for hash fields, but the user may not use it.
pub(super) async fn is_field_expiry_denied(connection: &RawConnection, prefix: &str) -> bool {
    let reply =
        connection.call(&["EVAL", MAY_EXPIRE_FIELDS, "0", &format!("{prefix}leasehold-doctor")]).await;
    reply.is_ok_and(|allowed| allowed.as_u64() == Some(0))
}

pub(super) fn check(is_field_expiry_denied: bool, policy: &str) -> Option<Finding> {
    (is_field_expiry_denied && policy != "noeviction").then(|| {
        Finding::warn(
            "mark expiry",
            "this user may not set an expiry on hash fields",
            format!(
                "if you fence data on this server, add the ACL rules \"{RULES}\", or old marks never expire"
            ),
        )
    })
}
