//! Maps a name to its Redis keys. Shared by the issuer and the lock client, and not part of the public API.
//!
//! Different names never share a key. Every side key has a hash tag, and ends in a suffix that is followed by at most
//! one `:value`. A name that has a hash tag, and ends in a suffix followed by any number of `:value`, gets two more in
//! the key of its record. Every other name is the key of its own record.

use std::sync::LazyLock;

const MARKER: &str = ":value";

/// Follows the name in the key of a [`Layout::Escaped`] record.
pub const ESCAPE: &str = ":value:value";

const SLOTS: u16 = 16_384;

/// The length of an entry in [`SLOT_TAGS`]: six digits in braces.
const TAG_BYTES: usize = 8;

/// For each cluster slot, the smallest six-digit hash tag in that slot.
static SLOT_TAGS: LazyLock<String> = LazyLock::new(|| {
    let mut tags = vec![None; SLOTS.into()];
    let mut missing = SLOTS;
    for number in 0..1_000_000_u32 {
        let digits = [100_000, 10_000, 1_000, 100, 10, 1].map(|unit| b'0' + (number / unit % 10) as u8);
        let tag = &mut tags[usize::from(slot(&digits))];
        if tag.is_none() {
            *tag = Some(number);
            missing -= 1;
            if missing == 0 {
                break;
            }
        }
    }
    tags.into_iter().map(|tag| format!("{{{:06}}}", tag.unwrap_or(0))).collect::<Vec<_>>().concat()
});

/// The purpose of a side key.
#[derive(Debug, Clone, Copy)]
pub enum Suffix {
    /// The token counter.
    Fence,
    /// The order of the waiters.
    Queue,
    /// The waiters' entries.
    Waiters,
    /// A semaphore's size.
    Permits,
    /// A key that is never written.
    Facts,
}

impl Suffix {
    const ALL: [Self; 5] = [Self::Fence, Self::Queue, Self::Waiters, Self::Permits, Self::Facts];

    #[inline]
    fn marked(self) -> &'static str {
        match self {
            Self::Fence => ":fence:value",
            Self::Queue => ":queue:value",
            Self::Waiters => ":waiters:value",
            Self::Permits => ":permits:value",
            Self::Facts => ":facts:value",
        }
    }

    #[inline]
    fn bare(self) -> &'static str {
        let marked = self.marked();
        &marked[..marked.len() - MARKER.len()]
    }
}

/// How the keys of a name are formed, with the counter as the example.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Layout {
    /// The name has no braces: `{a}:fence` for `a`.
    Plain,
    /// The name has a hash tag: `a{b}:fence` for `a{b}`.
    Tagged,
    /// Like `Tagged`, but the name could be a side key, so the key of its record ends in [`ESCAPE`].
    Escaped,
    /// The name is only a hash tag: `{a}:fence:value` for `{a}`, because `{a}:fence` belongs to `a`.
    OnlyTag,
    /// The name has braces but no hash tag, and is in this slot: `a{049038}{}:fence:value` for `a{}`. The tag is
    /// inserted as late as possible, so that ACL patterns for the name's prefix match.
    Untagged(u16),
}

impl Layout {
    /// Returns the layout of `name`.
    #[must_use]
    pub fn of(name: &str) -> Self {
        match hash_tag(name) {
            Some(tag) if tag.len() + 2 == name.len() => Self::OnlyTag,
            Some(_) => {
                let unmarked = name.trim_end_matches(MARKER);
                let is_ambiguous = Suffix::ALL.iter().any(|suffix| unmarked.ends_with(suffix.bare()));
                if is_ambiguous { Self::Escaped } else { Self::Tagged }
            }
            None if name.contains(['{', '}']) => Self::Untagged(slot(name.as_bytes())),
            None => Self::Plain,
        }
    }

    /// Returns the parts of a side key of `name`, which must have this layout.
    #[inline]
    #[must_use]
    pub fn side_key(self, name: &str, suffix: Suffix) -> [&str; 4] {
        match self {
            Self::Plain => ["{", name, "}", suffix.bare()],
            Self::Tagged | Self::Escaped => ["", name, "", suffix.bare()],
            Self::OnlyTag => ["", name, "", suffix.marked()],
            Self::Untagged(slot) => {
                let (head, tail) = name.split_at(name.find('{').unwrap_or(name.len()));
                [head, slot_tag(slot), tail, suffix.marked()]
            }
        }
    }

    /// Returns the hash tag of the side keys of `name`, which must have this layout.
    #[must_use]
    pub fn side_tag(self, name: &str) -> &str {
        match self {
            Self::Plain => name,
            Self::Untagged(slot) => hashed_part(slot_tag(slot)),
            _ => hashed_part(name),
        }
    }
}

/// Returns the key of the record of `name`.
#[must_use]
pub fn record_key(name: &str) -> String {
    [name, if Layout::of(name) == Layout::Escaped { ESCAPE } else { "" }].concat()
}

/// Returns the name whose record is at `key`, or `None` if `key` is reserved for a side key.
#[must_use]
pub fn name_of(key: &str) -> Option<&str> {
    if Layout::of(key) == Layout::Escaped { key.strip_suffix(ESCAPE) } else { Some(key) }
}

/// Returns the part of `key` that a cluster or a sharding proxy hashes.
#[must_use]
pub fn hashed_part(key: &str) -> &str {
    hash_tag(key).unwrap_or(key)
}

/// Returns the non-empty text between the first `{` and the next `}` (Redis cluster specification, *Hash tags*).
fn hash_tag(key: &str) -> Option<&str> {
    let (_, rest) = key.split_once('{')?;
    let (tag, _) = rest.split_once('}')?;
    (!tag.is_empty()).then_some(tag)
}

fn slot_tag(slot: u16) -> &'static str {
    &SLOT_TAGS[usize::from(slot % SLOTS) * TAG_BYTES..][..TAG_BYTES]
}

/// Returns the cluster slot for hashed `bytes`, from their CRC-16/XMODEM.
fn slot(bytes: &[u8]) -> u16 {
    let crc = bytes.iter().fold(0, |crc: u16, byte| {
        let high = (crc >> 8) ^ u16::from(*byte);
        let high = high ^ (high >> 4);
        (crc << 8) ^ (high << 12) ^ (high << 5) ^ high
    });
    crc % SLOTS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_slot_has_a_tag() {
        for slot in 0..SLOTS {
            assert_eq!(leasehold_testkit::slot_of(slot_tag(slot)), slot);
        }
    }
}
