//! Remembers the claims that this process has made.

use std::collections::HashMap;
use std::mem;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::token::Token;
use crate::verdict::{Mark, Verdict};

/// A claim is evicted only after at least this many other resources were claimed. Claiming again then
/// costs one statement, and a loss of the evicted claim goes undetected. By then its hold should have
/// ended.
const MAX_RESOURCES: usize = 10_000;

/// The claims that the database has confirmed to a fence.
///
/// The cache saves the claim statement in all but the first transaction of a hold. More importantly, it
/// detects lost claims. After a crash, or a failover to a replica that missed the claim, the database
/// would accept the same claim again, and the holder would keep using what it read before.
#[derive(Debug, Default)]
pub(super) struct ClaimCache(Mutex<Generations>);

#[derive(Debug, Default)]
struct Generations {
    recent: HashMap<Arc<str>, Entry>,
    /// The contents of `recent` when it last became full.
    older: HashMap<Arc<str>, Entry>,
}

#[derive(Debug)]
struct Entry {
    mark: Mark,
    lost: LostFlag,
}

/// Set when a claim is found to be lost. It stays set for every task that used that claim, even if the
/// same token claims again.
#[derive(Debug, Clone, Default)]
pub(super) struct LostFlag(Arc<AtomicBool>);

impl LostFlag {
    pub(super) fn is_set(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
}

impl Generations {
    fn get(&self, resource: &str) -> Option<&Entry> {
        self.recent.get(resource).or_else(|| self.older.get(resource))
    }

    fn check(&self, token: &Token) -> Verdict {
        token.check(self.get(token.resource()).map(|entry| entry.mark))
    }
}

impl ClaimCache {
    pub(super) fn check(&self, token: &Token) -> Verdict {
        self.lock().check(token)
    }

    /// Returns the flag of the token's current claim.
    pub(super) fn lost_flag(&self, token: &Token) -> LostFlag {
        let claims = self.lock();
        let entry = claims.get(token.resource()).filter(|entry| entry.mark == token.mark());
        entry.map(|entry| entry.lost.clone()).unwrap_or_default()
    }

    pub(super) fn record(&self, token: &Token) {
        let mut claims = self.lock();
        // Concurrent claims can complete in either order.
        if claims.check(token) != Verdict::Newer {
            return;
        }
        if claims.recent.len() >= MAX_RESOURCES {
            claims.older = mem::take(&mut claims.recent);
        }
        let entry = Entry { mark: token.mark(), lost: LostFlag::default() };
        claims.recent.insert(token.resource_arc(), entry);
    }

    /// Sets `lost` and removes its claim, so that the next transaction claims again. Keeps a claim made
    /// since.
    pub(super) fn forget(&self, token: &Token, lost: &LostFlag) {
        let mut claims = self.lock();
        lost.0.store(true, Ordering::Release);
        if claims.get(token.resource()).is_some_and(|entry| Arc::ptr_eq(&entry.lost.0, &lost.0)) {
            claims.recent.remove(token.resource());
            claims.older.remove(token.resource());
        }
    }

    fn lock(&self) -> MutexGuard<'_, Generations> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn evicts_old_claims() {
        let cache = ClaimCache::default();
        let token = |name: &str, sequence| Token::new(name, sequence, [1; 16]).unwrap();
        for number in 1..MAX_RESOURCES {
            cache.record(&token(&format!("before/{number}"), 7));
        }
        cache.record(&token("ours", 7));
        for number in 0..MAX_RESOURCES {
            cache.record(&token(&format!("after/{number}"), 7));
        }
        assert_eq!(cache.check(&token("ours", 7)), Verdict::Same);
        cache.record(&token("one more", 7));
        assert_eq!(cache.check(&token("ours", 7)), Verdict::Newer);
        cache.record(&token("after/0", 8));
        cache.record(&token("after/0", 7));
        cache.forget(&token("after/0", 7), &cache.lost_flag(&token("after/0", 7)));
        assert_eq!(cache.check(&token("after/0", 8)), Verdict::Same);
        cache.forget(&token("after/0", 8), &cache.lost_flag(&token("after/0", 8)));
        assert_eq!(cache.check(&token("after/0", 7)), Verdict::Newer);
    }

    #[test]
    fn loss_affects_only_the_lost_claim() {
        let cache = ClaimCache::default();
        let [ours, other] = ["ours", "other"].map(|name| Token::new(name, 7, [1; 16]).unwrap());
        cache.record(&ours);
        cache.record(&other);
        let before = cache.lost_flag(&ours);
        cache.forget(&ours, &cache.lost_flag(&ours));
        assert!(before.is_set(), "the flag is set before any new claim");
        cache.record(&ours);
        assert!(before.is_set() && !cache.lost_flag(&ours).is_set());
        cache.forget(&ours, &before);
        assert_eq!(cache.check(&ours), Verdict::Same, "forgetting the old claim keeps the new one");
        assert!(!cache.lost_flag(&other).is_set());
    }
}
