//! The steps of a program. Any subsequence of a program is valid, so a failing program can be shrunk.

use proptest::prelude::*;

use super::model::UNSUBSCRIBED;
use crate::backend::api::Share;
use crate::base::key::Kind;

/// A step selects an owner by a number that is valid in any program. See `Model::pick`.
#[derive(Debug, Clone, Copy)]
pub(super) enum Step {
    /// A new owner of `client` sends an acquire.
    Acquire {
        client: usize,
        share_seed: u64,
        waits: bool,
    },
    /// An existing owner repeats its acquire, optionally with its ticket.
    RepeatAcquire {
        owner: usize,
        waits: bool,
        ticket: bool,
    },
    Claim(usize),
    Renew(usize),
    Release {
        owner: usize,
        tombstone: bool,
    },
    /// A forced release, with the hold's token if `seen` is set and a wrong one otherwise.
    Evict {
        by: usize,
        owner: usize,
        seen: bool,
    },
    ChangeShare {
        owner: usize,
        share_seed: u64,
    },
    Resize(Option<u64>),
    /// The hold expires.
    Expire(usize),
    /// One of the keys is deleted.
    DeleteKey(usize),
    /// The script cache is flushed.
    Flush,
    Inspect,
}

#[derive(Debug, Clone)]
pub(super) struct Program {
    /// The size, if the primitive is a semaphore.
    pub(super) size: u64,
    pub(super) steps: Vec<Step>,
}

impl Program {
    /// Maps a random number to a share for `kind`. Clients may disagree about the size of a semaphore.
    pub(super) fn share(&self, kind: Kind, client: usize, share_seed: u64) -> Share {
        match kind {
            Kind::RwLock if share_seed.is_multiple_of(3) => Share::WRITER,
            Kind::RwLock => Share::READER,
            Kind::Semaphore => {
                let of = self.size + u64::from(client == 1);
                Share { count: 1 + share_seed % of, capacity: of }
            }
            _ => Share::LOCK,
        }
    }
}

pub(super) fn programs(kind: Kind) -> impl Strategy<Value = Program> {
    let owner = || 0..1000_usize;
    let client = || prop_oneof![2 => Just(0), 2 => Just(1), 1 => Just(UNSUBSCRIBED)];
    let share_seed = || 0..12_u64;
    let acquire = || {
        (client(), share_seed(), prop::bool::weighted(0.9))
            .prop_map(|(client, share_seed, waits)| Step::Acquire { client, share_seed, waits })
    };
    let repeat = || {
        (owner(), any::<bool>(), any::<bool>()).prop_map(|(owner, waits, ticket)| Step::RepeatAcquire {
            owner,
            waits,
            ticket,
        })
    };
    let release = || {
        (owner(), prop::bool::weighted(0.2)).prop_map(|(owner, tombstone)| Step::Release { owner, tombstone })
    };
    // Arrivals outnumber releases, so there is nearly always a waiter. Many grants are never claimed.
    let common = prop_oneof![
        10 => acquire(),
        2 => repeat(),
        1 => owner().prop_map(Step::Claim),
        4 => release(),
        4 => owner().prop_map(Step::Expire),
    ];
    let shared = u32::from(kind != Kind::Lock);
    let rare = prop_oneof![
        2 => repeat(),
        1 => owner().prop_map(Step::Renew),
        1 => (client(), owner(), any::<bool>()).prop_map(|(by, owner, seen)| Step::Evict { by, owner, seen }),
        3 * shared => (owner(), share_seed()).prop_map(|(owner, share_seed)| Step::ChangeShare { owner, share_seed }),
        2 * shared => prop::option::of(0..5_u64).prop_map(Step::Resize),
        1 => (0..5_usize).prop_map(Step::DeleteKey),
        1 => Just(Step::Flush),
        1 => Just(Step::Inspect),
    ];
    let step = prop_oneof![4 => common, 1 => rare];
    (1..5_u64, prop::collection::vec(step, 1..=60)).prop_map(|(size, steps)| Program { size, steps })
}
