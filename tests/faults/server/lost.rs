//! Keys are lost or changed, or the server's time is another: the assumptions of exclusion. Tokens and the
//! store hold all the same.

use std::time::Duration;

use leasehold::ErrorKind;
use leasehold_testkit::Server;
use tokio::time::sleep;

use super::stage::{Row, Stage};

const A_WHILE: Duration = Duration::from_millis(300);

/// A replica takes over that has missed the last writes, and the address leads to it.
async fn fails_over(stage: &mut Stage, replica: Server) {
    replica.promote().await;
    // The old one goes on granting, and nobody will know.
    sleep(A_WHILE).await;
    stage.relay.lead_to(&replica);
    stage.relay.cut();
    stage.server = replica;
    stage.look_again().await;
}

#[tokio::test]
async fn fault_f5_a_replica_takes_over_without_the_last_writes() {
    let row = Row::on(Server::builder()).forgets();
    row.strike(async |stage| {
        if stage.server.shut_in() {
            return;
        }
        let replica = stage.server.replica().await;
        fails_over(stage, replica).await;
    })
    .await;
}

#[tokio::test]
async fn fault_f6_a_replica_takes_over_whose_clock_is_ahead() {
    let row = Row::on(Server::builder()).clocked().forgets();
    row.strike(async |stage| {
        let replica = stage.server.replica_by(stage.clock()).await;
        fails_over(stage, replica).await;
        stage.clock().ahead(&stage.server, Duration::from_secs(5)).await;
    })
    .await;
}

/// As `maxmemory-policy` with any value but `noeviction` may do at any time.
#[tokio::test]
async fn fault_f12_keys_are_evicted() {
    let row = Row::on(Server::builder()).forgets().excuses(ErrorKind::ServerFull);
    row.strike(async |stage| {
        stage.ask(&["CONFIG", "SET", "maxmemory-policy", "allkeys-random"]).await;
        for _ in 0..5 {
            stage.ask(&["CONFIG", "SET", "maxmemory", "1"]).await;
            sleep(A_WHILE / 10).await;
            stage.ask(&["CONFIG", "SET", "maxmemory", "0"]).await;
            sleep(A_WHILE).await;
        }
    })
    .await;
}

/// Keys go when somebody looks, and not before: nothing here waits for an event.
#[tokio::test]
async fn fault_f22_nothing_expires_by_itself() {
    let row = Row::on(Server::builder().arg("enable-debug-command", "yes"));
    row.strike(async |stage| {
        stage.ask(&["DEBUG", "SET-ACTIVE-EXPIRE", "0"]).await;
        // Everybody's leases run out.
        stage.relay.hold(leasehold_testkit::Direction::Both);
        sleep(Duration::from_millis(2_200)).await;
        stage.relay.let_go();
        stage.goes_on().await;
        stage.ask(&["DEBUG", "SET-ACTIVE-EXPIRE", "1"]).await;
    })
    .await;
}

#[tokio::test]
async fn fault_f29_its_clock_is_stepped_ahead() {
    let row = Row::on(Server::builder()).clocked().forgets();
    row.strike(async |stage| {
        for seconds in [1, 2, 60] {
            stage.clock().ahead(&stage.server, Duration::from_secs(seconds)).await;
            sleep(A_WHILE).await;
        }
    })
    .await;
}

/// Leases last longer for it, and tokens go on from the counter.
#[tokio::test]
async fn fault_f29_its_clock_is_stepped_back() {
    let row = Row::on(Server::builder()).clocked();
    row.strike(async |stage| {
        for seconds in [1, 5] {
            stage.clock().behind(&stage.server, Duration::from_secs(seconds)).await;
            sleep(A_WHILE).await;
        }
    })
    .await;
}

/// By people and programs that know nothing of locks.
#[tokio::test]
async fn fault_f31_others_write_to_the_locks_keys() {
    let row = Row::on(Server::builder()).forgets().excuses(ErrorKind::Foreign);
    row.strike(async |stage| {
        let locks = stage.locks();
        for change in
            [&["PERSIST"][..], &["PEXPIRE", "0"], &["SET", "data"], &["DEL"], &["RENAME", "elsewhere"]]
        {
            for lock in &locks {
                // Renaming what is not there is an error, and no harm.
                let words = [&change[..1], &[lock.as_str()], &change[1..]].concat();
                stage.inspector.admin.call(&words).await;
            }
            sleep(A_WHILE).await;
            if change[0] == "SET" {
                for lock in &locks {
                    stage.ask(&["DEL", lock]).await;
                }
            }
        }
        stage.ask(&["DEL", "elsewhere"]).await;
        stage.ask(&["FLUSHALL"]).await;
    })
    .await;
}
