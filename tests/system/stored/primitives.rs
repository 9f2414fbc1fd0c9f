//! Literal keys and strings of each primitive. Many of these keys never expire. Never edit one to make a test pass.

use std::time::{Duration, UNIX_EPOCH};

use leasehold::{Client, HandOff, Holder, Outcome, QuorumClient};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::{COMMAND_TIMEOUT, Limited, acquire_free, client, client_builder};

use super::{get, write};
use crate::support::{TIMEOUT, finish};

const OWNER: &str = "0ed49001-0b81-8a99-abac-8399aad92eb4:7";

/// A token that is ahead of the server's clock until the year 2100.
const RAISED: u64 = 4_102_444_800_000_000;

/// Writes the record of an exclusive lock without the holder's own field, and then the fields in `more`.
async fn write_lock(server: &Server, key: &str, more: &[&str]) {
    let owner = format!("o{OWNER}");
    let metadata = "t1600000000000001 s1600000000000000 l600000";
    write(server, &["HSET", key, "owner", &owner, "f", metadata, "who", "p7@web-1/import"]).await;
    write(server, &[&["HSET", key, "mode", "leasehold"], more].concat()).await;
    write(server, &["PEXPIRE", key, "600000"]).await;
}

/// Writes a shared record with one hold, which lasts until the year 2100.
async fn write_shared(server: &Server, key: &str, kind: &str, share: u64) {
    let used = format!("u{share}");
    let hold =
        format!("h{share} e4102444800000000 t1600000000000001 s1600000000000000 l600000 p7@web-1/import");
    write(server, &["HSET", key, "kind", kind, "mode", "leasehold", "used", &used]).await;
    write(server, &["HSET", key, "first", "e4102444800000000", OWNER, &hold]).await;
}

#[tokio::test]
async fn a_stored_hold_excludes_others_and_describes_its_holder() {
    let server = Server::dedicated().await;
    write_lock(&server, "t:a", &[OWNER, "1"]).await;
    let busy = client(&server).await.lock("a").unwrap().no_wait().acquire().await.unwrap_busy();
    let holder = busy.holder().and_then(Holder::client).unwrap();
    assert_eq!((holder.owner(), holder.token()), (OWNER, 1_600_000_000_000_001));
    assert_eq!(holder.since(), Some(UNIX_EPOCH + Duration::from_secs(1_600_000_000)));
    assert_eq!(holder.lease(), Some(Duration::from_secs(600)));
    assert_eq!((holder.process(), holder.host(), holder.label()), (Some(7), Some("web-1"), Some("import")));
}

#[tokio::test]
async fn a_stored_resting_lock_stays_taken() {
    let server = Server::dedicated().await;
    write_lock(&server, "t:a", &["resting", "r1600000001000000"]).await;
    let busy = client(&server).await.lock("a").unwrap().no_wait().acquire().await.unwrap_busy();
    assert!(matches!(busy.holder(), Some(Holder::Resting(_))), "{busy:?}");
}

#[tokio::test]
async fn a_stored_leader_has_its_value() {
    let server = Server::dedicated().await;
    write_lock(&server, "t:a", &[OWNER, "1", "leader", &format!("o{OWNER} web-1 é")]).await;
    let leader = client(&server).await.election("a").unwrap().leader().await.unwrap().unwrap();
    assert_eq!((leader.value(), leader.holder().owner()), ("web-1 é", OWNER));
}

