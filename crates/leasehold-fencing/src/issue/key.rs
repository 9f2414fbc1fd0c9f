//! The key of a resource's counter.

use super::error::IssueError;
use crate::layout::{Layout, Suffix};

/// Returns the key of the counter that a lock named `resource` uses.
pub(super) fn counter_key(resource: &str) -> Result<String, IssueError> {
    if resource.is_empty() {
        return Err(IssueError::BadResource(String::new()));
    }
    Ok(Layout::of(resource).side_key(resource, Suffix::Fence).concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_the_counter_key_of_a_lock() {
        assert_eq!(counter_key("lock:a").unwrap(), "{lock:a}:fence");
        for tagged in ["order:{42}", "cart:{42}:count", "cart:{42}:queue"] {
            assert_eq!(counter_key(tagged).unwrap(), format!("{tagged}:fence"));
        }
        assert_eq!(counter_key("{a}").unwrap(), "{a}:fence:value");
        assert!(counter_key("").is_err());
    }
}
