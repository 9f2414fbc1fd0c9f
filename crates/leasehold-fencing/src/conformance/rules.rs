//! The conformance rules, ordered by how often new stores break them.

use futures_util::future::join_all;

use super::harness::{Harness, Violation, expect_duplicate, expect_stale, violation};
use super::starvation::starvation;
use crate::store::FencedStore;
use crate::token::Token;

/// Tests that a store meets the requirements of [`FencedStore`].
///
/// The suite writes to resources named `<prefix>/…`. Marks are never removed, so use a new prefix for each
/// run. It works on any async runtime. Some rules run claims and writes concurrently, so a store with a
/// connection pool needs at least four connections.
///
/// One rule claims a resource while the previous holder runs eight overlapping writes at a time. It counts
/// writes instead of measuring time, and fails if hundreds are accepted while the claim waits. A pool with
/// fewer than nine connections must hand them out in the order of the requests, as sqlx's does. It also
/// lets fewer writes overlap, which can hide starvation.
///
/// It cannot test whether marks survive a crash of the store. It also cannot prove that the check and the
/// write are atomic if the store's calls never interleave during the run.
///
/// # Errors
///
/// Returns the first [`Violation`]. An error from the store itself also counts as one.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let store = Memory::<Vec<u8>>::new();
/// conformance(&store, "run-1").await?;
/// # Ok(()) }
/// ```
pub async fn conformance<S: FencedStore>(store: &S, prefix: &str) -> Result<(), Violation> {
    let run = Harness { store, prefix };
    repeated_writes(&run).await?;
    newer_claim(&run).await?;
    claim_before_read(&run).await?;
    duplicate_sequence(&run, "duplicate", [1; 16], [2; 16]).await?;
    sequences(&run).await?;
    resource_names(&run).await?;
    holders(&run).await?;
    concurrent_claims(&run).await?;
    lost_updates(&run).await?;
    starvation(&run).await
}

/// The first token is accepted, and its holder can write and claim repeatedly.
async fn repeated_writes<S: FencedStore>(run: &Harness<'_, S>) -> Result<(), Violation> {
    const RULE: &str = "a holder can write repeatedly";
    let token = run.token("one-holder", 5, 1)?;
    let claim = run.claim(RULE, &token).await?;
    let before = run.read(RULE, &claim).await?;
    if before.is_some() {
        return Err(violation(RULE, "the resource already has a value; use a new prefix for each run"));
    }
    run.write(RULE, &claim, b"one").await?;
    run.write(RULE, &claim, b"two").await?;
    run.write(RULE, &claim, b"two").await?;
    let again = run.claim(RULE, &token).await?;
    run.expect_value(RULE, &again, b"two").await?;
    run.write(RULE, &claim, b"three").await?;
    run.expect_value(RULE, &again, b"three").await
}

/// A newer claim invalidates the older one immediately, even before its first write. A rejected token does
/// not change the mark.
async fn newer_claim<S: FencedStore>(run: &Harness<'_, S>) -> Result<(), Violation> {
    const RULE: &str = "a newer claim invalidates the older one";
    const MARK_RULE: &str = "a rejected token does not change the mark";
    let old = run.claim(RULE, &run.token("newer-claim", 7, 1)?).await?;
    run.write(RULE, &old, b"old").await?;
    let new = run.claim(RULE, &run.token("newer-claim", 9, 2)?).await?;
    expect_stale(RULE, run.store.write(&old, b"late").await, 9)?;
    run.expect_value(RULE, &new, b"old").await?;
    run.write(RULE, &new, b"new").await?;
    expect_stale(RULE, run.store.write(&old, b"later").await, 9)?;

    expect_stale(MARK_RULE, run.store.claim(&run.token("newer-claim", 7, 1)?).await, 9)?;
    expect_stale(MARK_RULE, run.store.claim(&run.token("newer-claim", 8, 3)?).await, 9)?;
    expect_stale(MARK_RULE, run.store.write(&old, b"latest").await, 9)?;
    run.expect_value(MARK_RULE, &new, b"new").await?;
    run.write(MARK_RULE, &new, b"newer").await?;
    run.expect_value(MARK_RULE, &new, b"newer").await
}

