//! The server is reachable but refuses commands.

use std::net::TcpListener;
use std::time::Duration;

use leasehold::ErrorKind;
use leasehold_testkit::Server;
use tokio::time::sleep;

use super::harness::{FaultTest, Harness};

/// Longer than most leases in the workload.
const REFUSAL: Duration = Duration::from_millis(1_200);

/// Runs the `begin` commands, waits until acquisitions fail with `kind` and `message`, and later runs `end`.
async fn refuse_temporarily(
    harness: &mut Harness,
    begin: &[&[&str]],
    kind: ErrorKind,
    message: &str,
    end: &[&[&str]],
) {
    for args in begin {
        harness.command(args).await;
    }
    harness.expect_error(kind, message).await;
    sleep(REFUSAL).await;
    for args in end {
        harness.command(args).await;
    }
}

/// Temporarily makes the server a replica of a primary that never responds.
async fn demote_temporarily(harness: &mut Harness, message: &str) {
    let primary = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = primary.local_addr().unwrap().port().to_string();
    let (begin, end) = (["REPLICAOF", "127.0.0.1", &port], ["REPLICAOF", "NO", "ONE"]);
    refuse_temporarily(harness, &[&begin], ErrorKind::Unavailable, message, &[&end]).await;
}

#[tokio::test]
async fn fault_f7_fault_f30_server_is_read_only() {
    let test = FaultTest::on(Server::builder());
    test.run(async |harness| {
        demote_temporarily(harness, "READONLY").await;
    })
    .await;
}

#[tokio::test]
async fn fault_f8_replica_has_lost_its_primary() {
    let test = FaultTest::on(Server::builder().arg("replica-serve-stale-data", "no"));
    test.run(async |harness| {
        demote_temporarily(harness, "MASTERDOWN").await;
    })
    .await;
}

#[tokio::test]
async fn fault_f9_too_few_replicas() {
    let test = FaultTest::on(Server::builder());
    test.run(async |harness| {
        let set = |count| ["CONFIG", "SET", "min-replicas-to-write", count];
        refuse_temporarily(harness, &[&set("1")], ErrorKind::Unavailable, "NOREPLICAS", &[&set("0")]).await;
    })
    .await;
}

#[tokio::test]
async fn fault_f10_snapshot_cannot_be_written() {
    // Enables snapshots with a schedule that never triggers during the test.
    let test = FaultTest::on(Server::builder().arg("save", "3600 1000000"));
    test.run(async |harness| {
        if harness.server.skip_in_container() {
            return;
        }
        let dir = harness.inspector.admin.call(&["CONFIG", "GET", "dir"]).await.texts().remove(1);
        // The snapshot cannot replace a directory.
        let dump_path = format!("{dir}/dump.rdb");
        std::fs::create_dir(&dump_path).unwrap();
        harness.command(&["BGSAVE"]).await;
        harness.expect_error(ErrorKind::Unavailable, "MISCONF").await;
        sleep(REFUSAL).await;
        std::fs::remove_dir(&dump_path).unwrap();
        harness.command(&["SAVE"]).await;
    })
    .await;
}

/// Existing holds and queue positions are not affected.
#[tokio::test]
async fn fault_f11_server_is_out_of_memory() {
    let test = FaultTest::on(Server::builder()).allow_error(ErrorKind::ServerFull);
    test.run(async |harness| {
        let set = |count| ["CONFIG", "SET", "maxmemory", count];
        refuse_temporarily(harness, &[&set("1")], ErrorKind::ServerFull, "OOM", &[&set("0")]).await;
    })
    .await;
}

/// Replaces every fence counter, first with a list and then with the largest integer. Existing holds stay
/// valid and can be released.
#[tokio::test]
async fn fault_f32_fence_counters_are_corrupt() {
    let test = FaultTest::on(Server::builder()).allow_error(ErrorKind::WrongKind);
    test.run(async |harness| {
        for corruption in ["LPUSH", "SET"] {
            let mut locks = harness.locks();
            locks.push(harness.inspector.key("probe"));
            let counters: Vec<String> = locks.iter().map(|lock| format!("{{{lock}}}:fence")).collect();
            // Deletes and writes atomically, since the next acquisition would recreate the counter.
            let script = "redis.call('DEL', KEYS[1]) redis.call(ARGV[1], KEYS[1], '9223372036854775807')";
            for counter in &counters {
                harness.command(&["EVAL", script, "1", counter, corruption]).await;
            }
            harness.expect_error(ErrorKind::WrongKind, "fence").await;
            sleep(REFUSAL).await;
            for counter in &counters {
                harness.command(&["DEL", counter]).await;
            }
        }
    })
    .await;
}

#[tokio::test]
async fn fault_f34_permission_is_revoked() {
    let test = FaultTest::on(Server::builder()).allow_error(ErrorKind::Denied);
    test.run(async |harness| {
        let user = harness.server.user().to_owned();
        let (begin, end) = (["ACL", "SETUSER", &user, "-evalsha"], ["ACL", "SETUSER", &user, "+evalsha"]);
        refuse_temporarily(harness, &[&begin], ErrorKind::Denied, "evalsha", &[&end]).await;
    })
    .await;
}
