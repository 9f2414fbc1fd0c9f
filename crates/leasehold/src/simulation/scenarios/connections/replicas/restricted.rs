//! Servers that refuse `WAIT`, or do not show their replicas.

use super::*;

#[test]
fn a_denied_wait_stops_nothing_and_warns_once_if_there_are_replicas() {
    for (layout, warnings) in [(Standalone, 0), (OneAddress, 1), (Sentinel, 1)] {
        Fixture::run_within(LONG * 2, layout, async |f| {
            f.server(0, |server| server.set_denied(&["WAIT"]));
            let client = f.connect(f.builder()).await;
            let guard = within(MOMENT, hold(&client.lock(NAME).unwrap())).await;
            sleep(LONG).await;
            release(guard).await;
            assert!(client.health().await.is_ready());
            assert_eq!(logged(CANNOT_WAIT), warnings);
        });
    }
}

#[test]
fn the_client_uses_wait_once_it_is_allowed() {
    Fixture::run_within(LONG, OneAddress, async |f| {
        f.server(0, |server| server.set_denied(&["WAIT"]));
        let lock = used_lock(&f).await;
        assert_eq!(count(&lock), 0);
        f.server(0, |server| server.set_denied(&[]));
        sleep(SECOND * 310).await;
        assert_eq!(count(&lock), 1);
    });
}

#[test]
fn hidden_replicas_are_counted_by_a_short_trial() {
    for (layout, replicas) in [(Standalone, 0), (OneAddress, 1)] {
        for reply in ["", PLACEHOLDER] {
            Fixture::run(layout, async |f| {
                f.server(0, |server| server.set_replication_info(Some(reply)));
                let lock = unused_lock(&f).await;
                // An acquisition that waits for a replica opens a connection, and needs about ten round trips.
                let usual = if replicas == 0 { ms(4) } else { ms(20) };
                let elapsed = time_acquisition(&lock).await;
                assert!(elapsed <= usual + MOMENT, "{elapsed:?} with {reply:?}");
                assert_eq!(count(&lock), replicas);
            });
        }
    }
}

#[test]
fn a_hidden_replica_that_appears_later_is_counted() {
    Fixture::run(Standalone, async |f| {
        f.server(0, |server| server.set_replication_info(Some("")));
        let lock = used_lock(&f).await;
        add_replica(&f);
        sleep(SECOND * 10).await;
        assert_eq!(count(&lock), 1);
    });
}

#[test]
fn a_server_that_hides_its_replicas_and_denies_wait_works() {
    Fixture::run(Standalone, async |f| {
        f.server(0, |server| {
            server.set_replication_info(Some(""));
            server.set_denied(&["WAIT"]);
        });
        assert!(time_acquisition(&unused_lock(&f).await).await < MOMENT);
        assert_eq!(logged(CANNOT_WAIT), 0);
    });
}

#[test]
fn a_proxy_may_refuse_info_with_any_text() {
    Fixture::run(OneAddress, async |f| {
        let refusals = std::iter::repeat(Fault::Fail("Command is not supported"));
        f.tap().plans.push(("info", Box::new(refusals)));
        assert_eq!(count(&used_lock(&f).await), 1);
    });
}

#[test]
fn a_distant_hidden_replica_is_counted_at_once_if_the_sentinels_list_it() {
    Fixture::run(Sentinel, async |f| {
        f.server(0, |server| server.set_replication_info(Some("")));
        delay_replica(&f, MOMENT * 3);
        assert_eq!(count(&used_lock(&f).await), 1);
    });
}

#[test]
fn once_wait_has_worked_only_a_denial_turns_it_off() {
    Fixture::run(OneAddress, async |f| {
        let lock = used_lock(&f).await;
        f.server(0, |server| server.set_failure(Some(("WAIT", "ERR upstream failure"))));
        assert_fails(lock.no_wait().acquire().await, Unavailable, "upstream failure");
        f.server(0, |server| server.set_failure(None));
        delay_replica(&f, MOMENT * 4);
        let guard = lock.acquire().await.unwrap();
        assert!(f.has(1, NAME) && count(&lock) == 1);
        release(guard).await;

        f.server(0, |server| server.set_denied(&["WAIT"]));
        assert_takes(&lock, Duration::ZERO).await;
        assert_eq!((count(&lock), logged(CANNOT_WAIT)), (0, 1));
    });
}

#[test]
fn an_idle_client_sends_only_pings_to_a_server_that_hides_its_replicas_and_then_counts_again() {
    Fixture::run(Standalone, async |f| {
        f.server(0, |server| server.set_replication_info(Some("")));
        let lock = used_lock(&f).await;
        sleep(SECOND * 40).await;
        let requests = count_requests(&f);
        let replica = add_replica(&f);
        sleep(SECOND * 120).await;
        assert_eq!(requests.lock().keys().collect::<Vec<_>>(), ["PING"]);

        f.world.network().machines[replica].replication_delay = ms(50);
        let _guard = hold(&lock).await;
        assert!(f.has(replica, NAME) && count(&lock) == 1);
    });
}
