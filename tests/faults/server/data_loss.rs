//! Keys are lost or modified. Most of these faults break the assumptions of mutual exclusion, but fencing must still
//! protect the store.

use std::time::Duration;

use leasehold::ErrorKind;
use leasehold_testkit::Server;
use tokio::time::sleep;

use super::harness::FaultTest;

const PAUSE: Duration = Duration::from_millis(300);

/// Any `maxmemory-policy` other than `noeviction` can evict lock keys at any time.
#[tokio::test]
async fn fault_f12_keys_are_evicted() {
    let test = FaultTest::on(Server::builder()).allow_two_holders().allow_error(ErrorKind::ServerFull);
    test.run(async |harness| {
        harness.command(&["CONFIG", "SET", "maxmemory-policy", "allkeys-random"]).await;
        for _ in 0..5 {
            harness.command(&["CONFIG", "SET", "maxmemory", "1"]).await;
            sleep(PAUSE / 10).await;
            harness.command(&["CONFIG", "SET", "maxmemory", "0"]).await;
            sleep(PAUSE).await;
        }
    })
    .await;
}

/// Expired keys are removed only on access. The library must not depend on expiry events.
#[tokio::test]
async fn fault_f22_active_expiry_is_disabled() {
    let test = FaultTest::on(Server::builder().arg("enable-debug-command", "yes"));
    test.run(async |harness| {
        harness.command(&["DEBUG", "SET-ACTIVE-EXPIRE", "0"]).await;
        // Lets all leases expire.
        harness.relay.pause(leasehold_testkit::Direction::Both);
        sleep(Duration::from_millis(2_200)).await;
        harness.relay.resume();
        harness.wait_for_progress().await;
        harness.command(&["DEBUG", "SET-ACTIVE-EXPIRE", "1"]).await;
    })
    .await;
}

/// Simulates operators and programs that are unaware of the locks.
#[tokio::test]
async fn fault_f31_other_programs_modify_lock_keys() {
    let test = FaultTest::on(Server::builder()).allow_two_holders().allow_error(ErrorKind::Foreign);
    test.run(async |harness| {
        let locks = harness.locks();
        for change in
            [&["PERSIST"][..], &["PEXPIRE", "0"], &["SET", "data"], &["DEL"], &["RENAME", "elsewhere"]]
        {
            for lock in &locks {
                // Renaming a missing key fails, which is harmless here.
                let args = [&change[..1], &[lock.as_str()], &change[1..]].concat();
                harness.inspector.admin.call(&args).await;
            }
            sleep(PAUSE).await;
            if change[0] == "SET" {
                for lock in &locks {
                    harness.command(&["DEL", lock]).await;
                }
            }
        }
        harness.command(&["DEL", "elsewhere"]).await;
        harness.command(&["FLUSHALL"]).await;
    })
    .await;
}
