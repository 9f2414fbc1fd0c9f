//! The services that check the tokens of their callers.

use std::fs;
use std::pin::pin;

use leasehold::Token;
use leasehold_testdb::crash::SuspendedWalWriter;
use leasehold_testdb::databases::{self, wait_until_blocked};
use leasehold_testkit::eventually;
use sqlx::{ConnectOptions as _, PgPool, query_scalar, raw_sql};
use tokio::net::TcpListener;
use tokio::time::timeout;

use crate::instance::Instance;
use crate::setup::Setup;
use crate::{Program, QUIET_TIME, TIMEOUT, in_time};

/// How a request ends while its write is still running.
#[derive(Debug, Clone, Copy)]
enum End {
    HangUp,
    /// A timeout layer on this side of the fence layer expires.
    Timeout(&'static str),
}

const ENDS: [End; 3] = [End::HangUp, End::Timeout("inside"), End::Timeout("outside")];

/// Makes the first update after each restart of `updates` wait for advisory lock 1, before it locks its row.
const ORDERS: &str = "
    CREATE TABLE orders (id BIGINT, state TEXT);
    INSERT INTO orders VALUES (42, 'paid');
    CREATE SEQUENCE updates;
    CREATE FUNCTION delay() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        IF nextval('updates') = 1 THEN PERFORM pg_advisory_xact_lock(1); END IF;
        RETURN NULL;
    END $$;
    CREATE TRIGGER delay BEFORE UPDATE ON orders FOR EACH STATEMENT EXECUTE FUNCTION delay()";

struct Service {
    setup: Setup,
    instance: Instance,
    /// A timeout layer connects to this, and expires when that connection is closed.
    timeouts: TcpListener,
}

impl Service {
    async fn start(program: Program, setting: &'static str, value: impl Into<String>) -> Self {
        let mut setup = Setup::new().await;
        let timeouts = TcpListener::bind("127.0.0.1:0").await.unwrap();
        setup.set("TIMEOUT_ADDRESS", timeouts.local_addr().unwrap().to_string());
        setup.set(setting, value);
        Self { instance: setup.start(program), setup, timeouts }
    }

    async fn on_database(pool: &PgPool) -> Self {
        // The program must create the table of marks itself.
        raw_sql("DROP TABLE fence_mark").execute(pool).await.unwrap();
        raw_sql(ORDERS).execute(pool).await.unwrap();
        Self::start(Program::FencedService, "DATABASE_URL", pool.connect_options().to_url_lossy()).await
    }

    async fn next_token(&self, order: u32) -> Token {
        self.setup.hold(&format!("lock:orders:{order}")).await.token()
    }

    async fn put(&self, order: u32, token: &Token, state: &str) -> u16 {
        self.instance
            .send(&format!("PUT /orders/{order}/state"), &format!("Fence-Token: {token}\r\n"), state)
            .await
    }

    async fn get(&self, order: u32, token: &Token) -> (u16, String) {
        self.instance
            .exchange(&format!("GET /orders/{order}/state"), &format!("Fence-Token: {token}\r\n"), "")
            .await
    }

    /// Sends the state `slow` for order 42, and ends that request once `write_started` completes.
    async fn abandon<T>(&self, end: End, write_started: impl Future<Output = T>) -> T {
        let side = if let End::Timeout(side) = end { side } else { "none" };
        let headers = format!("Fence-Token: {}\r\nTimeout: {side}\r\n", self.next_token(42).await);
        let mut request = pin!(self.instance.send("PUT /orders/42/state", &headers, "slow"));
        let write = tokio::select! {
            write = write_started => write,
            status = &mut request => panic!("the service replied with {status} before its write"),
        };
        if let End::Timeout(_) = end {
            drop(in_time("the timeout starts", self.timeouts.accept()).await.unwrap());
            assert_eq!(request.await, 408);
        }
        write
    }

    /// Lets the next holder write `new`, and gives that request time to overtake the abandoned write.
    async fn write_next(&self, resume_abandoned_write: impl Future<Output = ()>) {
        let token = self.next_token(42).await;
        let mut request = pin!(self.put(42, &token, "new"));
        let early = timeout(QUIET_TIME, &mut request).await;
        resume_abandoned_write.await;
        assert_eq!(if let Ok(status) = early { status } else { request.await }, 204);
    }

    async fn check_rejections(&self) {
        let former = self.next_token(42).await;
        let current = self.next_token(42).await;
        assert_eq!(self.put(42, &current, "new").await, 204);
        assert_eq!(self.put(42, &former, "stale").await, 412);
        assert_eq!(self.put(43, &current, "misplaced").await, 400);
        assert_eq!(self.get(43, &current).await.0, 400);
        assert_eq!(self.get(43, &self.next_token(43).await).await.0, 404);
        assert_eq!(self.instance.status_of("PUT /orders/42/state").await, 428);
    }