/// The first read of a new holder sees every accepted write of the previous holder.
async fn claim_before_read<S: FencedStore>(run: &Harness<'_, S>) -> Result<(), Violation> {
    const RULE: &str = "a claim sees every write that was accepted before it";
    for sequence in 1..=5_u8 {
        let claim = run.claim(RULE, &run.token("reads", sequence.into(), sequence)?).await?;
        if sequence > 1 {
            run.expect_value(RULE, &claim, &[sequence - 1]).await?;
        }
        run.write(RULE, &claim, &[sequence]).await?;
    }
    Ok(())
}

/// If two holders have the same sequence, the second is rejected and the first can continue.
async fn duplicate_sequence<S: FencedStore>(
    run: &Harness<'_, S>,
    resource: &str,
    first: [u8; 16],
    second: [u8; 16],
) -> Result<(), Violation> {
    const RULE: &str = "the same sequence from another holder is a duplicate";
    let token = |holder| run.token_of(resource, 3, holder);
    let claim = run.claim(RULE, &token(first)?).await?;
    run.write(RULE, &claim, b"first").await?;
    expect_duplicate(RULE, run.store.claim(&token(second)?).await)?;
    run.write(RULE, &claim, b"still first").await?;
    run.expect_value(RULE, &claim, b"still first").await
}

/// Sequences are compared as integers over the whole range, not as strings, 32-bit values or floats.
async fn sequences<S: FencedStore>(run: &Harness<'_, S>) -> Result<(), Violation> {
    const RULE: &str = "sequences are compared as numbers";
    let increasing = [
        0,
        1,
        9,
        10,
        99,
        100,
        (1 << 31) - 1,
        1 << 31,
        (1 << 32) - 1,
        1 << 32,
        1_796_102_523_062_959,
        1_796_102_523_062_960,
        Token::MAX_SEQUENCE - 1,
        Token::MAX_SEQUENCE,
    ];
    let mut last: Option<(S::Claim, u64)> = None;
    for sequence in increasing {
        let claim = run.claim(RULE, &run.token("sequences", sequence, 1)?).await?;
        if let Some((older, before)) = last {
            expect_stale(RULE, run.store.write(&older, b"late").await, sequence)?;
            expect_stale(RULE, run.store.claim(&run.token("sequences", before, 1)?).await, sequence)?;
        }
        run.write(RULE, &claim, &sequence.to_be_bytes()).await?;
        run.expect_value(RULE, &claim, &sequence.to_be_bytes()).await?;
        last = Some((claim, sequence));
    }
    Ok(())
}

/// Resource names are compared byte by byte.
async fn resource_names<S: FencedStore>(run: &Harness<'_, S>) -> Result<(), Violation> {
    const RULE: &str = "resources with different names are independent";
    let long = "x".repeat(200);
    let longer = format!("{long}y");
    let names = [
        "names/a",
        "names/A",
        "names/a ",
        "names/ä",
        "names/a\u{308}",
        "names/a%20",
        "names/a_",
        "names/{a}",
        "names/a'b",
        "names/a\"b",
        "names/a/b",
        "names/a\\b",
        "names/a*",
        "names/a\n",
        &long,
        &longer,
    ];
    // The sequences decrease, so if two names share a mark, the second is rejected as stale.
    for (sequence, name) in (10..100).rev().zip(names) {
        let claim = run.claim(RULE, &run.token(name, sequence, 1)?).await?;
        run.write(RULE, &claim, name.as_bytes()).await?;
    }
    for (sequence, name) in (10..100).rev().zip(names) {
        let claim = run.claim(RULE, &run.token(name, sequence, 1)?).await?;
        run.expect_value(RULE, &claim, name.as_bytes()).await?;
    }
    Ok(())
}

