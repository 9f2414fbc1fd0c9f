//! Of read-write locks.

use std::sync::Arc;
use std::time::{Duration, Instant};

use leasehold::{Evicted, Guard, HoldState, LostReason, Outcome, RwLock};
use leasehold_testkit::{Server, eventually, stats};
use leasehold_tests::client;
use leasehold_tests::kinds::Kind;
use tokio::task::JoinSet;

use crate::kinds::gone::gone;
use crate::kinds::{SOON, taken};

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

async fn read(lock: &RwLock) -> Guard {
    taken(lock.try_read().await.unwrap())
}

async fn until_waiting(lock: &RwLock, waiters: u64) {
    eventually("they stand in the queue", SOON, async || lock.inspect().await.unwrap().waiters() == waiters)
        .await;
}

/// Nobody releases: each lease ends by itself, and the last one lets the writer in.
#[tokio::test]
async fn conf_3_read_lock_expiration_and_auto_expire() {
    let server = Server::start().await;
    let client = client(&server).await;
    let began = Instant::now();
    let _gone = (gone(&server, Kind::Reader, ms(4_000)).await, gone(&server, Kind::Reader, ms(2_000)).await);
    let writer = client.rw_lock("a").unwrap().write_within(SOON).await.unwrap();
    assert!(began.elapsed() >= ms(4_000), "not before the longer one is over: {:?}", began.elapsed());
    drop(taken(writer));
}

/// The live reader neither keeps the dead one's hold, nor does the writer wait for what the live one had left.
#[tokio::test]
async fn conf_3_multi_instance_read_lock_zombie_cleanup() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let (lock, other) = (one.rw_lock("a").unwrap(), two.rw_lock("a").unwrap());
    for live_ends_first in [false, true] {
        let _gone = gone(&server, Kind::Reader, ms(3_000)).await;
        let live = read(&other.clone().fixed(Duration::from_secs(3_600)).unwrap()).await;
        let waits = tokio::spawn({
            let lock = lock.clone();
            async move { lock.write().await.unwrap() }
        });
        until_waiting(&other, 1).await;
        if !live_ends_first {
            eventually("the dead one is out", SOON, async || other.inspect().await.unwrap().used() == 1)
                .await;
        }
        let began = Instant::now();
        assert_eq!(live.release().await.unwrap(), Outcome::Released);
        let writer = tokio::time::timeout(SOON, waits).await.expect("it enters").unwrap();
        // A waiter looks by itself after 30 s at the latest.
        assert!(began.elapsed() < Duration::from_secs(20), "{:?}", began.elapsed());
        assert_eq!(writer.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn case_c9_conf_3_is_locked_on_both_sides() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.rw_lock("{test}:abc:key").unwrap();
    let modes = async || {
        let seen = lock.inspect().await.unwrap();
        (seen.is_free(), seen.is_written(), seen.used())
    };
    assert_eq!(modes().await, (true, false, 0));
    let one = read(&lock).await;
    assert_eq!(modes().await, (false, false, 1));
    let two = read(&lock).await;
    assert_eq!(modes().await, (false, false, 2));
    assert!(lock.inspect().await.unwrap().holds().iter().all(|hold| !hold.is_writer()));
    let _ = (one.release().await.unwrap(), two.release().await.unwrap());
    let writer = taken(lock.try_write().await.unwrap());
    let (free, written, _) = modes().await;
    assert!(!free && written && lock.inspect().await.unwrap().holds()[0].is_writer());
    writer.downgrade().await.unwrap();
    assert_eq!(modes().await, (false, false, 1));
    let _ = writer.release().await.unwrap();
    assert_eq!(modes().await, (true, false, 0));
}

/// The writer reads, by entering its own hold; it lets others read when it says so.
#[tokio::test]
async fn conf_3_wr_and_write_read_reentrancy() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let (lock, other) = (one.rw_lock("a").unwrap(), two.rw_lock("a").unwrap());
    let writer = taken(lock.try_write().await.unwrap());
    for _ in 0..2 {
        let reads = writer.scope(lock.read()).await.unwrap();
        assert!(other.try_read().await.unwrap().is_busy());
        assert_eq!(reads.release().await.unwrap(), Outcome::StillHeld, "it writes still");
        assert!(lock.inspect().await.unwrap().is_written());
    }
    let reads = writer.scope(lock.read()).await.unwrap();
    assert_eq!(writer.release().await.unwrap(), Outcome::StillHeld);
    reads.downgrade().await.unwrap();
    let theirs = read(&other).await;
    assert!(other.try_write().await.unwrap().is_busy());
    assert_eq!(reads.release().await.unwrap(), Outcome::Released);
    assert_eq!(theirs.release().await.unwrap(), Outcome::Released);
    assert!(!other.try_write().await.unwrap().is_busy());
}

