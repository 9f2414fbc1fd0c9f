//! Tests what a transaction that stays open does to the next holder, and what that holder does to it.
//!
//! A claim ends a session only after 5 s, so each test runs its cases concurrently.

use std::cell::Cell;
use std::time::Duration;

use futures_util::future::join_all;
use leasehold_fencing::{FenceError, MySqlFence, PgFence, SqlFence, Token};
use leasehold_testdb::databases;
use leasehold_testdb::fence_check::{CommitClaim as _, FenceCheck as _, on_each_server, sqlstate};
use leasehold_testdb::tokens::{token, unique_name};
use leasehold_testkit::eventually;
use sqlx::mysql::{MySqlDatabaseError, MySqlPoolOptions};
use sqlx::postgres::{PgDatabaseError, PgPoolOptions};
use sqlx::{AssertSqlSafe, Error, PgConnection, PgPool, query, query_as, query_scalar, raw_sql};
use tokio::time::{sleep, timeout};

use crate::support::warnings::Warnings;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Longer than the time after which an idle transaction counts as frozen.
const LONG: Duration = Duration::from_secs(6);

/// The two implementations of a claim.
#[derive(Debug, Clone, Copy)]
enum Claimant {
    Fence,
    Function,
}

const CLAIMANTS: [Claimant; 2] = [Claimant::Fence, Claimant::Function];

impl Claimant {
    async fn claim(self, pool: &PgPool, token: &Token) -> Result<(), FenceError<Error>> {
        match self {
            Self::Fence => PgFence::new("orders").claim(pool, token).await.map(drop),
            Self::Function => pool.commit_claim(token).await,
        }
    }
}

async fn pool_with(pool: &PgPool, settings: &[(&str, &str)]) -> PgPool {
    let options = (*pool.connect_options()).clone().options(settings.iter().copied());
    PgPoolOptions::new().max_connections(24).connect_with(options).await.unwrap()
}

async fn session_name(connection: &mut PgConnection) -> String {
    query_scalar("SELECT 'pid ' || pg_backend_pid() || ' '").fetch_one(connection).await.unwrap()
}

fn assert_blocked_by(outcome: Result<(), FenceError<Error>>, session: &str) {
    let Err(FenceError::Store(error)) = outcome else { panic!("{outcome:?}") };
    assert_eq!(sqlstate(&error), "55P03", "{error}");
    assert!(error.to_string().contains(session), "{error} does not name {session}");
    assert!(error.as_database_error().unwrap().try_downcast_ref::<PgDatabaseError>().is_some());
}

#[tokio::test]
async fn short_requests_unblock_a_frozen_holders_resource_and_leave_the_pool_usable() {
    let Some((frozen_pool, _database)) = databases::postgres().await else { return };
    let warnings = Warnings::capture();
    let mut frozen = PgFence::new("orders").begin(&frozen_pool, &token("orders/1", 7, 1)).await.unwrap();
    let session = session_name(&mut frozen).await;

    let options = PgPoolOptions::new().max_connections(2);
    let pool = options.connect_with((*frozen_pool.connect_options()).clone()).await.unwrap();
    let fence = PgFence::new("orders");
    let sequence = Cell::new(7);
    let request = async |resource: &str| {
        sequence.set(sequence.get() + 1);
        fence.begin(&pool, &token(resource, sequence.get(), 2)).await.unwrap().commit().await.unwrap();
    };
    let is_served = async || timeout(Duration::from_millis(100), request("orders/1")).await.is_ok();
    join_all((0..12).map(|_| is_served())).await;
    request("orders/2").await;
    let waiting = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'";
    let is_unblocked = async || {
        let connections: i64 = query_scalar(waiting).fetch_one(&frozen_pool).await.unwrap();
        assert!(connections <= 1, "{connections} claims wait for one resource");
        is_served().await;
        !warnings.containing("ended the database session").is_empty()
    };
    eventually("the frozen session is ended", TIMEOUT, is_unblocked).await;
    request("orders/1").await;
    frozen.commit().await.unwrap_err();
    assert!(warnings.containing("a claim is waiting")[0].contains(&session));
}

