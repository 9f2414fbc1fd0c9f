//! Decides from its name what a key in the server's keyspace may be.

use leasehold_fencing::layout::{self, Layout, Suffix};

/// The beginnings of Redisson's side keys.
const REDISSON_PREFIXES: [&str; 5] = [
    "redisson_lock_alive:",
    "redisson_lock_token:",
    "redisson_lock_queue:",
    "redisson_lock_timeout:",
    "redisson_unlock_latch:",
];

/// A glob pattern that matches at least the names that [`is_lock_name`] accepts.
pub(crate) const LOCK_NAME_PATTERN: &str = "*[lL][oO][cC][kK]*";

/// Whether a string's name suggests a `SET NX` lock, which nothing else distinguishes from application data. The
/// name must contain "lock", other than in a word that starts with "block", "clock" or "unlock".
pub(crate) fn is_lock_name(name: &[u8]) -> bool {
    let starts_word = |index: usize| {
        name[..index].last().is_none_or(|previous| {
            !previous.is_ascii_alphabetic()
                || (previous.is_ascii_lowercase() && name[index].is_ascii_uppercase())
        })
    };
    let follows = |index: usize, letters: &str| {
        let start = index.checked_sub(letters.len());
        start.is_some_and(|start| {
            name[start..index].eq_ignore_ascii_case(letters.as_bytes()) && starts_word(start)
        })
    };
    name.windows(4).enumerate().any(|(index, window)| {
        window.eq_ignore_ascii_case(b"lock")
            && (starts_word(index) || !["b", "c", "un"].iter().any(|letters| follows(index, letters)))
    })
}

/// Whether the key is named like a side key. It is then listed only if it contains another library's lock.
pub(crate) fn is_side_key(key: &[u8]) -> bool {
    let key = String::from_utf8_lossy(key);
    // Redisson has one such key for each read hold.
    let is_read_hold = key.trim_end_matches(|c: char| c.is_ascii_digit()).ends_with(":rwlock_timeout:");
    is_read_hold
        || REDISSON_PREFIXES.iter().any(|prefix| key.starts_with(prefix))
        || layout::name_of(&key).is_none()
        || key
            .rsplit_once(':')
            .is_some_and(|(counter, part)| is_job_part(part) && name_of_counter(counter).is_some())
}

/// The parts that follow a counter's key in the keys that identify a job. A stored job may have only the second.
pub(crate) const JOB_PARTS: [&str; 2] = ["job", "last-success"];

/// Whether `part` follows a counter's key in the key of a job's or a slot's record.
fn is_job_part(part: &str) -> bool {
    let slot = part.strip_prefix("attempts-").unwrap_or(part);
    JOB_PARTS.contains(&part) || slot.starts_with("slot=") || slot.starts_with("period=")
}

/// Returns the full name of the job that `key` identifies.
pub(crate) fn name_of_job(key: &[u8]) -> Option<String> {
    name_of_counter(str::from_utf8(key).ok()?.rsplit_once(':')?.0)
}

/// Returns the full name of the lock whose token counter is at `key`.
fn name_of_counter(key: &str) -> Option<String> {
    let base = key.strip_suffix(":value").unwrap_or(key).strip_suffix(":fence")?;
    // The key contains the name as it is, in braces, or with an inserted hash tag.
    let in_braces = base.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')).map(str::to_owned);
    let without_tag =
        base.split_once('{').and_then(|(head, rest)| Some(format!("{head}{}", rest.split_once('}')?.1)));
    let mut names = [Some(base.to_owned()), in_braces, without_tag].into_iter().flatten();
    names.find(|name| Layout::of(name).side_key(name, Suffix::Fence).concat() == key)
}

/// Returns the keys at which a lock with this full name can be: its record and, if that is another key because the
/// name looks like a side key, the name itself, which another library may use.
pub(crate) fn keys_of(name: &str) -> Vec<Vec<u8>> {
    let other = layout::name_of(name).is_none().then(|| name.to_owned());
    std::iter::once(layout::record_key(name)).chain(other).map(String::into_bytes).collect()
}

/// Whether a hash field is an owner ID in the format of leasehold and Redisson.
pub(crate) fn is_owner_id(field: &str) -> bool {
    let Some((uuid, thread)) = field.split_once(':') else { return false };
    let dashes = [8, 13, 18, 23];
    let is_uuid = uuid.len() == 36
        && uuid.bytes().enumerate().all(|(index, byte)| {
            if dashes.contains(&index) { byte == b'-' } else { byte.is_ascii_hexdigit() }
        });
    is_uuid && thread.trim_end_matches(":write").parse::<u64>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognises_owner_ids() {
        let uuid = "0b1c7e6e-0000-4000-8000-000000000001";
        for owner in [format!("{uuid}:7"), format!("{uuid}:7:write")] {
            assert!(is_owner_id(&owner), "{owner}");
        }
        for other in ["owner", "mode", uuid, "a:7", "0b1c7e6e-0000-4000-8000-000000000001:x", ""] {
            assert!(!is_owner_id(other), "{other}");
        }
    }

    #[test]
    fn recognises_lock_names() {
        for name in ["lock", "a:LOCK", "redlock:1", "dblock", "syncLock", "bLock", "block:7:lock", "locks/a"]
        {
            assert!(is_lock_name(name.as_bytes()), "{name}");
        }
        for name in ["", "user:42:unlock_code", "blocked:7", "CLOCK", "lastBlock", "loc"] {
            assert!(!is_lock_name(name.as_bytes()), "{name}");
        }
    }
}
