//! The settings and state that a fence shares with its claims.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use sqlx::Pool;

use super::claim_cache::ClaimCache;
use super::dialect::{Dialect, Request};
use super::isolation::Isolation;
use super::mark_table::MarkTable;
use super::turns::ClaimQueues;
use crate::token::Token;
use crate::verdict::Verdict;

#[derive(Clone, Default)]
pub(super) struct FenceContext {
    pub(super) isolation: Isolation,
    /// Whether the first transaction of a hold may contain the claim.
    pub(super) sequential: bool,
    pub(super) table: MarkTable,
    /// Whether the fence has checked that all roles find the same table.
    table_checked: Arc<AtomicBool>,
    pub(super) cache: Arc<ClaimCache>,
    pub(super) claim_queues: Arc<ClaimQueues>,
}

impl FenceContext {
    pub(super) fn request<DB: Dialect>(
        &self,
        pool: &Pool<DB>,
        token: &Token,
        timeout: Option<Duration>,
    ) -> Request<DB> {
        Request {
            pool: pool.clone(),
            table: self.table.clone(),
            token: token.clone(),
            isolation: self.isolation,
            sequential: self.sequential,
            timeout,
        }
    }

    /// A token that is stale according to the cache is still sent to the database, so that the error
    /// contains the current mark.
    pub(super) fn is_confirmed(&self, token: &Token) -> bool {
        self.cache.check(token) == Verdict::Same
    }

    pub(super) fn needs_table_check(&self) -> bool {
        self.table.schema().is_none() && !self.table_checked.load(Ordering::Relaxed)
    }

    pub(super) async fn check_table<DB: Dialect>(&self, connection: &mut DB::Connection) {
        if self.needs_table_check() && !self.table_checked.swap(true, Ordering::Relaxed) {
            DB::warn_if_table_is_ambiguous(connection).await;
        }
    }
}
