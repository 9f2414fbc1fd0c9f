//! Sends `SIGTERM` to the recipe for actix-web during an order whose caller has gone.

use std::error::Error;
use std::net::TcpListener;
use std::process::{self, Command};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use leasehold::memory::Store;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio::time::sleep;

// `run` extracts this file from docs/reference/actix-web.md.
mod recipe {
    use super::mark_shipped;

    include!(concat!(env!("EXAMPLES"), "/actix-web.rs"));
}

static STARTED: Notify = Notify::const_new();
static IS_SHIPPED: AtomicBool = AtomicBool::new(false);

/// Takes longer than actix-web needs to stop an idle worker.
async fn mark_shipped(_id: u64) {
    STARTED.notify_one();
    sleep(Duration::from_secs(3)).await;
    IS_SHIPPED.store(true, Relaxed);
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let store = Store::new();
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    let order_and_terminate = async {
        let mut connection = TcpStream::connect(address).await?;
        connection.write_all(b"POST /orders/7/ship HTTP/1.1\r\nHost: shop\r\n\r\n").await?;
        STARTED.notified().await;
        // actix-web drops the handler when its connection is reset.
        connection.set_zero_linger()?;
        drop(connection);
        Command::new("sh").args(["-c", &format!("kill -TERM {}", process::id())]).status()
    };
    tokio::try_join!(recipe::serve(store.client(), listener), order_and_terminate)?;
    assert!(IS_SHIPPED.load(Relaxed), "the work was dropped");
    assert!(store.holds("lock:orders:7").is_empty(), "the lock was not released");
    println!("passed: actix-web");
    Ok(())
}
