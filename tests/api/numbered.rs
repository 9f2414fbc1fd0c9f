//! Numbered permits. `all_kinds` tests what they have in common with the other primitives.

use leasehold::{Client, ErrorKind, Evicted, NumberedPermits, Outcome, Permit};
use leasehold_testkit::{Recorder, Server, TestTopology};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::rng::Rng;
use leasehold_tests::store::Store;
use leasehold_tests::topology::{skip_on, until_quiet};
use leasehold_tests::{Limited, client, client_builder, ms, own_process, redis_only};

use crate::support::{TIMEOUT, key, side_key, within};

fn permits(client: &Client, size: u32) -> NumberedPermits {
    client.numbered_permits("a", size).unwrap()
}

async fn take(permits: &NumberedPermits) -> Permit {
    permits.no_wait().acquire().await.expect("no number is free")
}

async fn take_many(permits: &NumberedPermits, count: usize) -> Vec<Permit> {
    let mut taken = Vec::new();
    for _ in 0..count {
        taken.push(take(permits).await);
    }
    taken
}

async fn release(permit: Permit) {
    assert_eq!(permit.release().await.unwrap(), Outcome::Released);
}

fn numbers(permits: &[Permit]) -> Vec<u32> {
    permits.iter().map(Permit::number).collect()
}

#[tokio::test]
async fn number_that_has_been_free_longest_is_taken_first() {
    let server = Server::start().await;
    let gpus = permits(&client(&server).await, 4);
    let mut held = take_many(&gpus, 3).await;
    assert_eq!(numbers(&held), [0, 1, 2]);
    for index in [1, 1, 0] {
        release(held.remove(index)).await;
        tokio::time::sleep(ms(2)).await;
    }
    let held = take_many(&gpus, 4).await;
    assert_eq!(numbers(&held), [3, 1, 2, 0]);
    assert!(gpus.no_wait().acquire().await.is_busy());
    let seen = gpus.inspect().await.unwrap();
    for permit in &held {
        let hold = seen.holds().iter().find(|hold| hold.holder().owner() == permit.owner_id());
        assert_eq!(hold.unwrap().number(), Some(permit.number()));
    }
}

#[tokio::test]
async fn waiters_get_the_freed_numbers_in_order_of_arrival() {
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let mut held = take_many(&permits(&client(&server).await, 3), 3).await;
    let mut waiters = Vec::new();
    for position in 1..=3 {
        let gpus = permits(&client(&server).await, 3);
        waiters.push(tokio::spawn(async move { gpus.acquire().await.unwrap() }));
        inspector.wait_for_queue_len("a", position).await;
    }
    let mut granted = Vec::new();
    for (waiter, index) in waiters.into_iter().zip([2, 0, 0]) {
        let freed = held.remove(index);
        let number = freed.number();
        let token = freed.token();
        release(freed).await;
        let next = within("the first waiter gets the number", TIMEOUT, waiter).await.unwrap();
        assert!(next.number() == number && next.token() > token, "{next:?}");
        granted.push(next);
    }
}

#[tokio::test]
async fn expiry_and_a_forced_release_free_only_their_number() {
    let server = Server::start().await;
    let gpus = permits(&client(&server).await, 3);
    let stuck = take(&gpus).await;
    let kept = take(&gpus).await;
    let crashed = gpus.clone().fixed(ms(500)).unwrap().max_wait(TIMEOUT).acquire().await.unwrap();
    let second = within("the lease expires", TIMEOUT, gpus.acquire()).await.unwrap();
    assert!(second.number() == 2 && !crashed.is_held());

    let seen = gpus.inspect().await.unwrap();
    let hold = seen.holds().iter().find(|hold| hold.number() == Some(0)).unwrap();
    assert_eq!(gpus.force_release(hold).await.unwrap(), Evicted::Freed);
    assert_eq!(take(&gpus).await.number(), 0);
    within("the holder learns of the loss", TIMEOUT, stuck.lost()).await;
    kept.confirm().await.unwrap();
}

#[tokio::test]
async fn each_number_fences_its_own_resource() {
    if skip_on(&[TestTopology::Memory, TestTopology::Cluster], "the store needs a single server") {
        return;
    }
    let server = Server::start().await;
    let gpus = permits(&client(&server).await, 2);
    let zero = take(&gpus).await;
    let one = take(&gpus).await;
    assert_eq!(one.token().resource(), format!("{}#1", key(&server, "a")));
    let stale = zero.token();
    release(zero).await;
    let again = take(&gpus).await;

    let store_server = Server::dedicated().await;
    let store = Store::on(&store_server).await;
    let recorder = Recorder::new("numbers");
    assert!(store.append(&again.token(), "a", &recorder, "a").await);
    assert!(store.append(&one.token(), "b", &recorder, "b").await, "another number has an older token");
    assert!(!store.append(&stale, "c", &recorder, "c").await);
}