/// All 16 bytes of the holder are compared.
async fn holders<S: FencedStore>(run: &Harness<'_, S>) -> Result<(), Violation> {
    let mut last_bit = [0xff; 16];
    last_bit[15] = 0xfe;
    let mut text = *b"abcdefghijklmnop";
    duplicate_sequence(run, "holders/zero", [0; 16], [0x20; 16]).await?;
    duplicate_sequence(run, "holders/last-bit", [0xff; 16], last_bit).await?;
    let lower = text;
    text.make_ascii_uppercase();
    duplicate_sequence(run, "holders/case", lower, text).await?;
    duplicate_sequence(run, "holders/nul", *b"abcdefgh\0\0\0\0\0\0\0\0", *b"abcdefgh\0\0\0\0\0\0\0\x01").await
}

/// The highest of several concurrent claims wins.
async fn concurrent_claims<S: FencedStore>(run: &Harness<'_, S>) -> Result<(), Violation> {
    const RULE: &str = "the highest concurrent claim wins";
    for round in 0..4_u64 {
        let resource = format!("claims/{round}");
        let mut tokens = Vec::new();
        for index in 0..4_u64 {
            // A different order in each round: 0 1 2 3, 1 3 0 2, …
            let sequence = 10 + (index * (round + 1) + round) % 5;
            let holder = u8::try_from(sequence).unwrap_or(0);
            tokens.push(run.token(&resource, sequence, holder)?);
        }
        let highest = tokens.iter().map(Token::sequence).max().unwrap_or(0);
        let claims = join_all(tokens.iter().map(|token| run.store.claim(token))).await;
        for (token, outcome) in tokens.iter().zip(claims) {
            let is_highest = token.sequence() == highest;
            match outcome {
                Ok(claim) if is_highest => run.write(RULE, &claim, b"highest").await?,
                Ok(claim) => expect_stale(RULE, run.store.write(&claim, b"lower").await, highest)?,
                Err(error) if is_highest || !error.is_refused() => return Err(violation(RULE, &error)),
                Err(_) => {}
            }
        }
    }
    Ok(())
}

/// Concurrent holders increment a counter, and no accepted increment is lost.
async fn lost_updates<S: FencedStore>(run: &Harness<'_, S>) -> Result<(), Violation> {
    const RULE: &str = "no accepted write is lost";
    let mut accepted = 0_u64;
    for generation in 0..6_u64 {
        let increment = |step: u64| async move {
            let holder = u8::try_from(1 + step).unwrap_or(0);
            let token = run.token("lost-updates", generation * 4 + step + 1, holder)?;
            let Ok(claim) = run.store.claim(&token).await else { return Ok(0) };
            let Ok(read) = run.store.read(&claim).await else { return Ok(0) };
            let next = decode_counter(read.as_deref())? + 1;
            Ok(u64::from(run.store.write(&claim, &next.to_be_bytes()).await.is_ok()))
        };
        for outcome in join_all((0..4).map(increment)).await {
            accepted += outcome?;
        }
    }
    let last = run.claim(RULE, &run.token("lost-updates", 1000, 9)?).await?;
    let stored = decode_counter(run.read(RULE, &last).await?.as_deref())?;
    if stored != accepted || accepted == 0 {
        return Err(violation(RULE, &format!("{accepted} writes were accepted, but {stored} were stored")));
    }
    Ok(())
}

fn decode_counter(value: Option<&[u8]>) -> Result<u64, Violation> {
    let Some(bytes) = value else { return Ok(0) };
    let bytes = bytes
        .try_into()
        .map_err(|_| violation("no accepted write is lost", "the stored counter is corrupt"))?;
    Ok(u64::from_be_bytes(bytes))
}
