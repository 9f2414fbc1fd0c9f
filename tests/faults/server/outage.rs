//! The server restarts, is down, or stops responding.

use std::time::Duration;

use leasehold::ErrorKind;
use leasehold_testkit::{Builder, Server, eventually};
use tokio::time::sleep;

use super::harness::FaultTest;
use crate::TIMEOUT;

/// Longer than most leases in the workload.
const OUTAGE: Duration = Duration::from_millis(1_500);

fn with_aof() -> Builder {
    Server::builder().arg("appendonly", "yes").arg("appendfsync", "always")
}

#[tokio::test]
async fn fault_f1_restart_without_data() {
    FaultTest::on(Server::builder())
        .allow_two_holders()
        .run(async |harness| harness.server.restart().await)
        .await;
}

/// The restart keeps the keys but empties the script cache.
#[tokio::test]
async fn fault_f2_restart_with_data() {
    FaultTest::on(with_aof()).run(async |harness| harness.server.restart().await).await;
}

#[tokio::test]
async fn fault_f4_server_is_loading() {
    // Loading takes 1 ms per key until the delay is reset, and the server replies to clients meanwhile.
    let slow = with_aof().arg("key-load-delay", "1000").arg("loading-process-events-interval-bytes", "1024");
    let test = FaultTest::on(slow);
    test.run(async |harness| {
        harness.command(&["EVAL", "for n = 1, 60000 do redis.call('SET', 'x' .. n, n) end", "0"]).await;
        // The server replies often while it loads a snapshot, but only every 1,024 commands while it replays
        // the AOF.
        harness.command(&["BGREWRITEAOF"]).await;
        let admin = &mut harness.inspector.admin;
        eventually("the AOF has been rewritten as a snapshot", TIMEOUT, async || {
            let info = admin.call(&["INFO", "persistence"]).await.text();
            info.contains("aof_rewrite_in_progress:0") && info.contains("aof_rewrite_scheduled:0")
        })
        .await;
        let finish_loading = async {
            harness.expect_error(ErrorKind::Unavailable, "LOADING").await;
            harness.server.admin().await.call(&["CONFIG", "SET", "key-load-delay", "0"]).await;
        };
        tokio::join!(harness.server.restart(), finish_loading);
        harness.reconnect_inspector().await;
        harness.command(&["EVAL", "for n = 1, 60000 do redis.call('DEL', 'x' .. n) end", "0"]).await;
    })
    .await;
}

#[tokio::test]
async fn fault_f13_server_is_busy_with_a_script() {
    let test = FaultTest::on(Server::builder().arg("busy-reply-threshold", "100"));
    test.run(async |harness| {
        let mut other = harness.server.admin().await;
        let endless = tokio::spawn(async move { other.try_call(&["EVAL", "while true do end", "0"]).await });
        harness.expect_error(ErrorKind::Unavailable, "BUSY").await;
        sleep(OUTAGE).await;
        harness.command(&["SCRIPT", "KILL"]).await;
        endless.await.unwrap().unwrap();
    })
    .await;
}

#[tokio::test]
async fn fault_f16_all_clients_are_paused() {
    let test = FaultTest::on(Server::builder());
    test.run(async |harness| {
        harness.command(&["CLIENT", "PAUSE", &OUTAGE.as_millis().to_string(), "ALL"]).await;
        sleep(OUTAGE).await;
    })
    .await;
}

#[tokio::test]
async fn fault_f18_writes_are_paused() {
    let test = FaultTest::on(Server::builder());
    test.run(async |harness| {
        harness.command(&["CLIENT", "PAUSE", &OUTAGE.as_millis().to_string(), "WRITE"]).await;
        sleep(OUTAGE).await;
    })
    .await;
}