#[tokio::test]
async fn cancelled_claims_return_their_connection() {
    on_each_server!(|pool| {
        let open = SqlFence::new("orders").begin(&pool, &token("orders/1", 7, 1)).await.unwrap();
        let options = pool.options().clone().max_connections(1);
        let single = options.connect_with((*pool.connect_options()).clone()).await.unwrap();
        let fence = SqlFence::new("orders");
        let tokens: Vec<_> = (8..20).map(|sequence| token("orders/1", sequence, 2)).collect();
        let claims = join_all(tokens.iter().map(|token| fence.claim(&single, token)));
        timeout(Duration::from_millis(200), claims).await.unwrap_err();
        fence.begin(&single, &token("orders/2", 7, 1)).await.unwrap().commit().await.unwrap();
        open.commit().await.expect("the connection returned while the mark was still locked");
    });
}

#[tokio::test]
async fn newer_claim_ends_every_kind_of_frozen_transaction() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let pool = pool_with(&pool, &[]).await;
    let warnings = Warnings::capture();
    let cases = CLAIMANTS.map(async |claimant| {
        let clock = 1 << 50;
        let [ordinary, sequential, plain, first, later] =
            [clock, 7, 7, clock + 7, clock + 7].map(|sequence| token(&unique_name("orders/"), sequence, 1));
        let fence = PgFence::new("orders");
        fence.claim(&pool, &token(later.resource(), clock, 1)).await.unwrap();
        let frozen_ordinary = fence.begin(&pool, &ordinary).await.unwrap();
        let mut frozen = Vec::new();
        for uncommitted in [&plain, &first, &later] {
            let mut tx = pool.begin().await.unwrap();
            tx.fence_check(uncommitted).await.unwrap();
            frozen.push(tx);
        }
        let frozen_sequential = PgFence::new("orders").sequential().begin(&pool, &sequential).await.unwrap();
        let newer = [ordinary, sequential, plain, first, later]
            .map(|old| token(old.resource(), old.sequence() + 1, 2));
        for outcome in join_all(newer.iter().map(|token| claimant.claim(&pool, token))).await {
            outcome.unwrap();
        }
        frozen_ordinary.commit().await.unwrap_err();
        frozen_sequential.commit().await.unwrap_err();
        for tx in frozen {
            tx.commit().await.unwrap_err();
        }
    });
    join_all(cases).await;
    assert_eq!(warnings.containing("fence_check is waiting").len(), 5);
}

#[tokio::test]
async fn claim_ends_no_session_of_a_live_holder_or_another_resource() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let pool = pool_with(&pool, &[("lock_timeout", "6500ms")]).await;
    let mut bystander = pool.begin().await.unwrap();
    bystander.fence_check(token("orders/other", 1, 1)).await.unwrap();
    let check = async |claimant: Claimant, base: u64| {
        // The committed mark is older than every token. The open transaction's is newer only in its high bits.
        let ours = token(&unique_name("orders/"), base + (1 << 40), 2);
        claimant.claim(&pool, &token(ours.resource(), base + 6, 1)).await.unwrap();
        let mut live = pool.begin().await.unwrap();
        live.fence_check(&ours).await.unwrap();
        let session = session_name(&mut live).await;
        assert_blocked_by(claimant.claim(&pool, &token(ours.resource(), base + 7, 1)).await, &session);
        let same_hold = pool_with(&pool, &[("lock_timeout", "300ms")]).await;
        assert_blocked_by(claimant.claim(&same_hold, &ours).await, &session);
        live.commit().await.unwrap();
    };
    join_all(CLAIMANTS.into_iter().flat_map(|claimant| [check(claimant, 0), check(claimant, 1 << 50)])).await;
    bystander.commit().await.unwrap();
}

