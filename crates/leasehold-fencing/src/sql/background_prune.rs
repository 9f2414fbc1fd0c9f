//! Decides when a fence prunes its scope automatically, and does so in the background.
//!
//! A prune reads every mark in the scope, so two limits keep it rare:
//!
//! - Only one token in about a thousand starts one. Otherwise every start of a program would.
//! - A process starts at most one a day for each pool, table and scope. The fence cannot keep that state, because a
//!   program may create a fence for each request.

use std::any::Any;
use std::collections::HashMap;
use std::mem;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};

use futures_timer::Delay;
use sqlx::{Error, Pool};

use super::dialect::Dialect;
use super::fence::SqlFence;
use super::finish_on_drop::FinishOnDrop;
use super::prune::{Batch, Priority, is_busy, unix_time};
use crate::scope::Scope;
use crate::token::Token;

const DAY: Duration = Duration::from_hours(24);

/// The age at which a mark is pruned.
const AGE: Duration = DAY.saturating_mul(400);

/// Only a multiple of this sequence starts a prune. It is prime, so a coarse clock does not change the share of those.
const SEQUENCE_DIVISOR: u64 = 997;

/// The pause after each batch, in which SQLite's other writers can take the write lock.
const PAUSE: Duration = Duration::from_millis(50);

/// The pause before a batch is repeated because the pool or the database was busy.
const BUSY_PAUSE: Duration = Duration::from_millis(250);

/// How often such a batch is repeated.
const MAX_RETRIES: u32 = 240;

impl<DB: Dialect> SqlFence<DB> {
    /// Starts a prune if one is due. Call it after the database has accepted `token`, so that the prune does not take
    /// a connection ahead of the caller.
    pub(super) fn prune_if_due(&self, pool: &Pool<DB>, token: &Token) {
        if !may_start_prune(token) {
            return;
        }
        let table = self.context.table.to_string();
        if !History::with(pool, |history| history.start(table, self.scope.clone(), Instant::now())) {
            return;
        }
        let fence = self.clone();
        let pool = pool.clone();
        // Dropping it starts the work on any runtime, in a task or thread that does not keep the program from exiting.
        drop(FinishOnDrop::new(async move {
            match fence.prune_in_background(&pool).await {
                Ok(()) | Err(Error::PoolClosed) => {}
                Err(error) => fence.warn_once(&pool, &error),
            }
        }));
    }

    async fn prune_in_background(&self, pool: &Pool<DB>) -> Result<(), Error> {
        for prefix in self.scope.prefixes() {
            let mut next = Some(self.first_batch(AGE, prefix));
            while let Some(batch) = next {
                next = run_when_free(&batch, pool).await?;
                Delay::new(PAUSE).await;
            }
        }
        Ok(())
    }

    fn warn_once(&self, pool: &Pool<DB>, error: &Error) {
        let error = error.to_string();
        let previous = History::with(pool, |history| mem::replace(&mut history.last_error, error.clone()));
        if previous != error {
            tracing::warn!(
                scope = ?self.scope,
                error,
                "cannot prune old marks, but fencing still works; if the database has denied permission, grant \
                 DELETE on fence_mark"
            );
        }
    }
}

fn may_start_prune(token: &Token) -> bool {
    // A token that looks old is plain, or comes from a counter that no longer follows the clock, or this machine's clock
    // is ahead of the lock server's. In each case, marks that are in use could look old too.
    let is_recent = || unix_time().saturating_sub(Duration::from_micros(token.sequence())) < DAY;
    token.sequence().is_multiple_of(SEQUENCE_DIVISOR) && is_recent()
}

/// Runs the batch, and returns the next one.
async fn run_when_free<DB: Dialect>(batch: &Batch, pool: &Pool<DB>) -> Result<Option<Batch>, Error> {
    let mut retries = 0;
    loop {
        match batch.run(pool, Priority::Background).await {
            Err(error) if is_busy::<DB>(&error) && retries < MAX_RETRIES => retries += 1,
            outcome => return outcome.map(|(_, next)| next),
        }
        Delay::new(BUSY_PAUSE).await;
    }
}

/// The background prunes of one pool.
struct History {
    /// The pool's connect options, which identify it without keeping it open.
    pool: Weak<dyn Any + Send + Sync>,
    /// When each prune of the last day started, by table and scope.
    started: HashMap<(String, Scope), Instant>,
    /// The error in the last warning.
    last_error: String,
}

impl History {
    fn with<DB: Dialect, T>(pool: &Pool<DB>, action: impl FnOnce(&mut Self) -> T) -> T {
        static ALL: Mutex<Vec<History>> = Mutex::new(Vec::new());

        let options: Arc<dyn Any + Send + Sync> = pool.connect_options();
        let pool = Arc::downgrade(&options);
        let mut all = ALL.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|history| history.pool.strong_count() > 0);
        let index = all.iter().position(|history| history.pool.ptr_eq(&pool)).unwrap_or_else(|| {
            all.push(Self { pool, started: HashMap::new(), last_error: String::new() });
            all.len() - 1
        });
        action(&mut all[index])
    }

    /// Records the start of a prune. Returns `false` if the last one started less than a day ago.
    fn start(&mut self, table: String, scope: Scope, now: Instant) -> bool {
        self.started.retain(|_, started| now.duration_since(*started) < DAY);
        let key = (table, scope);
        let is_due = !self.started.contains_key(&key);
        self.started.entry(key).or_insert(now);
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_recent_token_in_about_a_thousand_starts_a_prune() {
        let count = |issued: Duration, step: u64| {
            let first = u64::try_from(issued.as_micros()).unwrap();
            let tokens =
                (0..9970).map(|number| Token::new("orders:1", first + number * step, [1; 16]).unwrap());
            tokens.filter(may_start_prune).count()
        };
        assert_eq!(count(unix_time(), 1), 10);
        assert_eq!(count(unix_time(), 1000), 10, "a clock that counts milliseconds");
        assert_eq!(count(unix_time().saturating_sub(2 * DAY), 1), 0, "the clocks disagree");
        assert_eq!(count(Duration::from_micros(1), 1), 0, "plain tokens");
    }

    #[cfg(feature = "sqlite")]
    #[tokio::test]
    async fn prune_is_due_once_a_day_for_each_pool_table_and_scope() {
        let [pool, other] = [(); 2].map(|()| sqlx::SqlitePool::connect_lazy("sqlite::memory:").unwrap());
        let now = Instant::now();
        let start = |pool: &sqlx::SqlitePool, table: &str, scope: &str, hours| {
            let time = now + Duration::from_hours(hours);
            History::with(pool, |history| history.start(table.to_owned(), Scope::new(scope), time))
        };
        assert!(start(&pool, "marks", "orders", 0));
        assert!(!start(&pool.clone(), "marks", "orders", 23));
        assert!(start(&other, "marks", "orders", 23));
        assert!(start(&pool, "shop.marks", "orders", 23));
        assert!(start(&pool, "marks", "invoices", 23));
        assert!(start(&pool, "marks", "orders", 24));
    }
}
