//! Tests `fence_check` on PostgreSQL, MariaDB and MySQL.

use std::time::Duration;

use futures_util::future::join_all;
use leasehold_fencing::{Dialect, FenceError, SqlFence, conformance};
use leasehold_testdb::databases::{self, WaitUntilBlocked as _};
use leasehold_testdb::fence_check::{
    BeginAt as _, CommitClaim as _, FenceCheck as _, FunctionStore, LEVELS, on_each_server, sqlstate,
};
use leasehold_testdb::sql_store::{MySqlStore, PgStore};
use leasehold_testdb::tokens::{token, unique_name};
use sqlx::mysql::MySqlPoolOptions;
use sqlx::{MySqlPool, query, query_scalar, raw_sql};
use tokio::time::timeout;

/// How long a call must stay pending to count as waiting.
const PAUSE: Duration = Duration::from_millis(200);

/// Returns a fence that remembers no claim.
fn fence<DB: Dialect>() -> SqlFence<DB> {
    SqlFence::new("orders")
}

#[tokio::test]
async fn fence_check_conforms_at_each_isolation_level_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    PgStore::new(pool.clone(), "run").await;
    for level in LEVELS {
        conformance(&FunctionStore { pool: pool.clone(), level }, level).await.unwrap();
    }
}

#[tokio::test]
async fn fence_check_conforms_at_each_isolation_level_in_mysql() {
    for (pool, _database) in databases::mariadb_and_mysql().await {
        MySqlStore::new(pool.clone(), "run").await;
        for level in LEVELS {
            conformance(&FunctionStore { pool: pool.clone(), level }, level).await.unwrap();
        }
    }
}

#[tokio::test]
async fn fence_check_rejects_malformed_arguments() {
    let holder = "01".repeat(16);
    let malformed = [
        String::new(),
        " \n".to_owned(),
        "a".to_owned(),
        "a@7".to_owned(),
        format!("@7:{holder}"),
        format!("a@07:{holder}"),
        format!("a@-7:{holder}"),
        format!("a@9007199254740992:{holder}"),
        format!("a@99999999999999999999:{holder}"),
        format!("a@7:{holder}0"),
        format!("a@7:{}", "AB".repeat(16)),
        format!("é@7:{holder}"),
        format!("a'@7:{holder}"),
        format!("a%4@7:{holder}"),
        format!("%61@7:{holder}"),
        format!("%c3%a9@7:{holder}"),
        format!("%FF@7:{holder}"),
        format!("%23floor:@7:{holder}"),
        format!("{}@1800000000000000:{holder}", "x".repeat(1025)),
        format!("a@1800000000000000:{holder}0"),
        format!("{}@7:{holder}", "%20".repeat(1025)),
        format!("a@7:{holder},b@7:{holder}"),
        format!("a@7:{holder} b"),
        format!("a@8:{holder} b@7:{holder} a@7:{holder}"),
        format!("a@7:{holder} a@8:{holder}"),
    ];
    on_each_server!(|pool| {
        let mut connection = pool.acquire().await.unwrap();
        for text in malformed.iter().map(|text| Some(text.as_str())).chain([None]) {
            let error = connection.fence_check_text(text).await.unwrap_err();
            assert_eq!(sqlstate(&error), "LH003", "{text:?}: {error}");
        }
        assert!(raw_sql("SELECT 1 FROM fence_mark").fetch_all(&pool).await.unwrap().is_empty());
    });
}

#[tokio::test]
async fn fence_check_decodes_every_name_as_the_fence_stores_it() {
    let ascii: String = (1..=127_u8).map(char::from).collect();
    let names = [ascii, "ключ 🔑%41".to_owned(), "x".repeat(1017), " ".repeat(1017)];
    let tokens = names.each_ref().map(|name| token(&format!("orders/{name}"), 7, 1));
    let [first, second, third, fourth] = &tokens;
    let text = format!("\n{fourth}\t{first}  {third}\r\n{first} {second} ");
    on_each_server!(|pool| {
        let mut tx = pool.begin().await.unwrap();
        tx.fence_check_text(Some(&text)).await.unwrap();
        tx.commit().await.unwrap();
        for ours in &tokens {
            let duplicate = token(ours.resource(), 7, 2);
            let mut with_duplicate = tokens.to_vec();
            with_duplicate.retain(|other| other != ours);
            with_duplicate.push(duplicate.clone());
            for error in [
                SqlFence::new("orders").claim(&pool, &duplicate).await.unwrap_err(),
                pool.commit_claim(&with_duplicate).await.unwrap_err(),
            ] {
                assert!(
                    matches!(&error, FenceError::Duplicate { ours, .. } if *ours == duplicate),
                    "{error}"
                );
                assert_eq!(error.stored(), Some(ours.mark()));
            }
        }
    });
}