#[tokio::test]
async fn claim_waits_for_a_long_statement() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let cases = CLAIMANTS.map(async |claimant| {
        let resource = unique_name("orders/");
        let mut busy = PgFence::new("orders").begin(&pool, &token(&resource, 7, 1)).await.unwrap();
        let work = async {
            raw_sql(AssertSqlSafe(format!("SELECT pg_sleep({})", LONG.as_secs() + 1)))
                .execute(&mut *busy)
                .await?;
            busy.commit().await
        };
        let newer = token(&resource, 8, 2);
        let (work, claim) = tokio::join!(work, claimant.claim(&pool, &newer));
        work.unwrap();
        claim.unwrap();
    });
    join_all(cases).await;
}

#[tokio::test]
async fn claim_names_a_frozen_session_that_it_may_not_end() {
    let Some((admin, _database)) = databases::postgres().await else { return };
    let mut frozen = PgFence::new("orders").begin(&admin, &token("orders/1", 7, 1)).await.unwrap();
    let session = session_name(&mut frozen).await;
    sleep(LONG).await;
    // The second role can see that the session is idle.
    for extra in ["", "GRANT pg_read_all_stats TO {role}"] {
        let setup = format!(
            "GRANT SELECT, INSERT, UPDATE ON fence_mark TO {{role}}; ALTER ROLE {{role}} SET lock_timeout = 400; {extra}"
        );
        let pool = databases::connect_as_new_role(&admin, &setup).await;
        for claimant in CLAIMANTS {
            assert_blocked_by(claimant.claim(&pool, &token("orders/1", 8, 2)).await, &session);
        }
    }
    frozen.commit().await.unwrap();
}

#[tokio::test]
async fn claim_ends_a_frozen_session_of_the_same_login_after_set_role() {
    let Some((admin, _database)) = databases::postgres().await else { return };
    // The login itself may not use the table.
    let setup = "CREATE ROLE {role}_app; GRANT SELECT, INSERT, UPDATE ON fence_mark TO {role}_app; \
                 ALTER ROLE {role} NOINHERIT; GRANT {role}_app TO {role}";
    let login = databases::connect_as_new_role(&admin, setup).await;
    let role = format!("{}_app", login.connect_options().get_username());
    let settings = [("role", &*role), ("leasehold.frozen_timeout", "100ms"), ("lock_timeout", "4s")];
    let pool = pool_with(&login, &settings).await;
    for claimant in CLAIMANTS {
        let resource = unique_name("orders/");
        let frozen = PgFence::new("orders").begin(&pool, &token(&resource, 7, 1)).await.unwrap();
        let newer = token(&resource, 8, 2);
        let current_role = query_scalar::<_, String>("SELECT current_user::text");
        let role_after_claim = match claimant {
            Claimant::Fence => {
                let mut tx = PgFence::new("orders").begin(&pool, &newer).await.unwrap();
                current_role.fetch_one(&mut *tx).await.unwrap()
            }
            Claimant::Function => {
                let mut tx = pool.begin().await.unwrap();
                tx.fence_check(&newer).await.unwrap();
                current_role.fetch_one(&mut *tx).await.unwrap()
            }
        };
        assert_eq!(role_after_claim, role);
        frozen.commit().await.unwrap_err();
    }
}

#[tokio::test]
async fn setting_delays_or_prevents_the_end_of_a_frozen_session() {
    let Some((admin, _database)) = databases::postgres().await else { return };
    let mut frozen = PgFence::new("orders").begin(&admin, &token("orders/1", 7, 1)).await.unwrap();
    let session = session_name(&mut frozen).await;
    sleep(LONG).await;
    let claim_with = async |claimant: Claimant, setting| {
        let pool =
            pool_with(&admin, &[("leasehold.frozen_timeout", setting), ("lock_timeout", "300ms")]).await;
        claimant.claim(&pool, &token("orders/1", 8, 2)).await
    };
    for claimant in CLAIMANTS {
        for setting in ["off", "0", "1h"] {
            assert_blocked_by(claim_with(claimant, setting).await, &session);
        }
        let error = claim_with(claimant, "soon").await.unwrap_err().to_string();
        assert!(error.contains("interval") && error.contains("soon"), "{error}");
    }
    frozen.commit().await.unwrap();
}

