//! Two processes of an HTTP service sell one product, whose stock is in PostgreSQL, while their handlers are dropped.
//!
//! `service.rs` is the service. Each phase runs until enough has happened, so a slow machine only takes longer.

mod customers;
mod database;
mod http;
mod instance;

use leasehold_testkit::{Server, eventually};
use leasehold_tests::{client, ms};
use tokio::net::TcpStream;

use self::customers::{Answer, Customers};
use self::database::Database;
use self::instance::{Instance, Interruptions};
use super::controller::SOON;
use crate::TIMEOUT;

/// How many writes a timeout must interrupt in each phase, and how many a disconnect.
const INTERRUPTIONS: u64 = 5;

/// A running shop with its customers.
struct Shop {
    mode: &'static str,
    customers: Customers,
    instances: Vec<Instance>,
    database: Database,
    redis: Server,
}

impl Shop {
    /// Returns `None` if PostgreSQL is not installed.
    async fn open(mode: &'static str) -> Option<Self> {
        let mut shop = Self::open_without_customers(mode).await?;
        shop.customers = Customers::start(&shop.instances);
        Some(shop)
    }

    async fn open_without_customers(mode: &'static str) -> Option<Self> {
        let database = Database::create().await?;
        let redis = Server::start().await;
        let mut instances = Vec::new();
        for name in ["first", "second"] {
            instances.push(Instance::start(mode, name, &redis, &database).await);
        }
        Some(Self { mode, customers: Customers::start(&[]), instances, database, redis })
    }

    /// Waits until both timeouts and disconnects have dropped further handlers during their writes.
    async fn wait_for_interruptions(&self) {
        let before = self.interruptions().await;
        eventually("timeouts and disconnects interrupt writes", TIMEOUT, async || {
            let now = self.interruptions().await;
            now.timeouts >= before.timeouts + INTERRUPTIONS
                && now.disconnects >= before.disconnects + INTERRUPTIONS
        })
        .await;
    }

    async fn interruptions(&self) -> Interruptions {
        let mut total = Interruptions::default();
        for instance in &self.instances {
            let counts = instance.interruptions().await;
            total.timeouts += counts.timeouts;
            total.disconnects += counts.disconnects;
        }
        total
    }

    /// Puts a new instance in the place of the one named `name`, and returns the old one, which is still running.
    async fn replace(&mut self, name: &str) -> Instance {
        let new = Instance::start(self.mode, "replacement", &self.redis, &self.database).await;
        let old = self.instances.iter_mut().find(|instance| instance.name == name).unwrap();
        self.customers.redirect(old, &new).await;
        std::mem::replace(old, new)
    }

    /// The HTTP server of the holder stops once the write's caller has gone.
    async fn terminate_holder_during_its_write(&mut self) {
        let write = self.database.block_next_write().await;
        let mut old = self.replace(&write.instance).await;
        old.process.terminate();
        old.process.expect_reply("drained").await;
        // If the lock passed on now, the next holder would read the stock from before the write.
        tokio::time::sleep(ms(200)).await;
        drop(write);
        assert!(old.process.wait_for_exit().await.success());

        // The lease lasts 30 s, so only a release can pass the lock on in time.
        let product = client(&self.redis).await.lock("product").unwrap();
        drop(product.max_wait(SOON).acquire().await.unwrap());
    }

    async fn assert_no_sale_is_missing(&self) {
        let totals = self.database.totals().await;
        assert_eq!(totals.missing, 0, "{totals:?}");
    }

    /// Stops the customers and the instances, and checks the final stock.
    async fn close_and_check(mut self) {
        let answers = self.customers.stop().await;
        for Instance { process, .. } in &mut self.instances {
            process.terminate();
            assert!(process.wait_for_exit().await.success());
        }
        let totals = self.database.totals().await;
        let confirmed = answers.iter().filter(|answer| **answer == Answer::Sold).count();
        println!("{} orders, {confirmed} confirmed, {totals:?}", answers.len());
        assert_eq!(totals.missing, 0, "{totals:?}");
        assert!((1..=totals.sales).contains(&i64::try_from(confirmed).unwrap()));
    }
}

#[tokio::test]
async fn no_sale_is_lost_through_disconnects_timeouts_and_sigterm() {
    let Some(mut shop) = Shop::open("run_spawned").await else { return };
    shop.wait_for_interruptions().await;
    shop.assert_no_sale_is_missing().await;

    shop.terminate_holder_during_its_write().await;
    shop.wait_for_interruptions().await;
    shop.close_and_check().await;
}

#[tokio::test]
async fn no_sale_is_lost_through_sigterm_if_each_order_takes_two_locks() {
    let Some(mut shop) = Shop::open("two_locks").await else { return };
    eventually("the shop sells", TIMEOUT, async || shop.database.totals().await.sales >= 100).await;
    shop.terminate_holder_during_its_write().await;
    shop.close_and_check().await;
}

#[tokio::test]
async fn no_sale_is_lost_with_run_and_a_fence_while_a_process_is_frozen() {
    let Some(mut shop) = Shop::open_without_customers("run_fenced").await else { return };
    let frozen = &shop.instances[0];

    // This order has no time limit. A dropped handler would send its rollback before the process is frozen.
    let row_lock = shop.database.lock_row().await;
    let connection = TcpStream::connect(frozen.address).await.unwrap();
    let order = tokio::spawn(http::request(connection, "POST /orders", &[]));
    let write = shop.database.wait_for_write(row_lock).await;
    assert_eq!(write.instance, frozen.name);
    frozen.process.suspend().await;
    drop(write);
    eventually("the frozen process has an open transaction", TIMEOUT, async || {
        shop.database.is_idle_in_transaction(frozen.name).await
    })
    .await;

    // That transaction has locked the product's row, and its process cannot end it.
    shop.customers = Customers::start(&shop.instances[1..]);
    eventually("the other process sells", TIMEOUT, async || shop.database.totals().await.sales >= 10).await;

    frozen.process.resume();
    assert_eq!(order.await.unwrap().unwrap().status, 503);
    shop.assert_no_sale_is_missing().await;

    // The resumed process works without a restart, first alone and then with the other one.
    shop.customers.redirect(&shop.instances[1], frozen).await;
    shop.wait_for_interruptions().await;
    shop.customers.add(&shop.instances[1]).await;
    shop.wait_for_interruptions().await;
    shop.close_and_check().await;
}

/// Shows that nothing but `run_spawned` or the fence protects the stock in the tests above.
#[tokio::test]
async fn sales_are_lost_if_the_handler_uses_run_without_a_fence() {
    let Some(shop) = Shop::open("run").await else { return };
    let database = &shop.database;
    // On a busy machine a write of 5 ms often ends before the next holder reads, so this one is prolonged.
    let write = database.block_next_write().await;
    eventually("the next holder writes too", TIMEOUT, async || database.blocked_writers().await.len() > 1)
        .await;
    drop(write);
    eventually("a sale is missing from the stock", TIMEOUT, async || database.totals().await.missing > 0)
        .await;
}