/// A client must also get a number whenever one is free in its range.
#[tokio::test]
async fn clients_with_different_sizes_never_share_a_number() {
    let server = Server::start().await;
    let client = client(&server).await;
    let mut rng = Rng::new(1);
    let mut held: Vec<Permit> = Vec::new();
    for _ in 0..400 {
        if !held.is_empty() && rng.once_in(3) {
            release(held.swap_remove(rng.index(held.len()))).await;
            continue;
        }
        let size = u32::try_from(1 + rng.below(8)).unwrap();
        let before = numbers(&held);
        match permits(&client, size).no_wait().acquire().await.or_busy() {
            Ok(permit) => {
                assert!(
                    permit.number() < size && !before.contains(&permit.number()),
                    "{permit:?}, {before:?}"
                );
                held.push(permit);
            }
            Err(_) => assert!((0..size).all(|number| before.contains(&number)), "{size}, {before:?}"),
        }
    }
}

#[tokio::test]
async fn size_must_be_from_1_to_4096() {
    let server = Server::start().await;
    let client = client(&server).await;
    for size in [0, 4_097, u32::MAX] {
        let error = client.numbered_permits("a", size).unwrap_err();
        assert!(error.kind() == ErrorKind::Invalid && error.to_string().contains("4096"), "{error}");
    }
}

#[tokio::test]
async fn commands_do_not_grow_with_the_size() {
    redis_only!("it counts commands");
    own_process!();
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    // With push, the holds would be renewed after a second, and checked after each change of their record.
    let client = client_builder(&server).without_push().command_timeout(TIMEOUT).connect().await.unwrap();
    let gpus = permits(&client, 4_096).fixed(ms(600_000)).unwrap();
    let mut held = Vec::new();
    for _ in 0..64 {
        let batch = vec![gpus.clone(); 64].into_iter().map(|gpus| async move { take(&gpus).await });
        held.extend(batch.collect::<tokio::task::JoinSet<_>>().join_all().await);
    }
    held.sort_by_key(Permit::number);
    release(held.remove(0)).await;
    held.push(take(&gpus).await);
    until_quiet(&mut inspector.admin).await;

    let before = inspector.stats().await;
    assert!(gpus.no_wait().acquire().await.is_busy());
    release(held.remove(3_000)).await;
    assert_eq!(take(&gpus).await.number(), 3_001);
    let calls = inspector.stats().await - before;
    assert_eq!(["hgetall", "hkeys", "hvals", "hscan"].map(|command| calls.of(command)), [0; 4], "{calls:?}");
    assert!((1..10).contains(&calls.of("zrange")), "{calls:?}");
}

#[tokio::test]
async fn numbers_stay_exclusive_when_either_key_is_lost() {
    redis_only!("it deletes a side key");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let gpus = permits(&client(&server).await, 3);
    let first = take_many(&gpus, 2).await;
    assert_eq!(admin.call(&["DEL", &side_key(&server, "a", "permits")]).await.int(), 1);
    let third = take(&gpus).await;
    assert!(third.number() == 2 && gpus.no_wait().acquire().await.is_busy());
    first[0].confirm().await.unwrap();

    assert_eq!(admin.call(&["DEL", &key(&server, "a")]).await.int(), 1);
    let mut second = numbers(&take_many(&gpus, 3).await);
    second.sort_unstable();
    assert_eq!(second, [0, 1, 2]);
    assert!(third.confirm().await.is_err());
}

#[tokio::test]
async fn another_value_at_the_order_key_is_reported_and_kept() {
    redis_only!("it writes a foreign value");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let order = side_key(&server, "a", "permits");
    let gpus = permits(&client(&server).await, 3);
    for write in [["RPUSH", &order, "1", "2"], ["ZADD", &order, "1", "theirs"]] {
        admin.call(&write).await;
        let before = admin.call(&["DUMP", &order]).await;
        let error = gpus.no_wait().acquire().await.unwrap_err();
        assert!(error.to_string().contains(&order), "{error}");
        assert_eq!(admin.call(&["DUMP", &order]).await, before);
        assert_eq!(admin.call(&["DEL", &order]).await.int(), 1);
    }
}