#[tokio::test]
async fn waiting_call_gives_way_to_a_newer_one() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    // Otherwise, either call would end the open transaction on a slow machine.
    let pool = pool_with(&pool, &[("leasehold.frozen_timeout", "off")]).await;
    let mut busy = PgFence::new("orders").begin(&pool, &token("orders/1", 7, 1)).await.unwrap();
    let session = session_name(&mut busy).await;
    let [older, newer] = [8, 9].map(|sequence| token("orders/1", sequence, 2));
    let mut newer = Box::pin(Claimant::Function.claim(&pool, &newer));
    let older = async {
        // Each call leaves the queue once a second to look for other waiters. Calls that start together would do so at
        // the same instant, and could keep missing each other.
        sleep(Duration::from_millis(500)).await;
        Claimant::Function.claim(&pool, &older).await
    };
    tokio::select! {
        outcome = older => assert_blocked_by(outcome, &session),
        outcome = &mut newer => panic!("{outcome:?}"),
    }
    drop(busy);
    newer.await.unwrap();
}

/// An open transaction outlasts several attempts of the claim, and other stale transactions may overtake the claim
/// between two attempts.
#[tokio::test]
async fn claim_reads_the_writes_of_all_stale_transactions_that_overtake_it() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    raw_sql("CREATE TABLE writes (resource text)").execute(&pool).await.unwrap();
    let cases = CLAIMANTS.map(async |claimant| {
        let old = token(&unique_name("orders/"), 7, 1);
        let fence = PgFence::new("orders");
        let write = || query("INSERT INTO writes SELECT $1 FROM pg_sleep(0.05)").bind(old.resource());
        let count =
            || query_scalar::<_, i64>("SELECT count(*) FROM writes WHERE resource = $1").bind(old.resource());
        let write_once = async |writer: Claimant| -> Result<(), FenceError<Error>> {
            match writer {
                Claimant::Fence => {
                    let mut tx = fence.begin(&pool, &old).await?;
                    write().execute(&mut *tx).await.unwrap();
                    tx.commit().await.unwrap();
                }
                Claimant::Function => {
                    let mut tx = pool.begin().await.unwrap();
                    tx.fence_check(&old).await?;
                    write().execute(&mut *tx).await.unwrap();
                    tx.commit().await.unwrap();
                }
            }
            Ok(())
        };
        let writers = CLAIMANTS.map(async |writer| {
            loop {
                match write_once(writer).await {
                    Err(FenceError::Stale { .. }) => return,
                    // `begin` waits behind a claim for only 5 s.
                    Err(FenceError::Store(error)) if sqlstate(&error) == "55P03" => {}
                    result => result.unwrap(),
                }
            }
        });
        let mut open = fence.begin(&pool, &old).await.unwrap();
        let long_write = async {
            raw_sql("SELECT pg_sleep(2.2)").execute(&mut *open).await.unwrap();
            write().execute(&mut *open).await.unwrap();
            open.commit().await.unwrap();
        };
        let claim_and_read = async {
            claimant.claim(&pool, &token(old.resource(), 8, 2)).await.unwrap();
            count().fetch_one(&pool).await.unwrap()
        };
        let (read, (), _) = tokio::join!(claim_and_read, long_write, join_all(writers));
        assert_eq!(read, count().fetch_one(&pool).await.unwrap(), "{claimant:?}");
    });
    join_all(cases).await;
}

