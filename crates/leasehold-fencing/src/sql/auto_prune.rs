//! Prunes a few marks after a share of the claims, on the caller's connection.
//!
//! A background task would outlive its caller, and keep a transaction open while the program's runtime is idle. A
//! program can also make one transaction and exit, so no batch relies on the position of an earlier one. Each looks
//! where the claimed name suggests that old marks are.
//!
//! A claim adds at most one mark, so the table stops growing once a batch deletes [`TOKENS_PER_BATCH`] marks on average.
//! With random names, that happens when a quarter of the marks are old.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use sqlx::error::DatabaseError;
use sqlx::pool::PoolConnection;
use sqlx::{AssertSqlSafe, Connection as _, Error};

use super::dialect::Dialect;
use super::fence::SqlFence;
use super::finish_on_drop::FinishOnDrop;
use super::old_marks::{OldMarks, unix_time};
use crate::token::Token;

const DAY: Duration = Duration::from_hours(24);

/// The age at which a mark is pruned.
const AGE: Duration = DAY.saturating_mul(400);

/// One token in this many runs a batch. It is prime, so a coarse clock does not change that share.
const TOKENS_PER_BATCH: u64 = 127;

/// How many names a batch examines after each of its starts.
const NAMES_PER_START: usize = 500;

/// The most marks that a batch deletes.
const MAX_DELETED: usize = 300;

/// How many punctuation marks of a name, from the scope's separator on, give a batch a start.
const MAX_GROUPS: usize = 6;

impl<DB: Dialect> SqlFence<DB> {
    /// Returns the prefix of the names that a claim of `token` prunes, if it runs a batch.
    pub(super) fn prefix_to_prune<'a>(&self, token: &'a Token) -> Option<&'a str> {
        let is_due = is_selected(token) && !self.last_prune_failure.is_recent(Instant::now());
        self.scope.prefix_of(token).filter(|_| is_due)
    }

    /// Runs a batch if one is due, on the connection that has just claimed `token`. Returns that connection, unless it has
    /// broken.
    pub(super) async fn prune_if_due(
        &self,
        mut connection: PoolConnection<DB>,
        token: &Token,
    ) -> Option<PoolConnection<DB>> {
        let Some(prefix) = self.prefix_to_prune(token) else { return Some(connection) };
        let marks = self.old_marks(AGE, prefix.to_owned());
        let starts = starts(token.resource(), prefix.len());
        let (result, connection) = FinishOnDrop::with_locks::<DB>(async move {
            let result = run_batch::<DB>(&mut connection, &marks, starts).await;
            DB::restore_lock_timeout(&mut connection).await;
            // The ping also sends the rollback that sqlx has queued.
            let is_usable = result.is_ok() || connection.ping().await.is_ok();
            (result, is_usable.then_some(connection))
        })
        .await;
        match result {
            Ok(()) => {}
            Err(error) if DB::is_busy(&error) => {
                tracing::debug!(prefix, "old marks were not pruned, because another transaction has a lock");
            }
            Err(error) => {
                self.last_prune_failure.record(Instant::now());
                warn_once(prefix, &error);
            }
        }
        connection
    }
}

fn is_selected(token: &Token) -> bool {
    // The tokens of a multi-lock can have the same sequence, so the name takes part in the choice.
    let offset =
        token.resource().bytes().fold(0, |hash, byte| (hash * 31 + u64::from(byte)) % TOKENS_PER_BATCH);
    // A token that looks old is plain, or comes from a counter that no longer follows the clock, or this machine's clock
    // is ahead of the lock server's. In each case, marks that are in use could look old too.
    let is_recent = || unix_time().saturating_sub(Duration::from_micros(token.sequence())) < DAY;
    (token.sequence() + offset).is_multiple_of(TOKENS_PER_BATCH) && is_recent()
}

/// Returns the texts after which a batch examines the names.
///
/// If names are random, those after `name` are a fair sample. If they rise, the oldest come first in their group, which
/// is the scope or a part of it, such as `orders:tenant:` or `orders:INV-`.
fn starts(name: &str, prefix_length: usize) -> BTreeSet<String> {
    let is_punctuation = |character: char| character.is_ascii() && !character.is_ascii_alphanumeric();
    let groups = name.match_indices(is_punctuation).map(|(index, _)| &name[..=index]);
    let groups = groups.filter(|group| group.len() >= prefix_length).take(MAX_GROUPS);
    let without_number = name.trim_end_matches(|character: char| character.is_ascii_digit());
    groups.chain([without_number, name]).map(str::to_owned).collect()
}

async fn run_batch<DB: Dialect>(
    connection: &mut DB::Connection,
    marks: &OldMarks,
    starts: BTreeSet<String>,
) -> Result<(), Error> {
    let mut tx = connection.begin_with(AssertSqlSafe(DB::begin_without_waiting())).await?;
    let found = marks.find_after::<DB>(&mut tx, starts, NAMES_PER_START, MAX_DELETED).await?;
    if found.is_empty() {
        return tx.commit().await;
    }
    DB::prepare_to_write(&mut tx).await?;
    if let Some(deletion) = marks.deletion(marks.lock_named::<DB>(&mut tx, found).await?) {
        // The floor is usually high enough, and batches that leave it alone do not collide.
        if !deletion.is_below_floor::<DB>(&mut tx).await? {
            deletion.try_lock_floors::<DB>(&mut tx).await?;
            deletion.raise_floors::<DB>(&mut tx).await?;
        }
        deletion.execute::<DB>(&mut tx).await?;
    }
    tx.commit().await
}

/// Warns once in each process for each SQLSTATE. A fence cannot remember that, because a program may create one for each
/// request.
fn warn_once(prefix: &str, error: &Error) {
    static REPORTED: Mutex<BTreeSet<Option<String>>> = Mutex::new(BTreeSet::new());
    let code = error.as_database_error().and_then(DatabaseError::code).map(String::from);
    let is_new = REPORTED.lock().unwrap_or_else(PoisonError::into_inner).insert(code);
    if is_new {
        tracing::warn!(
            prefix,
            error = error.to_string(),
            "cannot prune old marks, but fencing still works; if the database has denied permission, grant DELETE \
             on fence_mark"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_recent_token_in_127_is_selected() {
        let count = |issued: Duration, step: u64| {
            let first = u64::try_from(issued.as_micros()).unwrap();
            let tokens =
                (0..1270).map(|number| Token::new("orders:1", first + number * step, [1; 16]).unwrap());
            tokens.filter(is_selected).count()
        };
        assert_eq!(count(unix_time(), 1), 10);
        assert_eq!(count(unix_time(), 1000), 10, "a clock that counts milliseconds");
        assert_eq!(count(unix_time().saturating_sub(2 * DAY), 1), 0, "the clocks disagree");
        assert_eq!(count(Duration::from_micros(1), 1), 0, "plain tokens");
    }

    #[test]
    fn few_tokens_with_the_same_sequence_are_selected() {
        let now = u64::try_from(unix_time().as_micros()).unwrap();
        for sequence in now..now + TOKENS_PER_BATCH {
            let tokens =
                (0..1000).map(|number| Token::new(format!("a:{number}"), sequence, [1; 16]).unwrap());
            assert!((1..=20).contains(&tokens.filter(is_selected).count()));
        }
    }
}
