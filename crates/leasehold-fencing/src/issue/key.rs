//! The key of a resource's counter.

use super::error::IssueError;

/// Returns `{name}:fence`, or `name:fence` if the name has a hash tag. This must match the key that a lock
/// with the same name uses.
pub(super) fn counter_key(resource: &str) -> Result<String, IssueError> {
    let tag = resource
        .split_once('{')
        .and_then(|(_, rest)| rest.split_once('}'))
        .map(|(tag, _)| tag)
        .filter(|tag| !tag.is_empty());
    match tag {
        Some(tag) if tag.len() + 2 < resource.len() => Ok(format!("{resource}:fence")),
        None if !resource.is_empty() && !resource.contains(['{', '}']) => Ok(format!("{{{resource}}}:fence")),
        _ => Err(IssueError::BadResource(resource.to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_the_counter_key_of_a_lock() {
        assert_eq!(counter_key("lock:a").unwrap(), "{lock:a}:fence");
        assert_eq!(counter_key("order:{42}").unwrap(), "order:{42}:fence");
        for bad in ["", "{a}", "{}", "a{}", "a{b", "a}b", "}{"] {
            assert!(counter_key(bad).is_err(), "{bad}");
        }
    }
}
