//! What the wait costs, and the clients that do not pay it.

use super::*;

/// Acquires, is refused, hands over and renews. Returns how long the first acquisition and the hand-over took.
async fn use_lock(f: &Fixture, builder: crate::ClientBuilder) -> [Duration; 2] {
    let lock = f.connect(builder).await.lock(NAME).unwrap().anonymous();
    sleep(MOMENT).await;
    let acquisition = time_acquisition(&lock).await;
    let guard = hold(&lock).await;
    assert_fails(lock.no_wait().acquire().await, Busy, "");
    let waiter = f.queue(&lock).await;
    let released = Instant::now();
    let (next, ()) = join!(waiter, release(guard));
    let hand_over = released.elapsed();
    sleep(ms(25_000)).await;
    release(next.unwrap().unwrap()).await;
    [acquisition, hand_over]
}

#[test]
fn a_server_without_replicas_gets_only_one_more_reading_of_info() {
    let runs = Mutex::new(Vec::new());
    for ack in [None, Some(Ack::none())] {
        Fixture::run(Standalone, async |f| {
            let requests = count_requests(&f);
            let times =
                use_lock(&f, ack.into_iter().fold(f.builder(), crate::ClientBuilder::acknowledge)).await;
            let infos = requests.lock().remove("INFO").unwrap();
            runs.lock().push((infos, (requests.lock().clone(), f.take_attempts(), times)));
        });
    }
    let [(infos, by_default), (other_infos, turned_off)] = &runs.into_inner()[..] else { panic!("two runs") };
    assert_eq!(by_default, turned_off);
    assert_eq!(infos - other_infos, 1);
}

#[test]
fn after_its_first_refusal_a_call_waits_for_the_replicas_only_while_they_are_overdue() {
    Fixture::run(OneAddress, async |f| {
        let (client, lock) = used_client(&f, f.builder()).await;
        let _guard = hold(&f.rival().await).await;
        let busy = client.lock("a").unwrap().no_wait();
        assert_fails(busy.acquire().await, Busy, "");
        let requests = count_requests(&f);
        assert_fails(busy.acquire().await, Busy, "");
        assert_eq!(requests.lock().values().sum::<usize>(), 1);

        f.freeze(1..2, true);
        let _waiter = f.queue(&lock).await;
        sleep(MOMENT * 3).await;
        let mut refused = Box::pin(busy.acquire());
        assert_pending(SECOND, &mut refused).await;
        assert_fails(within(SECOND, refused).await, Busy, "");
    });
}

#[test]
fn the_client_warns_once_that_distant_replicas_limit_a_lock() {
    for (delay, messages) in [(ms(15), 0), (ms(30), 1)] {
        Fixture::run(OneAddress, async |f| {
            let lock = used_lock(&f).await;
            delay_replica(&f, delay);
            for _ in 0..50 {
                time_acquisition(&lock).await;
            }
            assert_eq!(logged("WARN  waiting for the slowest replica"), messages);
        });
    }
}

#[test]
fn a_client_can_turn_the_wait_off() {
    let url = "redis://redis-0a:6379";
    for builder in
        [Client::builder(url).acknowledge(Ack::none()), Client::builder(&format!("{url}?replicas=0"))]
    {
        Fixture::run(OneAddress, async |f| {
            f.freeze(1..2, true);
            let client = f.connect(builder.clone()).await;
            assert_takes(&client.lock(NAME).unwrap(), Duration::ZERO).await;
            assert_eq!(client.health().await.replicas(), 0);
        });
    }
}

#[test]
fn a_fixed_count_never_falls() {
    Fixture::run(OneAddress, async |f| {
        let lock = used_client(&f, f.builder().acknowledge(Ack::replicas(1))).await.1;
        f.kill(1);
        assert_pending(LEASE, lock.acquire()).await;
    });
}

#[test]
fn a_quorum_does_not_wait_for_the_replicas_of_its_members() {
    Fixture::run(Quorum(3), async |f| {
        let lock = f.quorum_lock(LEASE).await;
        let replica = add_replica(&f);
        f.freeze(replica..replica + 1, true);
        // The majority then needs the server with the replica.
        f.kill(2);
        let requests = count_requests(&f);
        let guard = within(MOMENT, hold(&lock)).await;
        sleep(LEASE).await;
        release(guard).await;
        assert_eq!(requests.lock().get("WAIT"), None);
    });
}

#[test]
fn a_slow_server_is_not_blamed_on_its_replica() {
    Fixture::run(OneAddress, async |f| {
        let lock = used_lock(&f).await;
        f.world.network().machines[0].request_delay = ms(40);
        for _ in 0..50 {
            time_acquisition(&lock).await;
        }
        assert_eq!(logged("to each acquisition"), 0);
    });
}

#[test]
fn a_free_lock_takes_one_round_trip_to_the_primary_and_one_to_its_replica() {
    Fixture::run(OneAddress, async |f| {
        f.world.network().latency = 10..=10;
        let lock = used_lock(&f).await;
        assert_eq!(time_acquisition(&lock).await, ms(40));
    });
}