/// The transactions of a new hold briefly block each other, which looks the same as a claim between two attempts.
#[tokio::test]
async fn concurrent_transactions_of_a_new_hold_pause_no_longer_than_they_have_waited() {
    let Some((admin, _database)) = databases::postgres().await else { return };
    let record_pauses = "CREATE TABLE pauses (pause float8, waited float8); \
        CREATE FUNCTION public.pg_sleep(seconds float8) RETURNS void LANGUAGE sql AS \
        'INSERT INTO pauses VALUES (seconds, extract(epoch FROM clock_timestamp() - statement_timestamp())); \
         SELECT pg_catalog.pg_sleep(seconds)'";
    raw_sql(record_pauses).execute(&admin).await.unwrap();
    let pool = pool_with(&admin, &[("search_path", "public,pg_catalog")]).await;
    let pauses = || query_as::<_, (f64, f64)>("SELECT pause, waited FROM pauses");
    let run_a_hold = async || {
        let ours = token(&unique_name("orders/"), 7, 1);
        let transaction = async |_| {
            let mut tx = pool.begin().await.unwrap();
            tx.fence_check(&ours).await.unwrap();
            sleep(Duration::from_millis(5)).await;
            tx.commit().await.unwrap();
        };
        join_all((0..4).map(transaction)).await;
        pauses().fetch_all(&pool).await.unwrap().len() >= 3
    };
    eventually("transactions pause", TIMEOUT, run_a_hold).await;
    for (pause, waited) in pauses().fetch_all(&pool).await.unwrap() {
        assert!(pause <= waited, "a pause of {pause} s after {waited} s");
    }
}

/// The login switches to the role of a guest, as `PostgREST` does.
#[tokio::test]
async fn helper_function_ends_a_session_only_for_a_role_that_may_update_the_marks() {
    let Some((admin, _database)) = databases::postgres().await else { return };
    let setup = "CREATE ROLE {role}_guest; ALTER ROLE {role} NOINHERIT; GRANT {role}_guest TO {role}";
    let login = databases::connect_as_new_role(&admin, setup).await;
    let role = format!("{}_guest", login.connect_options().get_username());
    let guest = pool_with(&login, &[("role", &*role)]).await;
    let mut idle = login.acquire().await.unwrap();
    let pid: i32 = query_scalar("SELECT pg_backend_pid()").fetch_one(&mut *idle).await.unwrap();
    let is_idle = async || {
        let select =
            "SELECT wait_event_type IS NOT DISTINCT FROM 'Client' FROM pg_stat_activity WHERE pid = $1";
        query_scalar::<_, bool>(select).bind(pid).fetch_one(&admin).await.unwrap()
    };
    eventually("the session waits for its client", TIMEOUT, is_idle).await;
    for (privilege, may_end) in [
        ("USAGE ON SCHEMA public", false),
        ("SELECT ON fence_mark", false),
        ("UPDATE (seq, holder) ON fence_mark", true),
    ] {
        raw_sql(AssertSqlSafe(format!("GRANT {privilege} TO {role}"))).execute(&admin).await.unwrap();
        let end = query_scalar::<_, bool>("SELECT fence_end_if_frozen($1, now() + '1 h')").bind(pid);
        assert_eq!(end.fetch_one(&guest).await.unwrap(), may_end, "{privilege}");
    }
}

#[tokio::test]
async fn claim_times_out_with_the_possible_sessions_in_mysql() {
    for (pool, _database) in databases::mariadb_and_mysql().await {
        let warnings = Warnings::capture();
        let _frozen = MySqlFence::new("orders").begin(&pool, &token("orders/1", 7, 1)).await.unwrap();
        let options = MySqlPoolOptions::new().max_connections(1);
        let single = options.connect_with((*pool.connect_options()).clone()).await.unwrap();
        raw_sql("SET innodb_lock_wait_timeout = 2").execute(&single).await.unwrap();
        let outcome = MySqlFence::new("orders").claim(&single, &token("orders/1", 8, 2)).await;
        let Err(FenceError::Store(Error::Database(error))) = outcome else { panic!("{outcome:?}") };
        assert_eq!(error.downcast_ref::<MySqlDatabaseError>().number(), 1205);
        assert!(error.message().contains("may be one of these: connection "), "{error}");
        assert_eq!(warnings.containing("a claim is waiting").len(), 1);
        MySqlFence::new("orders").claim(&single, &token("orders/2", 8, 2)).await.unwrap();
        let restored =
            raw_sql("SELECT 1 FROM DUAL WHERE @@innodb_lock_wait_timeout = 2").fetch_all(&single).await;
        assert_eq!(restored.unwrap().len(), 1);
    }
}
