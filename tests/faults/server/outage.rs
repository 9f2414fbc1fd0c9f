//! The server is away, stands still, or comes back.

use std::time::Duration;

use leasehold::ErrorKind;
use leasehold_testkit::{Builder, Server, eventually};
use tokio::time::sleep;

use super::stage::Row;
use crate::LONG;

/// Longer than the leases of most.
const OUTAGE: Duration = Duration::from_millis(1_500);

fn with_a_file() -> Builder {
    Server::builder().arg("appendonly", "yes").arg("appendfsync", "always")
}

#[tokio::test]
async fn fault_f1_it_comes_back_empty() {
    Row::on(Server::builder()).forgets().strike(async |stage| stage.server.restart().await).await;
}

/// The data is there, the scripts are not.
#[tokio::test]
async fn fault_f2_it_comes_back_with_its_data() {
    Row::on(with_a_file()).strike(async |stage| stage.server.restart().await).await;
}

#[tokio::test]
async fn fault_f2_it_comes_back_without_its_last_writes() {
    let row = Row::on(with_a_file()).forgets();
    row.strike(async |stage| {
        if stage.server.shut_in() {
            return;
        }
        let synced = stage.server.synced().await;
        sleep(Duration::from_millis(300)).await;
        stage.server.lose_power(&synced).await;
    })
    .await;
}

#[tokio::test]
async fn fault_f3_it_is_away_for_longer_than_the_leases() {
    let row = Row::on(with_a_file());
    row.strike(async |stage| {
        stage.server.kill().await;
        sleep(OUTAGE).await;
        stage.server.restart().await;
    })
    .await;
}

#[tokio::test]
async fn fault_f4_it_is_loading() {
    // So many microseconds for each key, until it is told otherwise; and it answers in between.
    let slow =
        with_a_file().arg("key-load-delay", "1000").arg("loading-process-events-interval-bytes", "1024");
    let row = Row::on(slow);
    row.strike(async |stage| {
        stage.ask(&["EVAL", "for n = 1, 60000 do redis.call('SET', 'x' .. n, n) end", "0"]).await;
        // Only a snapshot is loaded with pauses in which it answers; a log has one in 1,024 commands.
        stage.ask(&["BGREWRITEAOF"]).await;
        let admin = &mut stage.inspector.admin;
        eventually("the log begins with a snapshot", LONG, async || {
            let facts = admin.call(&["INFO", "persistence"]).await.text();
            facts.contains("aof_rewrite_in_progress:0") && facts.contains("aof_rewrite_scheduled:0")
        })
        .await;
        let heard = async {
            stage.hears(ErrorKind::Unavailable, "LOADING").await;
            stage.server.admin().await.call(&["CONFIG", "SET", "key-load-delay", "0"]).await;
        };
        tokio::join!(stage.server.restart(), heard);
        stage.look_again().await;
        stage.ask(&["EVAL", "for n = 1, 60000 do redis.call('DEL', 'x' .. n) end", "0"]).await;
    })
    .await;
}

#[tokio::test]
async fn fault_f13_it_is_busy_with_a_script() {
    let row = Row::on(Server::builder().arg("busy-reply-threshold", "100"));
    row.strike(async |stage| {
        let mut other = stage.server.admin().await;
        let endless = tokio::spawn(async move { other.try_call(&["EVAL", "while true do end", "0"]).await });
        stage.hears(ErrorKind::Unavailable, "BUSY").await;
        sleep(OUTAGE).await;
        stage.ask(&["SCRIPT", "KILL"]).await;
        endless.await.unwrap().unwrap();
    })
    .await;
}

#[tokio::test]
async fn fault_f16_it_answers_nobody_for_a_while() {
    let row = Row::on(Server::builder());
    row.strike(async |stage| {
        stage.ask(&["CLIENT", "PAUSE", &OUTAGE.as_millis().to_string(), "ALL"]).await;
        sleep(OUTAGE).await;
    })
    .await;
}

#[tokio::test]
async fn fault_f17_it_is_stopped_for_longer_than_the_leases() {
    let row = Row::on(Server::builder());
    row.strike(async |stage| {
        stage.server.pause().await;
        sleep(OUTAGE).await;
        stage.server.resume().await;
    })
    .await;
}

#[tokio::test]
async fn fault_f18_its_writes_are_paused() {
    let row = Row::on(Server::builder());
    row.strike(async |stage| {
        stage.ask(&["CLIENT", "PAUSE", &OUTAGE.as_millis().to_string(), "WRITE"]).await;
        sleep(OUTAGE).await;
    })
    .await;
}
