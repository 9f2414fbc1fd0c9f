//! Tests that `fence_check` fails in autocommit mode, and in no correct use.

use std::time::Duration;

use leasehold_fencing::{MySqlFence, PgFence, Token};
use leasehold_testdb::databases;
use leasehold_testdb::fence_check::{CommitClaim as _, FenceCheck as _, sqlstate};
use leasehold_testdb::tokens::{token, unique_name};
use leasehold_testkit::eventually;
use sqlx::{AssertSqlSafe, Connection as _, Error, PgPool, query, query_scalar, raw_sql};

use crate::support::released_routines::{ReleasedRoutines as _, V0_7, V0_15};
use crate::support::warnings::Warnings;

const WRITE: &str = "UPDATE register SET value = value + 1";
const CALL: &str = "SELECT fence_check($1)";

/// Statements that do nothing but the call.
const LONE_CALLS: [&str; 7] = [
    "SELECT fence_check($1)",
    "\n  select fence_check ( $1 ) ;\n",
    "/* it's (ours); */ SELECT fence_check($1) -- and; (so on",
    "SELECT fence_check($1)::text AS checked",
    "SELECT \"public\".\"fence_check\"(CAST($1 AS text)) AS \"fence_check_1\"",
    "SELECT * FROM public.fence_check($1) AS result LIMIT 1",
    "SELECT fence_check($1), 1 FROM pg_database",
];

#[derive(Debug, Clone, Copy)]
enum Protocol {
    Simple,
    Extended,
}

const PROTOCOLS: [Protocol; 2] = [Protocol::Simple, Protocol::Extended];

fn new_token() -> Token {
    token(&unique_name("orders/"), 7, 1)
}

/// Sends each of `messages` on one connection, with `$1` standing for `tokens`.
async fn send(pool: &PgPool, protocol: Protocol, messages: &[&str], tokens: &str) -> Result<(), Error> {
    let mut connection = pool.acquire().await.unwrap();
    for message in messages {
        // An unnamed statement also works behind PgBouncer.
        let statement = query(AssertSqlSafe(*message)).persistent(false);
        let outcome = match protocol {
            Protocol::Extended if message.contains("$1") => {
                statement.bind(tokens).execute(&mut *connection).await
            }
            Protocol::Extended => statement.execute(&mut *connection).await,
            Protocol::Simple => {
                let text = message.replace("$1", &format!("'{tokens}'"));
                raw_sql(AssertSqlSafe(text)).execute(&mut *connection).await
            }
        };
        if let Err(error) = outcome {
            // The server reports an error before it releases the call's locks, which could hide the next call.
            connection.ping().await.unwrap();
            return Err(error);
        }
    }
    Ok(())
}

async fn has_mark(pool: &PgPool, token: &Token) -> bool {
    let select = format!("SELECT FROM fence_mark WHERE resource = '{}'", token.resource());
    !raw_sql(AssertSqlSafe(select)).fetch_all(pool).await.unwrap().is_empty()
}

fn assert_refused(outcome: Result<(), Error>, case: &str) {
    let Err(error) = outcome else { panic!("{case}: the call was accepted") };
    assert_eq!(sqlstate(&error), "LH005", "{case}: {error}");
    assert!(error.to_string().contains("LH005 fence_check protects nothing in autocommit mode"), "{error}");
}

async fn call_in_autocommit_mode(pool: &PgPool) -> Result<(), Error> {
    pool.acquire().await.unwrap().fence_check_text(Some(&new_token().to_string())).await
}

pub(super) async fn check_refused_in_postgres(pool: &PgPool) {
    for protocol in PROTOCOLS {
        for call in LONE_CALLS {
            let ours = new_token();
            assert_refused(send(pool, protocol, &[call], &ours.to_string()).await, call);
            assert!(!has_mark(pool, &ours).await, "{protocol:?}: {call}");
        }
    }
}

