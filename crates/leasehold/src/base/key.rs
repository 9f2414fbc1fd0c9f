//! Names: which are accepted, and which keys belong to them.

use std::collections::HashMap;
use std::fmt;
use std::hash::{BuildHasher as _, BuildHasherDefault, Hash, Hasher, RandomState};
use std::sync::{Arc, LazyLock};

/// The longest key, in bytes, prefix included. Redis takes 512 MiB; a name that long is a mistake,
/// and it travels in every push.
pub(crate) const MAX_KEY_BYTES: usize = 512;

/// Suffixes that belong to this library: a name that is some other lock's side key is refused. The
/// list is longer than what is in use, so that a later kind breaks no name in use by then.
const RESERVED: [&str; 8] =
    [":queue", ":fence", ":waiters", ":facts", ":value", ":permits", ":count", ":members"];

/// What a name is used for. One name, one kind: the scripts refuse every other while it is in use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Kind {
    Lock,
    RwLock,
    Semaphore,
    Latch,
    Barrier,
}

impl Kind {
    const ALL: [Self; 5] = [Self::Lock, Self::RwLock, Self::Semaphore, Self::Latch, Self::Barrier];

    /// How the scripts call it.
    pub(crate) fn letter(self) -> &'static str {
        match self {
            Self::Lock => "x",
            Self::RwLock => "r",
            Self::Semaphore => "s",
            Self::Latch => "l",
            Self::Barrier => "b",
        }
    }

    pub(crate) fn of_letter(letter: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.letter() == letter)
    }

    /// How people call it.
    pub(crate) fn noun(self) -> &'static str {
        match self {
            Self::Lock => "a lock",
            Self::RwLock => "a read-write lock",
            Self::Semaphore => "a semaphore",
            Self::Latch => "a latch",
            Self::Barrier => "a barrier",
        }
    }
}

/// The keys of one lock, all in one cluster slot. Cheap to clone; every hold has one, so that only the
/// name is kept.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Keys {
    name: Arc<str>,
    kind: Kind,
    /// The name has a hash tag.
    tagged: bool,
    /// Of the name, made once: a wait looks its lock up a dozen times.
    digest: u32,
}

/// A secret of the process: names may be chosen by strangers.
static DIGESTS: LazyLock<RandomState> = LazyLock::new(RandomState::new);

/// A map that finds keys by their digest, and hashes no name.
pub(crate) type ByKeys<T> = HashMap<Keys, T, BuildHasherDefault<Digest>>;

#[derive(Default)]
pub(crate) struct Digest(u32);

impl Hasher for Digest {
    fn write(&mut self, bytes: &[u8]) {
        self.0 = bytes.iter().fold(self.0, |digest, byte| digest.rotate_left(8) ^ u32::from(*byte));
    }

    /// Twice: a map reads both ends.
    fn finish(&self) -> u64 {
        u64::from(self.0) << 32 | u64::from(self.0)
    }
}

impl Hash for Keys {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u32(self.digest);
    }
}

/// A side key, in parts: every request has three, and writes them where its other words are.
pub(crate) type Side<'a> = [&'a str; 4];

/// Why a name was refused. Its text names the rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum BadName {
    #[error("the name is empty")]
    Empty,
    #[error("the name and its prefix are {0} bytes; at most {MAX_KEY_BYTES} are allowed")]
    TooLong(usize),
    #[error("braces are unbalanced or empty, so the side keys would land in another cluster slot")]
    Braces,
    #[error("the name is wholly a hash tag, so its side keys would be those of the name inside the braces")]
    OnlyTag,
    #[error("the name is a side key of another lock: `{0}` after a hash tag is reserved")]
    Reserved(&'static str),
}

impl Keys {
    /// Checks `prefix` + `name` and derives the side keys. Sends nothing.
    pub(crate) fn new(prefix: &str, name: &str) -> Result<Self, BadName> {
        if name.is_empty() {
            return Err(BadName::Empty);
        }
        let key = format!("{prefix}{name}");
        if key.len() > MAX_KEY_BYTES {
            return Err(BadName::TooLong(key.len()));
        }
        let tag = hash_tag(&key);
        match tag {
            Some(tag) if tag.len() + 2 == key.len() => return Err(BadName::OnlyTag),
            Some(_) => {
                if let Some(suffix) = RESERVED.into_iter().find(|suffix| key.ends_with(suffix)) {
                    return Err(BadName::Reserved(suffix));
                }
            }
            None if key.contains(['{', '}']) => return Err(BadName::Braces),
            None => {}
        }
        let digest = (DIGESTS.hash_one(&key) >> 32) as u32;
        Ok(Self { tagged: tag.is_some(), name: key.into(), kind: Kind::Lock, digest })
    }