#[tokio::test]
async fn stale_token_is_refused_without_waiting_for_an_open_claim() {
    on_each_server!(|pool| {
        fence().claim(&pool, &token("orders/1", 7, 1)).await.unwrap();
        let mut open = pool.begin().await.unwrap();
        open.fence_check(token("orders/1", 8, 2)).await.unwrap();
        let outcome = pool.commit_claim(token("orders/1", 6, 3)).await;
        assert!(matches!(outcome, Err(FenceError::Stale { .. })), "{outcome:?}");
    });
}

#[tokio::test]
async fn write_after_an_ignored_rejection_fails() {
    on_each_server!(|pool| {
        fence().claim(&pool, &token("orders/1", 8, 2)).await.unwrap();
        let mut tx = pool.begin().await.unwrap();
        raw_sql("INSERT INTO register (name) VALUES ('before')").execute(&mut *tx).await.unwrap();
        let error = tx.fence_check_text(Some(&token("orders/1", 7, 1).to_string())).await.unwrap_err();
        assert_eq!(sqlstate(&error), "LH001");
        raw_sql("INSERT INTO register (name) VALUES ('after')").execute(&mut *tx).await.unwrap_err();
        let _ignored = tx.commit().await;
        assert!(raw_sql("SELECT 1 FROM register").fetch_all(&pool).await.unwrap().is_empty());
    });
}

#[tokio::test]
async fn claim_in_a_transaction_sees_the_last_commit_or_refuses() {
    on_each_server!(|pool| {
        raw_sql("INSERT INTO register (name, value) VALUES ('1', 0)").execute(&pool).await.unwrap();
        for (level, expected) in LEVELS.into_iter().zip(1..) {
            let resource = unique_name("orders/");
            let mut last = fence().begin(&pool, &token(&resource, 7, 1)).await.unwrap();
            raw_sql("UPDATE register SET value = value + 1").execute(&mut *last).await.unwrap();
            let mut next = Box::pin(async {
                let ours = token(&resource, 8, 2);
                let mut tx = pool.begin_at(level).await;
                if let Err(error) = tx.fence_check(&ours).await {
                    assert!(error.to_string().contains("LH004") && level != "READ COMMITTED", "{error}");
                    assert!(error.to_string().contains("READ COMMITTED transaction"), "{error}");
                    pool.commit_claim(&ours).await.unwrap();
                    tx = pool.begin_at(level).await;
                    tx.fence_check(&ours).await.unwrap();
                }
                query_scalar::<_, i32>("SELECT value FROM register").fetch_one(&mut *tx).await.unwrap()
            });
            assert!(timeout(PAUSE, &mut next).await.is_err(), "{level}: the claim did not wait");
            last.commit().await.unwrap();
            assert_eq!(next.await, expected, "{level}");
        }
    });
}

#[tokio::test]
async fn earlier_read_admits_no_stale_token_and_no_outdated_snapshot_in_mysql() {
    for (pool, _database) in databases::mariadb_and_mysql().await {
        check_earlier_read(&pool).await;
    }
}

pub(super) async fn check_earlier_read(pool: &MySqlPool) {
    let begin_and_read = async || {
        let mut tx = pool.begin().await.unwrap();
        raw_sql("SELECT * FROM register").execute(&mut *tx).await.unwrap();
        tx
    };
    let old = token("orders/1", 7, 1);
    fence().claim(pool, &old).await.unwrap();
    let mut current = begin_and_read().await;
    current.fence_check(&old).await.unwrap();
    current.commit().await.unwrap();

    let mut stale = begin_and_read().await;
    let claimed_since = begin_and_read().await;
    let new = token("orders/1", 8, 2);
    fence().claim(pool, &new).await.unwrap();
    let outcome = stale.fence_check(&old).await;
    assert!(matches!(outcome, Err(FenceError::Stale { .. })), "{outcome:?}");
    // The snapshot of each could lack the previous holder's last commit.
    for (mut tx, ours) in [(begin_and_read().await, token("orders/1", 9, 3)), (claimed_since, new)] {
        let error = tx.fence_check_text(Some(&ours.to_string())).await.unwrap_err();
        assert_eq!(sqlstate(&error), "LH004", "{error}");
    }
}

#[tokio::test]
async fn session_at_read_committed_can_claim_after_other_statements_in_mysql() {
    for (pool, _database) in databases::mariadb_and_mysql().await {
        raw_sql("INSERT INTO register (name, value) VALUES ('1', 0)").execute(&pool).await.unwrap();
        let mut last = fence().begin(&pool, &token("orders/2", 7, 1)).await.unwrap();
        raw_sql("UPDATE register SET value = 1").execute(&mut *last).await.unwrap();

        let mut next = pool.acquire().await.unwrap().detach();
        let begin_and_read =
            "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED; BEGIN; SELECT * FROM register";
        raw_sql(begin_and_read).execute(&mut next).await.unwrap();
        next.fence_check(token("orders/1", 8, 2)).await.unwrap();
        last.commit().await.unwrap();
        next.fence_check(token("orders/2", 8, 2)).await.unwrap();
        let value: i32 = query_scalar("SELECT value FROM register").fetch_one(&mut next).await.unwrap();
        assert_eq!(value, 1);
    }
}