#[tokio::test]
async fn claim_in_autocommit_mode_fails_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    check_refused_in_postgres(&pool).await;

    // Only the second token claims, and it replaces a mark.
    pool.commit_claim([token("a", 7, 1), token("b", 7, 1)]).await.unwrap();
    let tokens = format!("{} {}", token("a", 7, 1), token("b", 8, 2));
    let mut connection = pool.acquire().await.unwrap();
    for case in ["new statement", "prepared statement"] {
        assert_refused(connection.fence_check_text(Some(&tokens)).await, case);
    }
}

pub(super) async fn check_later_call_refused_in_postgres(pool: &PgPool) {
    let ours = new_token().to_string();
    send(pool, Protocol::Simple, &["BEGIN", CALL, "COMMIT"], &ours).await.unwrap();
    for protocol in PROTOCOLS {
        for call in LONE_CALLS {
            assert_refused(send(pool, protocol, &[call], &ours).await, &format!("{protocol:?}: {call}"));
        }
    }
}

#[tokio::test]
async fn later_call_in_autocommit_mode_fails_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    check_later_call_refused_in_postgres(&pool).await;

    let ours = new_token();
    pool.commit_claim(&ours).await.unwrap();
    let mut connection = pool.acquire().await.unwrap();
    for case in ["named statement", "reused statement"] {
        assert_refused(connection.fence_check_text(Some(&ours.to_string())).await, case);
    }
}

#[tokio::test]
async fn later_call_in_autocommit_mode_fails_while_its_hold_has_an_open_transaction_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let ours = new_token();
    pool.commit_claim(&ours).await.unwrap();
    let mut open = pool.begin().await.unwrap();
    open.fence_check(&ours).await.unwrap();
    for protocol in PROTOCOLS {
        assert_refused(send(&pool, protocol, &[CALL], &ours.to_string()).await, &format!("{protocol:?}"));
    }
    open.commit().await.unwrap();
}

#[tokio::test]
async fn every_call_in_autocommit_mode_fails_in_mysql() {
    for (pool, _database) in databases::mariadb_and_mysql().await {
        let claimed = token("orders/1", 7, 1);
        pool.commit_claim(&claimed).await.unwrap();
        let mut connection = pool.acquire().await.unwrap();
        for ours in [&claimed, &token("orders/1", 8, 2)] {
            assert_refused(connection.fence_check_text(Some(&ours.to_string())).await, "prepared");
            let call = AssertSqlSafe(format!("CALL fence_check('{ours}')"));
            assert_refused(raw_sql(call).execute(&mut *connection).await.map(drop), "text");
        }
        // The calls have claimed nothing, and have left the connection in autocommit mode.
        pool.commit_claim(&claimed).await.unwrap();
        raw_sql("INSERT INTO register (name) VALUES ('1')").execute(&mut *connection).await.unwrap();
        assert_eq!(raw_sql("SELECT 1 FROM register").fetch_all(&pool).await.unwrap().len(), 1);
    }
}

pub(super) async fn check_correct_uses_in_postgres(pool: &PgPool) {
    let create = format!(
        "CREATE FUNCTION ship(tokens text) RETURNS void LANGUAGE sql AS 'SELECT fence_check(tokens); {WRITE}';
         CREATE PROCEDURE deliver(tokens text) LANGUAGE sql AS 'SELECT fence_check(tokens); {WRITE}';
         CREATE TABLE shipments (tokens text);
         CREATE FUNCTION check_shipment() RETURNS trigger LANGUAGE plpgsql
             AS 'BEGIN PERFORM fence_check(NEW.tokens); RETURN NEW; END';
         CREATE TRIGGER fenced BEFORE INSERT ON shipments FOR EACH ROW EXECUTE FUNCTION check_shipment()"
    );
    raw_sql(AssertSqlSafe(create)).execute(pool).await.unwrap();
    let with_either_protocol: [&[&str]; 9] = [
        &["BEGIN", CALL, WRITE, "COMMIT"],
        &["BEGIN", CALL, "COMMIT"],
        &["BEGIN", "SET CONSTRAINTS ALL IMMEDIATE", CALL, "COMMIT"],
        &["BEGIN", CALL, "SET CONSTRAINTS ALL IMMEDIATE", "COMMIT"],
        &[
            "WITH checked AS (SELECT fence_check($1)), written AS (UPDATE register SET value = 1 FROM checked) TABLE checked",
        ],
        &["SELECT ship($1)"],
        &["CALL deliver($1)"],
        &["INSERT INTO shipments VALUES ($1), ($1)"],
        &["SELECT fence_check($1), pg_notify('orders', 'shipped')"],
    ];
    let with_simple_protocol: [&[&str]; 4] = [
        &["BEGIN; SELECT fence_check($1); COMMIT"],
        &["BEGIN", "SELECT fence_check($1); COMMIT"],
        &["SELECT fence_check($1); SELECT value FROM register"],
        &["DO $$ BEGIN PERFORM fence_check($1); COMMIT; END $$"],
    ];
    let cases = PROTOCOLS.into_iter().flat_map(|protocol| with_either_protocol.map(|case| (protocol, case)));
    for (protocol, messages) in cases.chain(with_simple_protocol.map(|case| (Protocol::Simple, case))) {
        let [first, second] = [new_token(), new_token()];
        for call in ["claim", "later call"] {
            let outcome = send(pool, protocol, messages, &format!("{first} {second}")).await;
            outcome.unwrap_or_else(|error| panic!("{call}, {protocol:?}: {messages:?}: {error}"));
            assert!(has_mark(pool, &first).await, "{protocol:?}: {messages:?}");
        }
    }
}

