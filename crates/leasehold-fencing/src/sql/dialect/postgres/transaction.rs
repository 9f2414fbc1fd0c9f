//! A fenced transaction in PostgreSQL.
//!
//! A failed statement leaves the transaction open and aborted, but sqlx rolls it back if the start of a savepoint fails or
//! is cancelled.
//!
//! No session setting guards against that, because behind `PgBouncer` it would reach other clients.

use std::mem;
use std::ops::{Deref, DerefMut};
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _};
use sqlx::{AssertSqlSafe, Connection as _, Error, PgConnection, Postgres, SqlStr, Transaction, raw_sql};

use super::timeouts;
use crate::sql::dialect::traits::{GuardedTransaction, ended_early, taken};
use crate::sql::finish_on_drop::FinishOnDrop;

/// After a failed statement, PostgreSQL turns `COMMIT` into a rollback without an error, but rejects any
/// other statement. The savepoint therefore exposes the failure. A `SELECT` would too, but is slower. `SET
/// CONSTRAINTS ALL IMMEDIATE` would reject valid transactions whose deferred triggers are only consistent
/// once all of them have run.
///
/// sqlx does not know about this commit, so it adds a `ROLLBACK` to the message that it sends when the
/// connection returns to the pool. The `BEGIN` prevents a warning about that in the server's log.
const COMMIT: &str = "SAVEPOINT leasehold_end; COMMIT; BEGIN";

/// How many errors from cancelled statements a call skips. sqlx 0.9 reports such an error to the next statement.
const MAX_DEFERRED_ERRORS: u32 = 3;

pub struct PgGuardedTx {
    /// `None` once the transaction is being ended.
    tx: Option<Transaction<'static, Postgres>>,
    /// Whether this transaction has raised the mark itself.
    contains_claim: bool,
    /// Whether the caller may have run a statement.
    is_used: bool,
    /// Whether a read-only transaction has replaced the fenced one.
    is_replaced: bool,
}

impl PgGuardedTx {
    pub(super) fn new(tx: Transaction<'static, Postgres>) -> Self {
        Self { tx: Some(tx), contains_claim: false, is_used: false, is_replaced: false }
    }

    /// `tx` has raised the mark, and then set the savepoint `leasehold_claimed`.
    pub(super) fn with_claim(tx: Transaction<'static, Postgres>) -> Self {
        Self { tx: Some(tx), contains_claim: true, is_used: false, is_replaced: false }
    }

    pub(in crate::sql) async fn set_timeouts(&mut self, timeout: Duration) -> Result<(), Error> {
        let mut sql = timeouts::limit_transaction(timeout);
        // Settings made after the claim's savepoint are undone by the first failed statement while the claim stays
        // locked, so nothing would end the transaction of a holder that froze at that point.
        if self.contains_claim && !self.is_used {
            sql = format!("RELEASE SAVEPOINT leasehold_claimed; {sql}; SAVEPOINT leasehold_claimed");
        }
        raw_sql(AssertSqlSafe(sql)).execute(taken(self.tx.as_deref_mut())).await.map(drop)
    }
}

impl GuardedTransaction<Postgres> for PgGuardedTx {
    async fn commit(mut self) -> Result<(), Error> {
        let mut tx = taken(self.tx.take());
        if self.is_replaced || !tx.is_in_transaction() {
            return Err(ended_early());
        }
        let mut results = raw_sql(COMMIT).execute_many(&mut *tx);
        let mut completed = 0;
        while let Some(result) = results.next().await {
            match result {
                Ok(_) => completed += 1,
                // The COMMIT has succeeded, so this error belongs to the trailing BEGIN and does not
                // matter.
                Err(_) if completed == 2 => break,
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    async fn rollback(mut self) -> Result<(), Error> {
        let tx = taken(self.tx.take());
        if self.contains_claim {
            FinishOnDrop::new(roll_back_to_claim(tx)).await
        } else {
            tx.rollback().await
        }
    }
}

impl Drop for PgGuardedTx {
    fn drop(&mut self) {
        if let Some(tx) = self.tx.take_if(|_| self.contains_claim) {
            drop(FinishOnDrop::new(roll_back_to_claim(tx)));
        }
    }
}

impl Deref for PgGuardedTx {
    type Target = PgConnection;

    fn deref(&self) -> &PgConnection {
        taken(self.tx.as_deref())
    }
}

impl DerefMut for PgGuardedTx {
    fn deref_mut(&mut self) -> &mut PgConnection {
        self.is_used = true;
        let connection = taken(self.tx.as_deref_mut());
        if !connection.is_in_transaction() {
            self.is_replaced = true;
            queue_transaction(connection, begin_read_only);
        }
        connection
    }
}

type Begin<'c> = BoxFuture<'c, Result<Transaction<'c, Postgres>, Error>>;

fn begin_read_only(connection: &mut PgConnection) -> Begin<'_> {
    Transaction::begin(connection, Some(SqlStr::from_static("BEGIN READ ONLY")))
}

/// Makes the connection's next statements run in the transaction of `begin`, without an await.
///
/// sqlx queues the statement and counts the transaction in the first poll. Dropping the future or its result would queue
/// a rollback, so both are forgotten, which leaks one small allocation.
///
/// # Panics
///
/// If the connection works, but has no transaction afterwards. sqlx does not promise what the first poll does, and
/// nothing else can stop the caller's statement.
fn queue_transaction(connection: &mut PgConnection, begin: fn(&mut PgConnection) -> Begin<'_>) {
    let mut is_broken = false;
    for _ in 0..=MAX_DEFERRED_ERRORS {
        let mut future = begin(connection);
        let result = (&mut future).now_or_never().map(|result| result.map(mem::forget));
        is_broken = matches!(result, Some(Err(Error::Io(_))));
        // After an error, sqlx has already queued that rollback.
        if !matches!(result, Some(Err(_))) {
            mem::forget(future);
            break;
        }
    }
    assert!(
        is_broken || connection.is_in_transaction(),
        "the fenced transaction has ended, and sqlx did not begin the read-only transaction that must replace it, so \
         this statement would run without a fence; this version of sqlx may be incompatible with leasehold-fencing"
    );
}

/// Stays in the same transaction, because the previous holder could write between a full rollback and
/// a new claim. Like a separate claim, the commit is not flushed.
async fn roll_back_to_claim(mut tx: Transaction<'static, Postgres>) -> Result<(), Error> {
    let undo = "ROLLBACK TO SAVEPOINT leasehold_claimed; SET LOCAL synchronous_commit = off";
    let mut result = raw_sql(undo).execute(&mut *tx).await;
    for _ in 0..MAX_DEFERRED_ERRORS {
        if matches!(result, Err(Error::Database(_))) {
            result = raw_sql(undo).execute(&mut *tx).await;
        }
    }
    result?;
    tx.commit().await
}

#[cfg(test)]
mod tests {
    use std::panic::{AssertUnwindSafe, catch_unwind};

    use super::*;

    fn begin_after_an_await(connection: &mut PgConnection) -> Begin<'_> {
        Box::pin(async {
            tokio::task::yield_now().await;
            begin_read_only(connection).await
        })
    }

    #[tokio::test]
    async fn no_statement_passes_if_sqlx_awaits_before_it_queues_the_transaction() {
        let Some((pool, _database)) = leasehold_testdb::databases::postgres().await else { return };
        let mut connection = pool.acquire().await.unwrap().detach();
        let panic =
            catch_unwind(AssertUnwindSafe(|| queue_transaction(&mut connection, begin_after_an_await)));
        assert!(panic.unwrap_err().downcast_ref::<&str>().unwrap().contains("version of sqlx"));
    }
}