/// The procedure takes another path once the session has counted a savepoint.
#[tokio::test]
async fn savepoint_of_an_earlier_transaction_does_not_prevent_a_claim_in_mysql() {
    for (pool, _database) in databases::mariadb_and_mysql().await {
        let mut connection = pool.acquire().await.unwrap();
        let earlier = "BEGIN; SELECT * FROM register; SAVEPOINT earlier; COMMIT; BEGIN";
        raw_sql(earlier).execute(&mut *connection).await.unwrap();
        connection.fence_check(token("orders/1", 7, 1)).await.unwrap();
        raw_sql("COMMIT").execute(&mut *connection).await.unwrap();
    }
}

#[tokio::test]
async fn fence_check_works_without_autocommit_and_with_snapshot_isolation() {
    for (pool, _database) in databases::mariadb_and_mysql().await {
        let options = MySqlPoolOptions::new().max_connections(1);
        let manual = options.connect_with((*pool.connect_options()).clone()).await.unwrap();
        // The default from MariaDB 11.6. MySQL lacks the setting.
        let _ = query("SET innodb_snapshot_isolation = ON").execute(&manual).await;
        let mut connection = manual.acquire().await.unwrap();
        raw_sql("SET autocommit = 0").execute(&mut *connection).await.unwrap();
        let last = fence().begin(&pool, &token("orders/1", 7, 1)).await.unwrap();
        let mut check = Box::pin(connection.fence_check(token("orders/1", 8, 2)));
        assert!(timeout(PAUSE, &mut check).await.is_err(), "the claim did not wait");
        last.commit().await.unwrap();
        check.await.unwrap();
        raw_sql("ROLLBACK").execute(&mut *connection).await.unwrap();
        let earlier = fence().begin(&pool, &token("orders/1", 7, 1)).await;
        assert!(earlier.is_ok(), "the call has committed");
    }
}

#[tokio::test]
async fn transactions_of_a_hold_overlap_once_the_claim_is_committed() {
    on_each_server!(|pool| {
        let ours = token("orders/1", 7, 1);
        let begin = async |level| {
            let mut tx = pool.begin_at(level).await;
            tx.fence_check(&ours).await.unwrap();
            tx
        };
        let first = begin("READ COMMITTED").await;
        let mut second = Box::pin(begin("READ COMMITTED"));
        assert!(timeout(PAUSE, &mut second).await.is_err(), "the claim is not committed");
        first.commit().await.unwrap();
        second.await.commit().await.unwrap();
        let open = join_all(LEVELS.map(begin)).await;
        fence().begin(&pool, &ours).await.unwrap().commit().await.unwrap();
        drop(open);
    });
}

#[tokio::test]
async fn fence_check_and_sql_fence_exclude_each_other() {
    on_each_server!(|pool| {
        let old = token("orders/é", 7, 1);
        let new = token("orders/é", 8, 2);
        fence().claim(&pool, &old).await.unwrap();
        let mut open = pool.begin().await.unwrap();
        open.fence_check(&old).await.unwrap();
        let mut claim = Box::pin(async { drop(fence().claim(&pool, &new).await.unwrap()) });
        tokio::select! {
            () = &mut claim => panic!("the claim did not wait"),
            () = pool.wait_until_blocked() => {}
        }
        // A later transaction queues behind the claim.
        let mut later = pool.begin().await.unwrap();
        let mut check = Box::pin(later.fence_check(&old));
        assert!(timeout(PAUSE, &mut check).await.is_err(), "the check overtook the claim");
        open.commit().await.unwrap();
        claim.await;
        let outcome = check.await;
        assert!(matches!(outcome, Err(FenceError::Stale { .. })), "{outcome:?}");

        pool.commit_claim(token("orders/é", 9, 3)).await.unwrap();
        let outcome = fence().begin(&pool, &new).await;
        assert!(matches!(outcome, Err(FenceError::Stale { .. })), "{outcome:?}");
    });
}

/// In MySQL, a locking read of a missing row would also lock the gap in which other marks are inserted.
#[tokio::test]
async fn open_first_claim_does_not_block_other_resources() {
    on_each_server!(|pool| {
        let mut open = Vec::new();
        // SERIALIZABLE is first, because its read of the floors would wait for the open claim of the lowest name.
        for (level, name) in [("SERIALIZABLE", "d"), ("REPEATABLE READ", "c"), ("READ COMMITTED", "b")] {
            let mut tx = pool.begin_at(level).await;
            if let Err(error) = tx.fence_check(token(name, 1_800_000_000_000_000, 1)).await {
                // PostgreSQL refuses the higher levels.
                assert!(matches!(&error, FenceError::Store(cause) if sqlstate(cause) == "LH004"), "{error}");
            }
            open.push(tx);
        }
        let others = ["a", "bb", "cc", "e"].map(|name| token(name, 1_800_000_000_000_000, 1));
        pool.commit_claim(others).await.unwrap();
    });
}