#[tokio::test]
async fn correct_uses_are_not_taken_for_autocommit_mode_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    check_correct_uses_in_postgres(&pool).await;
}

/// sqlx cannot send a pipeline. The server sees the same if the call's statement writes through a view.
#[tokio::test]
async fn call_that_ends_a_transaction_with_a_write_is_valid_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let create = format!(
        "CREATE FUNCTION write() RETURNS int LANGUAGE sql AS '{WRITE}; SELECT 1'; \
         CREATE VIEW written AS SELECT write()"
    );
    raw_sql(AssertSqlSafe(create)).execute(&pool).await.unwrap();
    let ours = new_token();
    send(&pool, Protocol::Extended, &["SELECT fence_check($1), * FROM written"], &ours.to_string())
        .await
        .unwrap();
    assert!(has_mark(&pool, &ours).await);
}

/// The view stands for a pipeline again. Its second row waits for `blocker`, after the call for its first row.
#[tokio::test]
async fn later_call_that_starts_a_valid_transaction_keeps_no_other_waiting_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let create = "INSERT INTO register (name, value) VALUES ('1', 0), ('2', 0);
         CREATE FUNCTION write(place int) RETURNS int LANGUAGE sql
             AS 'UPDATE register SET value = value + 1 WHERE name = place::text; SELECT 1';
         CREATE VIEW written AS SELECT write(place) FROM generate_series(1, 2) AS place";
    raw_sql(create).execute(&pool).await.unwrap();
    let ours = new_token();
    let text = ours.to_string();
    pool.commit_claim(&ours).await.unwrap();
    let mut blocker = pool.begin().await.unwrap();
    raw_sql("SELECT FROM register WHERE name = '2' FOR UPDATE").execute(&mut *blocker).await.unwrap();

    let pipeline = send(&pool, Protocol::Extended, &["SELECT fence_check($1), * FROM written"], &text);
    let overlap = async {
        let waiting =
            "SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'";
        let is_waiting = async || !raw_sql(waiting).fetch_all(&pool).await.unwrap().is_empty();
        eventually("the pipeline waits", Duration::from_secs(60), is_waiting).await;
        for begin in ["BEGIN", "BEGIN ISOLATION LEVEL REPEATABLE READ"] {
            let messages = [begin, "SET LOCAL lock_timeout = '10s'", CALL, "COMMIT"];
            send(&pool, Protocol::Extended, &messages, &text).await.unwrap();
        }
        blocker.commit().await.unwrap();
    };
    tokio::join!(pipeline, overlap).0.unwrap();

    let spare_rows = "SELECT seq FROM fence_mark WHERE starts_with(resource, '#floor:#call')";
    assert_eq!(query_scalar::<_, i64>(spare_rows).fetch_all(&pool).await.unwrap(), [0]);
}

