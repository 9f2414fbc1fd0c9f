//! The server is there, and refuses.

use std::time::Duration;

use leasehold::ErrorKind;
use leasehold_testkit::Server;
use tokio::time::sleep;

use super::stage::{Row, Stage};

/// Longer than the leases of most.
const REFUSAL: Duration = Duration::from_millis(1_200);

/// It refuses new holds in these words, for a while; then it is as before.
async fn refuses(stage: &mut Stage, begin: &[&[&str]], kind: ErrorKind, words: &str, end: &[&[&str]]) {
    for command in begin {
        stage.ask(command).await;
    }
    stage.hears(kind, words).await;
    sleep(REFUSAL).await;
    for command in end {
        stage.ask(command).await;
    }
}

#[tokio::test]
async fn fault_f7_fault_f30_it_takes_no_writes_any_more() {
    let row = Row::on(Server::builder());
    row.strike(async |stage| {
        let (begin, end) = (["REPLICAOF", "127.0.0.1", "1"], ["REPLICAOF", "NO", "ONE"]);
        refuses(stage, &[&begin], ErrorKind::Unavailable, "READONLY", &[&end]).await;
    })
    .await;
}

#[tokio::test]
async fn fault_f8_it_has_lost_its_primary() {
    let row = Row::on(Server::builder().arg("replica-serve-stale-data", "no"));
    row.strike(async |stage| {
        let (begin, end) = (["REPLICAOF", "127.0.0.1", "1"], ["REPLICAOF", "NO", "ONE"]);
        refuses(stage, &[&begin], ErrorKind::Unavailable, "MASTERDOWN", &[&end]).await;
    })
    .await;
}

#[tokio::test]
async fn fault_f9_it_has_too_few_replicas() {
    let row = Row::on(Server::builder());
    row.strike(async |stage| {
        let set = |count| ["CONFIG", "SET", "min-replicas-to-write", count];
        refuses(stage, &[&set("1")], ErrorKind::Unavailable, "NOREPLICAS", &[&set("0")]).await;
    })
    .await;
}

#[tokio::test]
async fn fault_f10_it_cannot_write_its_snapshot() {
    // Never due by itself, and yet wanted.
    let row = Row::on(Server::builder().arg("save", "3600 1000000"));
    row.strike(async |stage| {
        if stage.server.shut_in() {
            return;
        }
        let folder = stage.inspector.admin.call(&["CONFIG", "GET", "dir"]).await.texts().remove(1);
        // No file can take the place of a folder.
        let in_the_way = format!("{folder}/dump.rdb");
        std::fs::create_dir(&in_the_way).unwrap();
        stage.ask(&["BGSAVE"]).await;
        stage.hears(ErrorKind::Unavailable, "MISCONF").await;
        sleep(REFUSAL).await;
        std::fs::remove_dir(&in_the_way).unwrap();
        stage.ask(&["SAVE"]).await;
    })
    .await;
}

/// Nobody loses a hold by it, or a place in the queue.
#[tokio::test]
async fn fault_f11_it_is_full() {
    let row = Row::on(Server::builder()).excuses(ErrorKind::ServerFull);
    row.strike(async |stage| {
        let set = |count| ["CONFIG", "SET", "maxmemory", count];
        refuses(stage, &[&set("1")], ErrorKind::ServerFull, "OOM", &[&set("0")]).await;
    })
    .await;
}

/// The counter of every lock is a list, and then as high as a number can be. Holds stand, and are released.
#[tokio::test]
async fn fault_f32_the_fence_counters_are_broken() {
    let row = Row::on(Server::builder()).excuses(ErrorKind::WrongKind);
    row.strike(async |stage| {
        for broken in ["LPUSH", "SET"] {
            let mut locks = stage.locks();
            locks.push(stage.inspector.key("probe"));
            let counters: Vec<String> = locks.iter().map(|lock| format!("{{{lock}}}:fence")).collect();
            // At once: it is made again by the next who takes the lock.
            let text = "redis.call('DEL', KEYS[1]) redis.call(ARGV[1], KEYS[1], '9223372036854775807')";
            for counter in &counters {
                stage.ask(&["EVAL", text, "1", counter, broken]).await;
            }
            stage.hears(ErrorKind::WrongKind, "fence").await;
            sleep(REFUSAL).await;
            for counter in &counters {
                stage.ask(&["DEL", counter]).await;
            }
        }
    })
    .await;
}

#[tokio::test]
async fn fault_f34_a_permission_is_taken_away() {
    let row = Row::on(Server::builder()).excuses(ErrorKind::Denied);
    row.strike(async |stage| {
        let user = stage.server.user().to_owned();
        let (begin, end) = (["ACL", "SETUSER", &user, "-evalsha"], ["ACL", "SETUSER", &user, "+evalsha"]);
        refuses(stage, &[&begin], ErrorKind::Denied, "evalsha", &[&end]).await;
    })
    .await;
}