#[tokio::test]
async fn a_stored_hand_off_is_adopted() {
    const TEXT: &str = "t:a%20b%2B%C3%A9@1600000000000001:0ed490010b818a99abac8399aad92ebb\
                        +0ed49001-0b81-8a99-abac-8399aad92eb4:7+599950";
    let server = Server::dedicated().await;
    write_lock(&server, "t:a b+é", &[OWNER, "1"]).await;
    let hand_off: HandOff = TEXT.parse().unwrap();
    assert_eq!((hand_off.lock(), hand_off.remaining()), ("t:a b+é", Duration::from_millis(599_950)));
    assert_eq!(hand_off.to_string(), TEXT);

    let guard = client(&server).await.adopt(&hand_off).await.unwrap();
    assert!(guard.token().sequence() > 1_600_000_000_000_001);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn a_stored_reader_admits_only_readers_and_a_stored_writer_admits_none() {
    let server = Server::dedicated().await;
    write_shared(&server, "t:read", "leasehold:r", 1).await;
    write_shared(&server, "t:written", "leasehold:r", 4_294_967_296).await;
    let client = client(&server).await;
    let read = client.rw_lock("read").unwrap();
    assert!(read.no_wait().write().await.is_busy());
    drop(read.no_wait().read().await.unwrap());
    let written = client.rw_lock("written").unwrap();
    assert!(written.no_wait().read().await.is_busy());
    assert!(written.inspect().await.unwrap().is_written());
}

#[tokio::test]
async fn a_semaphore_uses_its_stored_size_and_counts_its_stored_permits() {
    let server = Server::dedicated().await;
    write(&server, &["SET", "{t:pool}:permits", "5"]).await;
    write_shared(&server, "t:pool", "leasehold:s", 2).await;
    let semaphore = client(&server).await.semaphore("pool", 1).unwrap();
    assert_eq!(semaphore.available().await.unwrap(), 3);
    let _guard = semaphore.no_wait().acquire().await.unwrap();

    semaphore.resize(7).await.unwrap();
    assert_eq!(get(&server, "{t:pool}:permits").await, "7");
}

#[tokio::test]
async fn a_stored_latch_stays_closed_until_its_count_is_zero() {
    let server = Server::dedicated().await;
    write(&server, &["HSET", "t:ready", "kind", "leasehold:l", "mode", "leasehold"]).await;
    write(&server, &["HSET", "t:ready", "used", "u2", "born", "b1600000000000000"]).await;
    let latch = client(&server).await.latch("ready").unwrap();
    assert!(latch.try_close(5).await.unwrap().is_err());
    assert_eq!(latch.count_down().await.unwrap(), 1);
    assert_eq!(latch.count().await.unwrap(), 1);
    assert_eq!(latch.count_down().await.unwrap(), 0);
    finish("the wait", latch.wait()).await.unwrap();
}

#[tokio::test]
async fn a_stored_opening_of_a_latch_lets_its_waiter_pass() {
    let server = Server::dedicated().await;
    let latch = client(&server).await.latch("ready").unwrap();
    latch.try_close(1).await.unwrap().unwrap();
    let open = async {
        let mut admin = server.admin().await;
        let is_queued = async || admin.call(&["ZCARD", "{t:ready}:queue"]).await.int() == 1;
        eventually("the waiter is queued", TIMEOUT, is_queued).await;
        write(&server, &["HSET", "{t:ready}:waiters", "opened", "4102444800000000"]).await;
        write(&server, &["DEL", "t:ready"]).await;
        // No message is sent, so the waiter must recheck.
        write(&server, &["CLIENT", "KILL", "TYPE", "pubsub"]).await;
    };
    tokio::join!(finish("the wait", latch.wait()), open).0.unwrap();
}

/// Stores `count` in the counters of a lock and a semaphore, and checks that the next token of each follows it.
async fn assert_counters_continue(server: &Server, client: &Client, count: u64) {
    for key in ["{t:lock}:fence", "{t:pool}:fence"] {
        write(server, &["SET", key, &count.to_string()]).await;
    }
    let guard = acquire_free(&client.lock("lock").unwrap()).await;
    let permit = client.semaphore("pool", 2).unwrap().acquire().await.unwrap();
    assert_eq!([guard.token().sequence(), permit.token().sequence()], [count + 1; 2]);
    for key in ["{t:lock}:fence", "{t:pool}:fence"] {
        assert_eq!(get(server, key).await, (count + 1).to_string());
    }
}

#[tokio::test]
async fn a_stored_plain_counter_continues() {
    let server = Server::dedicated().await;
    let client = client_builder(&server).plain_tokens().connect().await.unwrap();
    assert_counters_continue(&server, &client, 41).await;
}

#[tokio::test]
async fn a_stored_counter_that_is_ahead_of_the_clock_continues() {
    let server = Server::dedicated().await;
    assert_counters_continue(&server, &client(&server).await, RAISED).await;
}

/// Without the key, these servers would have no vote for an hour.
#[tokio::test]
async fn a_quorum_trusts_and_keeps_the_stored_age_of_its_servers() {
    let servers = [Server::dedicated().await, Server::dedicated().await, Server::dedicated().await];
    let mut stored = Vec::new();
    for server in &servers {
        let info = server.admin().await.call(&["INFO", "server"]).await.text();
        let run_id = info.lines().find_map(|line| line.strip_prefix("run_id:")).unwrap();
        let born = format!("{run_id} 1600000000000000");
        write(server, &["SET", "t:leasehold:born", &born]).await;
        stored.push(born);
    }
    let builder = QuorumClient::builder(servers.iter().map(Server::url)).prefix("t:");
    let builder = builder.settle(Duration::from_secs(3_600)).command_timeout(COMMAND_TIMEOUT);
    let quorum = builder.connect().await.unwrap();
    let guard = acquire_free(&quorum.lock("a").unwrap()).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    quorum.close_within(COMMAND_TIMEOUT).await;
    for (server, born) in servers.iter().zip(stored) {
        assert_eq!(get(server, "t:leasehold:born").await, born);
    }
}