    /// Returns the state of order 42 in the gated service, once the abandoned write has ended.
    async fn file_after_slow_write(&self) -> String {
        let has_ended = async || fs::remove_file(self.setup.directory.join("written-slow")).is_ok();
        eventually("the abandoned write ends", TIMEOUT, has_ended).await;
        fs::read_to_string(self.setup.directory.join("order-42")).unwrap()
    }
}

async fn state(pool: &PgPool) -> String {
    query_scalar("SELECT state FROM orders").fetch_one(pool).await.unwrap()
}

#[tokio::test]
async fn an_abandoned_statement_does_not_overwrite_the_next_holders() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let service = Service::on_database(&pool).await;
    for end in ENDS {
        raw_sql("ALTER SEQUENCE updates RESTART").execute(&pool).await.unwrap();
        let mut delay = pool.begin().await.unwrap();
        raw_sql("SELECT pg_advisory_xact_lock(1)").execute(&mut *delay).await.unwrap();
        service.abandon(end, wait_until_blocked(&pool)).await;
        service.write_next(async { delay.commit().await.unwrap() }).await;

        // This lock is granted once the transaction of the abandoned statement has ended.
        raw_sql("SELECT pg_advisory_xact_lock(1)").execute(&pool).await.unwrap();
        assert_eq!(state(&pool).await, "new", "{end:?}");
    }
}

#[tokio::test]
async fn an_abandoned_write_behind_a_gate_does_not_overwrite_the_next_holders() {
    let service = Service::start(Program::GatedService, "WAIT_SECONDS", "600").await;
    for end in ENDS {
        let write = service.abandon(end, service.setup.work.started("order-42")).await;
        service.write_next(write.succeed()).await;
        assert_eq!(service.file_after_slow_write().await, "new", "{end:?}");
    }
}

#[tokio::test]
async fn a_read_keeps_the_former_holder_out_through_a_crash_of_the_database() {
    let Some((pool, _database)) = databases::dedicated_postgres().await else { return };
    let service = Service::on_database(&pool).await;
    let former = service.next_token(42).await;
    assert_eq!(service.put(42, &former, "paid").await, 204);

    let suspended = SuspendedWalWriter::new(&pool).await;
    assert_eq!(service.get(42, &service.next_token(42).await).await, (200, "paid".to_owned()));
    suspended.crash(&pool).await;
    assert_eq!(service.put(42, &former, "stale").await, 412);
}

#[tokio::test]
async fn a_read_behind_a_gate_waits_for_the_former_holders_write() {
    let service = Service::start(Program::GatedService, "WAIT_SECONDS", "600").await;
    let write = service.abandon(End::HangUp, service.setup.work.started("order-42")).await;
    let token = service.next_token(42).await;
    let mut read = pin!(service.get(42, &token));
    assert!(timeout(QUIET_TIME, &mut read).await.is_err());
    write.succeed().await;
    assert_eq!(read.await, (200, "slow".to_owned()));
}

#[tokio::test]
async fn a_write_that_outlasts_the_wait_for_its_task_keeps_the_next_holder_out() {
    let service = Service::start(Program::GatedService, "WAIT_SECONDS", "1").await;
    assert_eq!(service.put(42, &service.next_token(42).await, "slow").await, 503);
    let write = service.setup.work.started("order-42").await;
    assert_eq!(service.put(42, &service.next_token(42).await, "new").await, 503);

    write.succeed().await;
    let is_written = async || service.setup.directory.join("written-new").exists();
    eventually("the next holder's task writes", TIMEOUT, is_written).await;
    assert_eq!(service.file_after_slow_write().await, "new");
}

#[tokio::test]
async fn the_fenced_service_replies_with_the_statuses_of_the_manual() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let service = Service::on_database(&pool).await;
    service.check_rejections().await;
    assert_eq!(state(&pool).await, "new");
    assert_eq!(service.put(43, &service.next_token(43).await, "missing").await, 404);

    let token = service.next_token(42).await;
    assert_eq!(service.put(42, &token, "claimed").await, 204);
    raw_sql("DELETE FROM fence_mark").execute(&pool).await.unwrap();
    assert_eq!(service.put(42, &token, "after the loss").await, 412);
    assert_eq!(service.put(42, &token, "repeated").await, 204);

    raw_sql("DROP TABLE orders").execute(&pool).await.unwrap();
    assert_eq!(service.put(42, &token, "failed").await, 503);
}

#[tokio::test]
async fn the_gated_service_rejects_stale_misplaced_and_missing_tokens() {
    let service = Service::start(Program::GatedService, "WAIT_SECONDS", "600").await;
    service.check_rejections().await;
    assert_eq!(fs::read_to_string(service.setup.directory.join("order-42")).unwrap(), "new");
}
