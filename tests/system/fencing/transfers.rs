//! Transfers money between accounts under multi-locks, while holders pause past their leases. The holders use both ways
//! to fence a transaction, and the sum must stay constant.
//!
//! `LEASEHOLD_TEST_SEED` decides each holder's choices, but not the interleaving.

use std::cell::Cell;
use std::time::Duration;

use futures_util::future::join_all;
use leasehold::{AllGuard, Client, ErrorKind};
use leasehold_fencing::{FenceError, SqlFence};
use leasehold_testdb::databases;
use leasehold_testdb::fence_check::{FenceCheck as _, on_each_server};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::rng::Rng;
use leasehold_tests::{client, ms};
use sqlx::{AssertSqlSafe, ColumnIndex, Database, Decode, Error, Executor, Row as _, Type, raw_sql};

const ACCOUNTS: u64 = 3;
const HOLDERS: usize = 4;
const TRANSFERS: usize = 16;
const LEASE: Duration = ms(200);

#[derive(Debug, Clone, Copy)]
enum Method {
    FenceCheck,
    BeginAll,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Pause {
    Never,
    BeforeRead,
    AfterRead,
    /// Between a transaction that reads the balances and one that writes them.
    BetweenTransactions,
}

struct Transfer {
    accounts: [u64; 2],
    amount: i32,
    method: Method,
    pause: Pause,
    guard: AllGuard,
}

impl Transfer {
    async fn start(client: &Client, rng: &mut Rng) -> Self {
        let from = rng.below(ACCOUNTS);
        let accounts = [from, (from + 1 + rng.below(ACCOUNTS - 1)) % ACCOUNTS];
        let locks = client.all(accounts.map(|account| format!("accounts:{account}"))).unwrap();
        let locks = locks.fixed(LEASE).unwrap();
        let guard = loop {
            match locks.acquire().await {
                // On a busy machine, the short lease of one lock can expire during the wait for the other.
                Err(error) if error.kind() == ErrorKind::Lost => {}
                result => break result.unwrap(),
            }
        };
        let pauses = [Pause::BeforeRead, Pause::AfterRead, Pause::BetweenTransactions];
        Self {
            accounts,
            amount: 1 + i32::try_from(rng.below(1000)).unwrap(),
            method: *rng.one_of(&[Method::FenceCheck, Method::BeginAll]),
            pause: if rng.once_in(3) { *rng.one_of(&pauses) } else { Pause::Never },
            guard,
        }
    }

    /// Pauses until the lease has ended and the next holder has had time to work.
    async fn pause_if(&self, pause: Pause) {
        if self.pause == pause {
            eventually("the lease ends", Duration::from_secs(60), async || !self.guard.is_held()).await;
            tokio::time::sleep(LEASE / 2).await;
        }
    }

    /// Returns the statements that store the new balances.
    fn write(&self, [from_balance, to_balance]: [i32; 2]) -> AssertSqlSafe<String> {
        let [from, to] = self.accounts;
        AssertSqlSafe(format!(
            "UPDATE register SET value = {} WHERE name = '{from}'; UPDATE register SET value = {} WHERE name = '{to}'",
            from_balance - self.amount,
            to_balance + self.amount,
        ))
    }
}

async fn balance<'c, DB: Database>(executor: impl Executor<'c, Database = DB>, account: u64) -> i32
where
    i32: for<'r> Decode<'r, DB> + Type<DB>,
    usize: ColumnIndex<DB::Row>,
{
    let read = format!("SELECT value FROM register WHERE name = '{account}'");
    raw_sql(AssertSqlSafe(read)).fetch_all(executor).await.unwrap()[0].get(0)
}

/// Returns `None` if a token is stale. A call that a newer holder's call has replaced also gives up.
fn unless_stale<T>(result: Result<T, FenceError<Error>>) -> Option<T> {
    let is_expected =
        |error: &FenceError<Error>| error.is_refused() || error.to_string().contains("gave up waiting");
    result.inspect_err(|error| assert!(is_expected(error), "{error}")).ok()
}

/// Evaluates `$body` in a fenced transaction and commits it. Evaluates to `None` if the holder is rejected.
macro_rules! fenced {
    ($pool:ident, $fence:ident, $transfer:ident, |$connection:ident| $body:expr) => {
        async {
            let tokens = $transfer.guard.tokens();
            match $transfer.method {
                Method::FenceCheck => {
                    let mut tx = $pool.begin().await.unwrap();
                    unless_stale(tx.fence_check(&tokens).await)?;
                    let $connection = &mut *tx;
                    let output = $body;
                    tx.commit().await.unwrap();
                    Some(output)
                }
                Method::BeginAll => {
                    let mut tx = unless_stale($fence.begin_all(&$pool, &tokens).await)?;
                    let $connection = &mut *tx;
                    let output = $body;
                    tx.commit().await.unwrap();
                    Some(output)
                }
            }
        }
        .await
    };
}

#[tokio::test]
async fn transfers_under_multi_locks_keep_the_sum_while_holders_pause() {
    let seed = std::env::var("LEASEHOLD_TEST_SEED").map_or(1, |seed| seed.parse().unwrap());
    let server = Server::start().await;
    let client = client(&server).await;
    on_each_server!(|pool| {
        let insert = "INSERT INTO register (name, value) VALUES ('0', 100), ('1', 100), ('2', 100)";
        raw_sql(insert).execute(&pool).await.unwrap();
        // Concurrent first claims of a resource can deadlock in InnoDB if one of them is rolled back.
        let all = client.all((0..ACCOUNTS).map(|account| format!("accounts:{account}"))).unwrap();
        let scope = format!("{}accounts", server.prefix());
        let first = all.acquire().await.unwrap();
        SqlFence::new(scope.as_str()).begin_all(&pool, first.tokens()).await.unwrap().commit().await.unwrap();
        drop(first);

        let committed = Cell::new(0);
        let rejected = Cell::new(0);
        let holder = async |mut rng: Rng| {
            let fence = SqlFence::new(scope.as_str());
            for _ in 0..TRANSFERS {
                let transfer = Transfer::start(&client, &mut rng).await;
                let [from, to] = transfer.accounts;
                transfer.pause_if(Pause::BeforeRead).await;
                let outcome = async {
                    let mut earlier = None;
                    if transfer.pause == Pause::BetweenTransactions {
                        earlier = Some(fenced!(pool, fence, transfer, |tx| [
                            balance(&mut *tx, from).await,
                            balance(&mut *tx, to).await
                        ])?);
                        transfer.pause_if(Pause::BetweenTransactions).await;
                    }
                    fenced!(pool, fence, transfer, |tx| {
                        let current = [balance(&mut *tx, from).await, balance(&mut *tx, to).await];
                        transfer.pause_if(Pause::AfterRead).await;
                        raw_sql(transfer.write(earlier.unwrap_or(current))).execute(tx).await.unwrap();
                    })
                };
                let count = if outcome.await.is_some() { &committed } else { &rejected };
                count.set(count.get() + 1);
            }
        };
        let mut rng = Rng::new(seed);
        join_all((0..HOLDERS).map(|_| holder(rng.split()))).await;

        let mut sum = 0;
        for account in 0..ACCOUNTS {
            sum += balance(&pool, account).await;
        }
        assert_eq!(sum, 300, "LEASEHOLD_TEST_SEED={seed}");
        assert!(committed.get() > 0 && rejected.get() > 0, "{committed:?} committed, {rejected:?} rejected");
    });
}
