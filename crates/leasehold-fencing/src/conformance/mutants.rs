//! Stores with one deliberate bug each, which show that the conformance rules can fail.

use std::collections::HashMap;
use std::convert::Infallible;
use std::pin::pin;
use std::sync::Mutex;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, Waker};

use super::harness::{Violation, yield_now};
use super::rules::conformance;
use crate::error::FenceError;
use crate::memory::Memory;
use crate::store::FencedStore;
use crate::token::Token;
use crate::verdict::{Mark, Verdict};

#[derive(Debug, Clone, Copy, PartialEq)]
enum Bug {
    None,
    RejectsEqual,
    AcceptsDuplicate,
    WritesUnchecked,
    ClaimsUnchecked,
    ClaimRecordsNothing,
    ComparesText,
    Keeps32Bits,
    FoldsCase,
    TrimsNames,
    TruncatesNames,
    TruncatesHolder,
    ReadsBeforeClaim,
    WritesOvertakeClaims,
}

struct BuggyStore {
    bug: Bug,
    values: Mutex<HashMap<String, Slot>>,
    open_writes: AtomicUsize,
}

type Slot = (Mark, Option<Vec<u8>>);

struct Claim {
    token: Token,
    value_before_claim: Option<Vec<u8>>,
}

impl BuggyStore {
    fn name(&self, token: &Token) -> String {
        let name = token.resource();
        match self.bug {
            Bug::FoldsCase => name.to_lowercase(),
            Bug::TrimsNames => name.trim_end().to_owned(),
            Bug::TruncatesNames => name.chars().take(64).collect(),
            _ => name.to_owned(),
        }
    }

    fn mark(&self, token: &Token) -> Mark {
        let mut holder = token.holder();
        let mut sequence = token.sequence();
        if self.bug == Bug::TruncatesHolder {
            holder[8..].fill(0);
        }
        if self.bug == Bug::Keeps32Bits {
            sequence &= 0xffff_ffff;
        }
        Mark::new(sequence, holder)
    }

    fn verdict(&self, token: &Token, stored: Option<Mark>) -> Result<Verdict, FenceError> {
        let ours = self.mark(token);
        let truncated = Token::new("truncated", ours.sequence(), ours.holder()).unwrap();
        let verdict = match (self.bug, stored, truncated.check(stored)) {
            (Bug::RejectsEqual, _, Verdict::Same) => Verdict::Stale,
            (Bug::AcceptsDuplicate, _, Verdict::Duplicate) => Verdict::Same,
            (Bug::ComparesText, Some(stored), Verdict::Newer | Verdict::Stale) => {
                let newer = ours.sequence().to_string() > stored.sequence().to_string();
                if newer { Verdict::Newer } else { Verdict::Stale }
            }
            (_, _, verdict) => verdict,
        };
        match (verdict, stored) {
            (Verdict::Stale, Some(stored)) => Err(FenceError::Stale { ours: token.clone(), stored }),
            (Verdict::Duplicate, Some(stored)) => Err(FenceError::Duplicate { ours: token.clone(), stored }),
            (verdict, _) => Ok(verdict),
        }
    }
}

impl FencedStore for BuggyStore {
    type Error = Infallible;
    type Claim = Claim;

    async fn claim(&self, token: &Token) -> Result<Claim, FenceError> {
        let name = self.name(token);
        let value_before_claim = self.values.lock().unwrap().get(&name).and_then(|slot| slot.1.clone());
        yield_now().await;
        while self.bug == Bug::WritesOvertakeClaims && self.open_writes.load(Relaxed) > 0 {
            yield_now().await;
        }
        let mut values = self.values.lock().unwrap();
        let stored = values.get(&name).map(|slot| slot.0);
        let verdict = self.verdict(token, stored);
        if self.bug != Bug::ClaimsUnchecked {
            verdict?;
        }
        if self.bug != Bug::ClaimRecordsNothing || stored.is_none() {
            values.entry(name).or_insert((self.mark(token), None)).0 = self.mark(token);
        }
        Ok(Claim { token: token.clone(), value_before_claim })
    }

    async fn read(&self, claim: &Claim) -> Result<Option<Vec<u8>>, FenceError> {
        yield_now().await;
        if self.bug == Bug::ReadsBeforeClaim {
            return Ok(claim.value_before_claim.clone());
        }
        Ok(self.values.lock().unwrap()[&self.name(&claim.token)].1.clone())
    }

    async fn write(&self, claim: &Claim, value: &[u8]) -> Result<(), FenceError> {
        self.open_writes.fetch_add(1, Relaxed);
        yield_now().await;
        self.open_writes.fetch_sub(1, Relaxed);
        let mut values = self.values.lock().unwrap();
        let slot = values.get_mut(&self.name(&claim.token)).unwrap();
        if self.bug != Bug::WritesUnchecked {
            self.verdict(&claim.token, Some(slot.0))?;
            slot.0 = self.mark(&claim.token);
        }
        slot.1 = Some(value.to_vec());
        Ok(())
    }
}

fn run<S: FencedStore>(store: &S) -> Result<(), Violation> {
    let mut check = pin!(conformance(store, "test"));
    loop {
        if let Poll::Ready(outcome) = check.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            return outcome;
        }
    }
}

fn run_with(bug: Bug) -> Result<(), Violation> {
    run(&BuggyStore { bug, values: Mutex::default(), open_writes: AtomicUsize::new(0) })
}

#[test]
fn correct_stores_pass() {
    run(&Memory::new()).unwrap();
    run_with(Bug::None).unwrap();
}

#[test]
fn detects_each_bug() {
    use Bug as B;
    let bugs = [
        (B::RejectsEqual, "a holder can write repeatedly"),
        (B::AcceptsDuplicate, "the same sequence from another holder is a duplicate"),
        (B::WritesUnchecked, "a newer claim invalidates the older one"),
        (B::ClaimsUnchecked, "a rejected token does not change the mark"),
        (B::ClaimRecordsNothing, "a newer claim invalidates the older one"),
        (B::ComparesText, "sequences are compared as numbers"),
        (B::Keeps32Bits, "sequences are compared as numbers"),
        (B::FoldsCase, "resources with different names are independent"),
        (B::TrimsNames, "resources with different names are independent"),
        (B::TruncatesNames, "resources with different names are independent"),
        (B::TruncatesHolder, "the same sequence from another holder is a duplicate"),
        (B::WritesOvertakeClaims, "a claim waits only for operations that are already open"),
    ];
    for (bug, rule) in bugs {
        assert_eq!(run_with(bug).map_err(|violation| violation.rule()), Err(rule), "{bug:?}");
    }
    assert!(run_with(B::ReadsBeforeClaim).is_err(), "stale reads are detected");
}
