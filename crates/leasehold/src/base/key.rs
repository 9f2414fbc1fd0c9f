//! Validates lock names and derives their Redis keys.

use std::fmt;
use std::sync::Arc;

use leasehold_fencing::layout::{self, ESCAPE, Layout, Suffix};

/// The maximum length of a name in bytes, including the prefix. Every push message contains the name.
pub(crate) const MAX_NAME_BYTES: usize = 4096;

/// The kind of primitive that uses a name. While a name is in use, the server rejects every other kind.
///
/// See [`Error::other_kind`](crate::Error::other_kind) for an example.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Kind {
    /// An exclusive lock, which includes an election and each lock of a multi-lock.
    Lock,
    /// A read-write lock.
    RwLock,
    /// A semaphore.
    Semaphore,
    /// A latch.
    Latch,
    /// A barrier.
    Barrier,
    /// A set of numbered permits.
    NumberedPermits,
}

impl Kind {
    const ALL: [Self; 6] =
        [Self::Lock, Self::RwLock, Self::Semaphore, Self::Latch, Self::Barrier, Self::NumberedPermits];

    /// Returns `true` for a semaphore and for numbered permits.
    pub(crate) fn has_permits(self) -> bool {
        matches!(self, Self::Semaphore | Self::NumberedPermits)
    }

    /// Returns the letter that identifies this kind in the scripts.
    pub(crate) fn letter(self) -> &'static str {
        match self {
            Self::Lock => "x",
            Self::RwLock => "r",
            Self::Semaphore => "s",
            Self::Latch => "l",
            Self::Barrier => "b",
            Self::NumberedPermits => "n",
        }
    }

    pub(crate) fn of_letter(letter: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.letter() == letter)
    }

    /// Returns the name of this kind for error messages.
    pub(crate) fn noun(self) -> &'static str {
        match self {
            Self::Lock => "a lock",
            Self::RwLock => "a read-write lock",
            Self::Semaphore => "a semaphore",
            Self::Latch => "a latch",
            Self::Barrier => "a barrier",
            Self::NumberedPermits => "a set of numbered permits",
        }
    }
}

/// The keys of one lock, which all map to the same cluster slot. Cheap to clone.
///
/// The *side keys* (counter, queue, waiters, permits) are derived from the name when a request needs them.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Keys {
    /// The key of the record.
    name: Arc<str>,
    kind: Kind,
    layout: Layout,
}

/// A side key in parts, so that it can be written into a request without an allocation.
pub(crate) type Side<'a> = [&'a str; 4];

/// The reason why a lock name is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum BadName {
    #[error("the name is empty")]
    Empty,
    #[error("the name and its prefix are {0} bytes; at most {MAX_NAME_BYTES} are allowed")]
    TooLong(usize),
}

impl Keys {
    /// Validates `prefix` + `name` as the name of an exclusive lock.
    pub(crate) fn new(prefix: &str, name: &str) -> Result<Self, BadName> {
        if name.is_empty() {
            return Err(BadName::Empty);
        }
        let mut key = format!("{prefix}{name}");
        if key.len() > MAX_NAME_BYTES {
            return Err(BadName::TooLong(key.len()));
        }
        let layout = Layout::of(&key);
        if layout == Layout::Escaped {
            key.push_str(ESCAPE);
        }
        Ok(Self { name: key.into(), kind: Kind::Lock, layout })
    }

    /// Returns the keys of the exclusive lock whose record is at `key`, which scripts put into messages.
    pub(crate) fn from_key(key: &str) -> Option<Self> {
        Self::new("", layout::name_of(key)?).ok()
    }

    /// Returns these keys with their kind set to `kind`.
    pub(crate) fn of_kind(self, kind: Kind) -> Self {
        Self { kind, ..self }
    }

    pub(crate) fn kind(&self) -> Kind {
        self.kind
    }

    /// Returns the key of the lock record. This is the name with its prefix, unless that could be a side key.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Returns the name with its prefix, which is what the public API shows.
    pub(crate) fn full_name(&self) -> &str {
        let escape = if self.layout == Layout::Escaped { ESCAPE.len() } else { 0 };
        &self.name[..self.name.len() - escape]
    }

    /// Returns a hash tag in the lock's cluster slot, for its shard channel.
    pub(crate) fn hash_tag(&self) -> &str {
        self.layout.side_tag(&self.name)
    }

    /// Returns the part of the record's key that is hashed to choose its shard. Locks may share a script call if this
    /// is equal. An equal [`hash_tag`](Self::hash_tag) is not enough, because a proxy may use another hash function.
    pub(crate) fn hashed_part(&self) -> &str {
        layout::hashed_part(&self.name)
    }

    /// Returns the key of the record without copying it.
    pub(crate) fn shared_name(&self) -> Arc<str> {
        self.name.clone()
    }

    /// Returns the resource of the lock's tokens, which is the name with its prefix.
    pub(crate) fn resource(&self) -> Arc<str> {
        if self.layout == Layout::Escaped { self.full_name().into() } else { self.name.clone() }
    }

    /// Returns the resource of the tokens of one numbered permit. Stores compare only the tokens of one resource.
    pub(crate) fn numbered_resource(&self, number: u16) -> Arc<str> {
        format!("{}#{number}", self.full_name()).into()
    }

    /// Returns the key of the fence counter.
    pub(crate) fn fence(&self) -> Side<'_> {
        self.side(Suffix::Fence)
    }

    /// Returns the key of the queue.
    pub(crate) fn queue(&self) -> Side<'_> {
        self.side(Suffix::Queue)
    }

    /// Returns the key of the hash with the waiters' entries.
    pub(crate) fn waiters(&self) -> Side<'_> {
        self.side(Suffix::Waiters)
    }

    /// Returns the key of a semaphore's stored size, or of the order of numbered permits.
    pub(crate) fn size(&self) -> Side<'_> {
        self.side(Suffix::Permits)
    }

    /// Returns a key that never exists outside a script. A cluster refuses a script that declares it while the slot is
    /// being migrated, where it would otherwise fail halfway.
    pub(crate) fn absent(&self) -> Side<'_> {
        self.side(Suffix::Facts)
    }

    fn side(&self, suffix: Suffix) -> Side<'_> {
        self.layout.side_key(self.full_name(), suffix)
    }
}

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Keys({:?})", self.name())
    }
}

#[cfg(test)]
mod tests;
