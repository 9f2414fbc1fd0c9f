//! What a program is made of. Any part of a program is one too, so that a failing one can be shortened.

use proptest::prelude::*;

use super::model::DEAF;
use crate::backend::api::Share;
use crate::base::key::Kind;

/// Owners are named by a number that finds one in any program: see `Model::pick`.
#[derive(Debug, Clone, Copy)]
pub(super) enum Step {
    /// A fresh owner of that client asks.
    Come {
        client: usize,
        wish: u64,
        waits: bool,
    },
    /// One that asked before does so again, maybe with the ticket that it was told.
    Again {
        who: usize,
        waits: bool,
        ticket: bool,
    },
    Claim(usize),
    Renew(usize),
    Release {
        who: usize,
        buried: bool,
    },
    /// By force, with the hold's own token or another one.
    Evict {
        by: usize,
        who: usize,
        seen: bool,
    },
    Reshare {
        who: usize,
        wish: u64,
    },
    Resize(Option<u64>),
    /// The hold's time is over.
    RunOut(usize),
    /// Somebody deletes one of the keys.
    Lose(usize),
    /// The server forgets all scripts.
    Flush,
    Look,
}

#[derive(Debug, Clone)]
pub(super) struct Program {
    /// Of a semaphore.
    pub(super) size: u64,
    pub(super) steps: Vec<Step>,
}

impl Program {
    /// What a wish is for a kind. Clients may disagree about the size of a semaphore.
    pub(super) fn share(&self, kind: Kind, client: usize, wish: u64) -> Share {
        match kind {
            Kind::RwLock if wish.is_multiple_of(3) => Share::WRITER,
            Kind::RwLock => Share::READER,
            Kind::Semaphore => {
                let of = self.size + u64::from(client == 1);
                Share { count: 1 + wish % of, of }
            }
            _ => Share::LOCK,
        }
    }
}

pub(super) fn programs(kind: Kind) -> impl Strategy<Value = Program> {
    let who = || 0..1000_usize;
    let client = || prop_oneof![2 => Just(0), 2 => Just(1), 1 => Just(DEAF)];
    let wish = || 0..12_u64;
    let come = || {
        (client(), wish(), prop::bool::weighted(0.9)).prop_map(|(client, wish, waits)| Step::Come {
            client,
            wish,
            waits,
        })
    };
    let again = || {
        (who(), any::<bool>(), any::<bool>()).prop_map(|(who, waits, ticket)| Step::Again {
            who,
            waits,
            ticket,
        })
    };
    let pass = || (who(), prop::bool::weighted(0.2)).prop_map(|(who, buried)| Step::Release { who, buried });
    // More come than go, so that the next one is nearly always there; and many do not claim what they are given.
    let busy = prop_oneof![
        10 => come(),
        2 => again(),
        1 => who().prop_map(Step::Claim),
        4 => pass(),
        4 => who().prop_map(Step::RunOut),
    ];
    let shared = u32::from(kind != Kind::Lock);
    let odd = prop_oneof![
        2 => again(),
        1 => who().prop_map(Step::Renew),
        1 => (client(), who(), any::<bool>()).prop_map(|(by, who, seen)| Step::Evict { by, who, seen }),
        3 * shared => (who(), wish()).prop_map(|(who, wish)| Step::Reshare { who, wish }),
        2 * shared => prop::option::of(0..5_u64).prop_map(Step::Resize),
        1 => (0..5_usize).prop_map(Step::Lose),
        1 => Just(Step::Flush),
        1 => Just(Step::Look),
    ];
    let step = prop_oneof![4 => busy, 1 => odd];
    (1..5_u64, prop::collection::vec(step, 1..=60)).prop_map(|(size, steps)| Program { size, steps })
}