#[tokio::test]
async fn upgrade_from_0_15_adds_the_check_of_later_calls_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    pool.install_routines_of(&V0_15).await;
    let ours = new_token();
    let text = ours.to_string();
    pool.commit_claim(&ours).await.unwrap();
    for protocol in PROTOCOLS {
        send(&pool, protocol, &[CALL], &text).await.unwrap();
    }

    PgFence::new("orders").migrate_strict(&pool).await.unwrap();
    raw_sql(V0_15.postgres).execute(&pool).await.unwrap();
    for protocol in PROTOCOLS {
        assert_refused(send(&pool, protocol, &[CALL], &text).await, &format!("{protocol:?}"));
    }
}

#[tokio::test]
async fn upgrade_adds_the_check_and_an_earlier_migration_keeps_it_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    pool.install_routines_of(&V0_7).await;
    call_in_autocommit_mode(&pool).await.unwrap();
    let marks = || query_scalar::<_, String>("SELECT fence_mark::text FROM fence_mark").fetch_all(&pool);
    let before = marks().await.unwrap();

    PgFence::new("orders").migrate_strict(&pool).await.unwrap();
    raw_sql(V0_7.postgres).execute(&pool).await.unwrap();
    assert_refused(call_in_autocommit_mode(&pool).await, "after the upgrade");
    assert_eq!(marks().await.unwrap(), before);
}

#[tokio::test]
async fn documented_upgrade_adds_the_check_in_mysql() {
    for (pool, _database) in databases::mariadb_and_mysql().await {
        pool.install_routines_of(&V0_7).await;
        let ours = new_token().to_string();
        let mut connection = pool.acquire().await.unwrap();
        connection.fence_check_text(Some(&ours)).await.unwrap();

        let steps = concat!(
            "ALTER PROCEDURE fence_prune COMMENT 'leasehold_v4'; DROP PROCEDURE fence_check; ",
            include_str!("../../../migrations/mysql_fence_check.sql")
        );
        raw_sql(steps).execute(&pool).await.unwrap();
        let warnings = Warnings::capture();
        MySqlFence::new("orders").migrate_strict(&pool).await.unwrap();
        assert_eq!(warnings.containing("outdated"), [""; 0]);
        assert_refused(connection.fence_check_text(Some(&ours)).await, "after the upgrade");
    }
}

/// Checks that the migration of `pool` warns, and leaves a function that works.
async fn assert_migrates_without_the_trigger(pool: &PgPool, cause: &str) {
    let warnings = Warnings::capture();
    PgFence::new("orders").migrate_strict(pool).await.unwrap();
    assert_eq!(warnings.containing("migrate cannot create its trigger").len(), 1);
    assert_eq!(warnings.containing(cause).len(), 1);
    pool.commit_claim(new_token()).await.unwrap();
}

#[tokio::test]
async fn role_that_may_not_create_the_trigger_is_warned_and_keeps_working() {
    let Some((admin, _database)) = databases::postgres().await else { return };
    let setup = "CREATE SCHEMA shop; ALTER TABLE fence_mark SET SCHEMA shop; \
                 DROP TRIGGER fence_refuse_autocommit ON shop.fence_mark; GRANT ALL ON SCHEMA shop TO {role}; \
                 GRANT SELECT, INSERT, UPDATE ON shop.fence_mark TO {role}; ALTER ROLE {role} SET search_path = shop";
    let service = databases::connect_as_new_role(&admin, setup).await;
    assert_migrates_without_the_trigger(&service, "lacks the privilege TRIGGER").await;

    PgFence::new("orders").schema("shop").migrate_strict(&admin).await.unwrap();
    assert_refused(call_in_autocommit_mode(&service).await, "after the owner's migration");
}

#[tokio::test]
async fn open_claim_postpones_the_trigger_until_the_next_migration() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    pool.install_routines_of(&V0_7).await;
    let mut open = pool.begin().await.unwrap();
    open.fence_check(new_token()).await.unwrap();
    assert_migrates_without_the_trigger(&pool, "lock timeout").await;
    open.commit().await.unwrap();

    PgFence::new("orders").migrate_strict(&pool).await.unwrap();
    assert_refused(call_in_autocommit_mode(&pool).await, "after the next migration");
}