/// A writer that reads from then on, and 50 readers beside it, for longer than their lease.
#[tokio::test]
async fn case_r15_conf_3_read_write_ttl_and_read_lock_expiration_renewal() {
    let lease = Duration::from_secs(10);
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.rw_lock("a").unwrap().renewed(lease).unwrap();
    let mut holds = vec![taken(lock.try_write().await.unwrap())];
    holds[0].downgrade().await.unwrap();
    for _ in 0..50 {
        holds.push(read(&lock).await);
    }
    eventually("they last for longer than it", lease * 5, async || {
        let seen = lock.inspect().await.unwrap();
        assert_eq!(seen.used(), 51);
        seen.holds().iter().all(|hold| hold.holder().held_for().unwrap() > lease + ms(500))
    })
    .await;
    for hold in holds {
        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn case_r12_conf_10_read_lock_entries_are_forgotten() {
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let lock = client.rw_lock("a").unwrap().renewed(ms(4_000)).unwrap();
    for _ in 0..1_000 {
        let first = read(&lock).await;
        let second = first.reenter();
        assert_eq!(first.release().await.unwrap(), Outcome::StillHeld);
        assert_eq!(second.release().await.unwrap(), Outcome::Released);
    }
    let before = stats(&mut admin).await.scripts();
    tokio::time::sleep(ms(2_500)).await;
    assert_eq!(stats(&mut admin).await.scripts(), before, "nothing is renewed any more");
}

#[tokio::test]
async fn case_c11_conf_3_a_reader_whose_lease_ended_is_told_so_beside_another() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let (lock, other) = (one.rw_lock("a").unwrap(), two.rw_lock("a").unwrap());
    let stays = read(&other).await;
    let ends = read(&lock.fixed(ms(3_000)).unwrap()).await;
    eventually("its lease ends", SOON, async || other.inspect().await.unwrap().used() == 1).await;
    assert!(!ends.is_held());
    assert_eq!(ends.state(), HoldState::Lost(LostReason::Expired));
    assert_eq!(ends.release().await.unwrap(), Outcome::Lost(LostReason::Expired));
    assert!(stays.confirm().await.is_ok());
    assert_eq!(other.inspect().await.unwrap().used(), 1, "the late release took nothing of it");
    assert!(other.try_write().await.unwrap().is_busy());
    assert_eq!(stays.release().await.unwrap(), Outcome::Released);
}

/// Many more than one script serves, and one message for all that it serves of a client; by force, too.
#[tokio::test]
async fn trap_f21_all_who_fit_enter_and_each_client_is_told_once_a_script() {
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let clients = [client(&server).await, client(&server).await, client(&server).await];
    let lock = clients[0].rw_lock("a").unwrap();
    for by_force in [false, true] {
        let writer = taken(lock.try_write().await.unwrap());
        let inside = Arc::new(tokio::sync::Barrier::new(151));
        let mut readers = JoinSet::new();
        for n in 0..150 {
            let (lock, inside) = (clients[n % 3].rw_lock("a").unwrap(), inside.clone());
            readers.spawn(async move {
                let guard = lock.read().await.unwrap();
                inside.wait().await;
                guard.release().await.unwrap()
            });
        }
        until_waiting(&lock, 150).await;
        let before = stats(&mut admin).await.of("publish");
        if by_force {
            let seen = lock.inspect().await.unwrap();
            assert_eq!(lock.force_release(&seen.holds()[0]).await.unwrap(), Evicted::Freed);
        } else {
            assert_eq!(writer.release().await.unwrap(), Outcome::Released);
        }
        tokio::time::timeout(Duration::from_secs(25), inside.wait()).await.expect("before anybody looks");
        let told = stats(&mut admin).await.of("publish") - before;
        assert!(told <= 3 * 3 + 1, "{told} messages for 3 clients by 3 scripts");
        assert_eq!(readers.join_all().await, [Outcome::Released; 150]);
    }
}

/// A writer's lease runs out, and those who wait read; one who leaves does not end the other's lease.
#[tokio::test]
async fn conf_3_read_lock_lease_timeout_diff_threads() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let (lock, other) = (one.rw_lock("a").unwrap(), two.rw_lock("a").unwrap());
    let _gone = gone(&server, Kind::Writer, ms(3_000)).await;
    let mut readers = JoinSet::new();
    for lock in [&lock, &other] {
        let lock = lock.clone().fixed(Duration::from_secs(60)).unwrap();
        readers.spawn(async move { lock.read_within(SOON).await.unwrap() });
    }
    let mut readers = readers.join_all().await.into_iter().map(taken);
    let (first, second) = (readers.next().unwrap(), readers.next().unwrap());
    assert_eq!(second.release().await.unwrap(), Outcome::Released);
    assert!(first.confirm().await.is_ok());
    assert!(lock.try_write().await.unwrap().is_busy());
    assert_eq!(first.release().await.unwrap(), Outcome::Released);
    assert!(!other.try_write().await.unwrap().is_busy());
}
