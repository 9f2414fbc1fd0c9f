//! The statements that `SqlFence` of release 0.4.0 sends, with their values filled in. Do not change them.

use leasehold_fencing::Token;
use sqlx::{AssertSqlSafe, Database, MySql, Pool, Postgres, Row as _, Transaction, raw_sql};

use crate::test_store::key;

pub trait Released<DB: Database> {
    /// Raises the mark in a transaction of its own, unless the mark or the floor is at least as high.
    async fn released_claim(&self, token: &Token);

    /// Claims each token, begins a transaction and checks each mark. Returns `None` if a check fails.
    async fn released_begin(&self, tokens: &[Token]) -> Option<Transaction<'static, DB>>;

    /// Deletes all clock-based marks below `cutoff`, and raises the floor above them.
    async fn released_prune(&self, cutoff: u64);
}

fn floor_rejects(sequence: u64) -> String {
    format!("resource = '' AND seq > {sequence} AND {sequence} >= 1000000000000000")
}

fn old_marks(cutoff: u64) -> String {
    format!("FROM fence_mark WHERE seq >= 1000000000000000 AND seq < {cutoff} AND resource > ''")
}

fn holder_digits(token: &Token) -> String {
    format!("{:032x}", u128::from_be_bytes(token.holder()))
}

fn is_mark_of(token: &Token, sequence: i64, holder: &[u8]) -> bool {
    u64::try_from(sequence) == Ok(token.sequence()) && holder == token.holder()
}

fn literal(token: &Token) -> String {
    format!("E'{}'", token.resource().replace('\\', r"\\").replace('\'', "''"))
}

fn advisory_key(token: &Token) -> String {
    format!("hashtextextended({}, E'fence_mark'::regclass::oid::bigint)", literal(token))
}

impl Released<Postgres> for Pool<Postgres> {
    async fn released_claim(&self, token: &Token) {
        let resource = literal(token);
        let sequence = token.sequence();
        let claim = format!(
            r"INSERT INTO fence_mark AS mark (resource, seq, holder)
             SELECT {resource}, {sequence}, E'\\x{}'::bytea WHERE CASE
                 WHEN EXISTS (SELECT FROM fence_mark WHERE resource = {resource} AND seq >= {sequence})
                     OR EXISTS (SELECT FROM fence_mark WHERE {}) THEN false
                 WHEN set_config('synchronous_commit', 'off', true)
                     || set_config('lock_timeout', COALESCE(NULL, current_setting('lock_timeout')), true)
                     IS NOT NULL
                 THEN pg_advisory_xact_lock({}) IS NOT NULL END
             ON CONFLICT (resource) DO UPDATE SET seq = excluded.seq, holder = excluded.holder
             WHERE mark.seq < excluded.seq
             RETURNING 1",
            holder_digits(token),
            floor_rejects(sequence),
            advisory_key(token),
        );
        raw_sql(AssertSqlSafe(claim)).execute(self).await.unwrap();
    }

    async fn released_begin(&self, tokens: &[Token]) -> Option<Transaction<'static, Postgres>> {
        for token in tokens {
            self.released_claim(token).await;
        }
        let mut tx = self.begin().await.unwrap();
        for token in tokens {
            let lock = format!(
                "SELECT seq, holder FROM fence_mark
                 WHERE resource = {} AND pg_try_advisory_xact_lock_shared({}) FOR SHARE",
                literal(token),
                advisory_key(token),
            );
            let mark = raw_sql(AssertSqlSafe(lock)).fetch_all(&mut *tx).await.unwrap().pop()?;
            is_mark_of(token, mark.get(0), &mark.get::<Vec<u8>, _>(1)).then_some(())?;
        }
        Some(tx)
    }

    async fn released_prune(&self, cutoff: u64) {
        let old_marks = old_marks(cutoff);
        let floor = raw_sql(AssertSqlSafe(format!("SELECT max(seq) + 1 {old_marks}"))).fetch_one(self).await;
        let floor: i64 = floor.unwrap().get(0);
        let prune = format!(
            "INSERT INTO fence_mark AS mark (resource, seq, holder) VALUES ('', {floor}, decode(repeat('00', 16), 'hex'))
             ON CONFLICT (resource) DO UPDATE SET seq = GREATEST(mark.seq, {floor}); DELETE {old_marks}"
        );
        raw_sql(AssertSqlSafe(prune)).execute(self).await.unwrap();
    }
}

fn in_own_transaction(sql: &str) -> AssertSqlSafe<String> {
    AssertSqlSafe(format!("COMMIT; SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; BEGIN; {sql}; COMMIT"))
}

impl Released<MySql> for Pool<MySql> {
    async fn released_claim(&self, token: &Token) {
        let resource = format!("X'{}'", key(token.resource()));
        let holder = format!("X'{}'", holder_digits(token));
        let sequence = token.sequence();
        let floor_rejects = floor_rejects(sequence);
        for _ in 0..2 {
            let read = format!(
                "SELECT seq, holder FROM fence_mark WHERE resource = {resource} OR ({floor_rejects}) \
                 ORDER BY seq DESC LIMIT 1"
            );
            let mark = raw_sql(in_own_transaction(&read)).fetch_all(self).await.unwrap().pop();
            let write = match mark.map(|mark| mark.get::<i64, _>(0).unsigned_abs()) {
                Some(stored) if stored >= sequence => return,
                Some(_) => format!(
                    "UPDATE fence_mark SET seq = {sequence}, holder = {holder} \
                     WHERE resource = {resource} AND seq < {sequence}"
                ),
                None => format!(
                    "SELECT COUNT(*) INTO @leasehold_pruned FROM fence_mark WHERE {floor_rejects}; \
                     INSERT IGNORE INTO fence_mark (resource, seq, holder) \
                     SELECT {resource}, {sequence}, {holder} FROM DUAL WHERE @leasehold_pruned = 0"
                ),
            };
            if let Err(error) = raw_sql(in_own_transaction(&write)).execute(self).await {
                // The release repeats a claim after a deadlock.
                assert!(error.to_string().contains("Deadlock"), "{error}");
            }
        }
    }

    async fn released_begin(&self, tokens: &[Token]) -> Option<Transaction<'static, MySql>> {
        for token in tokens {
            self.released_claim(token).await;
        }
        let mut tx = self.begin_with("BEGIN; SAVEPOINT leasehold_guard").await.unwrap();
        for token in tokens {
            let lock =
                sqlx::query("SELECT seq, holder FROM fence_mark WHERE resource = ? LOCK IN SHARE MODE");
            let mark = lock.bind(token.resource().as_bytes()).fetch_optional(&mut *tx).await.unwrap()?;
            is_mark_of(token, mark.get(0), &mark.get::<Vec<u8>, _>(1)).then_some(())?;
        }
        Some(tx)
    }

    async fn released_prune(&self, cutoff: u64) {
        let old_marks = old_marks(cutoff);
        let floor = raw_sql(AssertSqlSafe(format!("SELECT max(seq) + 1 {old_marks}"))).fetch_one(self).await;
        let floor: i64 = floor.unwrap().get(0);
        let prune = format!(
            "INSERT INTO fence_mark (resource, seq, holder) VALUES ('', {floor}, '') \
             ON DUPLICATE KEY UPDATE seq = GREATEST(seq, {floor}); DELETE {old_marks}"
        );
        raw_sql(AssertSqlSafe(prune)).execute(self).await.unwrap();
    }
}