    /// The same name, used for another kind.
    pub(crate) fn of_kind(self, kind: Kind) -> Self {
        Self { kind, ..self }
    }

    pub(crate) fn kind(&self) -> Kind {
        self.kind
    }

    /// Equal for equal names, within this process.
    pub(crate) fn digest(&self) -> u32 {
        self.digest
    }

    /// The bare key: the holder's hash (`N` in docs/protocol.md).
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// The part of the name by which a cluster or a sharding proxy places all keys of the lock.
    pub(crate) fn hash_tag(&self) -> &str {
        hash_tag(&self.name).unwrap_or(&self.name)
    }

    /// The name, shared: every token of the lock carries it.
    pub(crate) fn shared_name(&self) -> Arc<str> {
        self.name.clone()
    }

    /// The fence counter (`F`).
    pub(crate) fn fence(&self) -> Side<'_> {
        self.side(":fence")
    }

    /// The queue of waiters (`Q`).
    pub(crate) fn queue(&self) -> Side<'_> {
        self.side(":queue")
    }

    /// The facts of the waiters (`W`).
    pub(crate) fn waiters(&self) -> Side<'_> {
        self.side(":waiters")
    }

    /// The size that was set for a semaphore (`S`).
    pub(crate) fn size(&self) -> Side<'_> {
        self.side(":permits")
    }

    /// The name itself where it has a hash tag, else the name in braces; and the suffix.
    fn side(&self, suffix: &'static str) -> Side<'_> {
        let (open, close) = if self.tagged { ("", "") } else { ("{", "}") };
        [open, self.name(), close, suffix]
    }
}

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Keys({:?})", self.name())
    }
}

/// What a cluster hashes instead of the whole key: the text between the first `{` and the first `}`
/// behind it, if there is any (Redis cluster specification, *Hash tags*).
fn hash_tag(key: &str) -> Option<&str> {
    let (_, rest) = key.split_once('{')?;
    let (tag, _) = rest.split_once('}')?;
    (!tag.is_empty()).then_some(tag)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn side_keys_share_the_slot() {
        let plain = Keys::new("app:", "lock:a").unwrap();
        assert_eq!(plain.name(), "app:lock:a");
        assert_eq!(plain.queue().concat(), "{app:lock:a}:queue");
        let tagged = Keys::new("", "order:{42}").unwrap();
        assert_eq!(tagged.fence().concat(), "order:{42}:fence");
        for name in ["a", "a{b}c", "{b}c", "ключ", "nul\0", "a}b{c}", "order:{42}:x:waiters2"] {
            let keys = Keys::new("", name).unwrap();
            let tag = hash_tag(name).unwrap_or(name);
            for side in [keys.queue(), keys.fence(), keys.waiters()] {
                assert_eq!(hash_tag(&side.concat()), Some(tag), "{name}");
            }
        }
    }

    #[test]
    fn names_that_would_break_are_refused() {
        assert_eq!(Keys::new("app:", ""), Err(BadName::Empty));
        assert_eq!(Keys::new("app:", &"x".repeat(509)), Err(BadName::TooLong(513)));
        for name in ["foo{bar", "foo}bar", "{}x", "x{}", "}{", "{"] {
            assert_eq!(Keys::new("", name), Err(BadName::Braces), "{name}");
        }
        assert_eq!(Keys::new("", "{lock:a}"), Err(BadName::OnlyTag));
        assert_eq!(Keys::new("", "{lock:a}:queue"), Err(BadName::Reserved(":queue")));
        assert_eq!(Keys::new("", "order:{42}:fence"), Err(BadName::Reserved(":fence")));
        assert!(Keys::new("", "jobs:queue").is_ok(), "no hash tag: nobody's side key");
    }
}
