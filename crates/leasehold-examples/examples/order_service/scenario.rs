//! The parent process: starts the instances, sends them commands and pauses one. Applications need none of this.

use std::env;
use std::error::Error;
use std::path::PathBuf;

use leasehold_examples::replica::{self, Replica};

use crate::shop::Stock;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// The environment variable that contains the PostgreSQL URL or the SQLite path.
pub(crate) const DATABASE_VAR: &str = "ORDER_SERVICE_DATABASE";

pub(crate) async fn run(url: &str, database: Option<String>) -> Result<()> {
    let file = TemporaryFile::new();
    let database = database.unwrap_or_else(|| file.0.display().to_string());
    let stock = Stock::open(&database).await?;
    stock.reset(1).await?;
    let mut instances = Replica::start_three(&[("LEASEHOLD_URL", url), (DATABASE_VAR, &database)]).await?;

    println!("\n1. Without a lock, all three instances read that one item is left, and all three sell it.");
    for instance in &mut instances {
        instance.send("no-lock").await?;
    }
    for instance in &mut instances {
        instance.wait_for("done").await?;
    }
    check_sales(&stock, 3).await?;

    println!("\n2. With a lock, the holder is paused until its lease expires, and then writes anyway.");
    sell_with_paused_holder(&mut instances, &stock, "lock").await?;
    check_sales(&stock, 2).await?;

    println!("\n3. With a lock and its fencing token, the database rejects the paused holder's write.");
    sell_with_paused_holder(&mut instances, &stock, "token").await?;
    check_sales(&stock, 1).await?;

    println!();
    for instance in instances {
        instance.stop().await?;
    }

    println!("4. In a rush, orders keep succeeding, and those that would wait too long are refused.");
    crate::rush::run(url, &stock).await
}

/// Pauses the first instance just before its write, lets the others run, and then resumes it.
async fn sell_with_paused_holder(instances: &mut [Replica; 3], stock: &Stock, mode: &str) -> Result<()> {
    stock.reset(1).await?;
    let [first, others @ ..] = instances;
    first.send(&format!("{mode} pause")).await?;
    first.wait_for("pause").await?;
    first.signal("STOP").await?;
    for other in others {
        other.send(mode).await?;
        other.wait_for("done").await?;
    }
    replica::print(first.name(), "resumes");
    first.signal("CONT").await?;
    first.wait_for("done").await
}

async fn check_sales(stock: &Stock, expected: i64) -> Result<()> {
    let (left, sold) = stock.count().await?;
    let verdict = if sold > 1 { "OVERSOLD" } else { "correct" };
    println!("          => 1 in stock, {sold} sold, {left} left: {verdict}");
    if sold == expected { Ok(()) } else { Err(format!("expected {expected} sales, but got {sold}").into()) }
}

/// A path for the SQLite database. The file is deleted on drop.
struct TemporaryFile(PathBuf);

impl TemporaryFile {
    fn new() -> Self {
        Self(env::temp_dir().join(format!("leasehold-orders-{}.sqlite", std::process::id())))
    }
}

impl Drop for TemporaryFile {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.0);
    }
}
