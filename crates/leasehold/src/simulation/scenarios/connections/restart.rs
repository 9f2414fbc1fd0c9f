//! After a server's restart, a client acquires nothing until the holders have learned of their loss.

use super::*;
use crate::Slot;

const PAUSE: Duration = ms(3_000);
const REASON: &str = "redis-0a:6379 has restarted";

/// Restarts the server at once, and lets the clients reconnect.
async fn restart(f: &mut Fixture, keeps_data: bool) {
    f.deployment.restart(0, Duration::ZERO, keeps_data).await;
    sleep(MOMENT).await;
}

/// Asserts that `call` ends with the pause that [`restart`] has just begun.
async fn after_pause<T>(call: impl Future<Output = T>) -> T {
    let started = Instant::now();
    let result = within(PAUSE + MOMENT, call).await;
    assert!(started.elapsed() >= PAUSE.saturating_sub(MOMENT), "ended after {:?}", started.elapsed());
    result
}

/// The holder has no push connection, so only the restart makes it check its hold.
#[test]
fn holder_that_reconnects_late_learns_of_its_loss_before_the_next_one_starts() {
    for polls in [false, true] {
        Fixture::run(Standalone, async |mut f| {
            let slow = Process::start(&f.world, "holder", 1.0);
            let holder = f.builder().lease(LONG).without_push().connect_in(slow.environment(false)).await;
            let guard = hold(&holder.unwrap().lock("a").unwrap()).await;
            let builder = if polls { f.builder().without_push() } else { f.builder() };
            let waiter = f.queue(&f.connect(builder).await.lock("a").unwrap()).await;
            f.world.network().delay_handshakes(slow.host, SECOND);
            restart(&mut f, false).await;
            let next = after_pause(waiter).await.unwrap().unwrap();
            assert_eq!(guard.state(), HoldState::Lost(LostReason::Gone));
            release(next).await;
        });
    }
}

#[test]
fn every_kind_of_acquisition_waits() {
    Fixture::run(Standalone, async |mut f| {
        let client = f.connect(f.builder()).await;
        let [lock, impatient] = ["a", "b"].map(|name| client.lock(name).unwrap());
        let impatient = impatient.no_wait();
        let all = client.all(["c", "d"]).unwrap();
        let semaphore = client.semaphore("e", 2).unwrap();
        let reader = client.rw_lock("f").unwrap().read().await.unwrap();
        restart(&mut f, true).await;
        let _guards = join!(
            async { after_pause(lock.acquire()).await.unwrap() },
            async { after_pause(impatient.acquire()).await.unwrap() },
            async { after_pause(all.acquire()).await.unwrap() },
            async { after_pause(semaphore.acquire()).await.unwrap() },
            async { after_pause(reader.try_upgrade()).await.unwrap().unwrap() },
        );
    });
}

#[test]
fn release_continues_but_its_grant_waits() {
    Fixture::run(Standalone, async |mut f| {
        let lock = f.lock(LEASE).await;
        let guard = hold(&lock).await;
        let waiter = f.queue(&lock).await;
        restart(&mut f, true).await;
        within(ms(20), guard.confirm()).await.unwrap();
        within(ms(20), release(guard)).await;
        release(after_pause(waiter).await.unwrap().unwrap()).await;
    });
}

#[test]
fn health_and_errors_name_the_restart() {
    Fixture::run(Standalone, async |mut f| {
        let client = f.connect(f.builder()).await;
        restart(&mut f, false).await;
        let health = client.health().await;
        assert!(
            health.is_reachable() && !health.is_ready() && health.to_string().contains(REASON),
            "{health}"
        );
        let lock = client.lock("a").unwrap().max_wait(MOMENT);
        assert!(!assert_fails(lock.acquire().await, Unavailable, REASON).may_have_changed_server());
        assert_fails(client.all(["a", "b"]).unwrap().max_wait(MOMENT).acquire().await, Unavailable, REASON);
        sleep(PAUSE).await;
        assert!(client.health().await.is_ready());
    });
}

#[test]
fn pause_counts_from_the_end_of_loading() {
    Fixture::run(Standalone, async |mut f| {
        let lock = f.lock(LEASE).await;
        f.deployment.restart(0, Duration::ZERO, false).await;
        f.server(0, |server| server.set_loading(true));
        sleep(SECOND * 10).await;
        f.server(0, |server| server.set_loading(false));
        assert_pending(PAUSE, lock.acquire()).await;
        release(within(SECOND * 2, lock.acquire()).await.unwrap()).await;
    });
}

/// The server refuses connections while it loads, as it does to fred without a password.
#[test]
fn running_client_pauses_after_loading_that_took_over_a_minute() {
    Fixture::run(Standalone, async |mut f| {
        let lock = f.lock(LEASE).await;
        f.deployment.restart(0, Duration::ZERO, false).await;
        f.server(0, |server| server.set_loading(true));
        sleep(SECOND * 70).await;
        f.server(0, |server| server.set_loading(false));
        assert_pending(PAUSE, lock.acquire()).await;
        release(within(SECOND * 3, lock.acquire()).await.unwrap()).await;
    });
}

#[test]
fn client_without_info_pauses_after_a_call_has_got_loading() {
    Fixture::run(Standalone, async |f| {
        f.server(0, |server| server.set_denied(&["INFO"]));
        let lock = f.lock(LEASE).await;
        f.server(0, |server| server.set_loading(true));
        let mut waiter = f.queue(&lock).await;
        assert_pending(SECOND * 10, &mut waiter).await;
        f.server(0, |server| server.set_loading(false));
        assert_pending(PAUSE, &mut waiter).await;
        release(ends_within(SECOND * 3, waiter).await.unwrap()).await;
    });
}

#[test]
fn new_client_pauses_for_a_minute_after_a_start_that_has_loaded_keys() {
    Fixture::run(Standalone, async |mut f| {
        release(hold(&f.lock(LEASE).await).await).await;
        restart(&mut f, true).await;
        sleep(SECOND * 55).await;
        release(after_pause(f.lock(LEASE).await.no_wait().acquire()).await.unwrap()).await;
        sleep(SECOND * 2).await;
        release(within(MOMENT, hold(&f.lock(LEASE).await)).await).await;
    });
}

#[test]
fn second_restart_gets_a_whole_pause() {
    Fixture::run(Standalone, async |mut f| {
        let lock = f.lock(LEASE).await;
        restart(&mut f, false).await;
        sleep(SECOND * 2).await;
        restart(&mut f, false).await;
        release(after_pause(lock.acquire()).await.unwrap()).await;
    });
}

#[test]
fn new_client_waits_out_the_pause_whatever_its_time_limit() {
    for (layout, is_lazy) in [(Standalone, false), (Standalone, true), (Sentinel, false), (Cluster, false)] {
        Fixture::run(layout, async |mut f| {
            let servers = f.world.network().machines.len();
            for server in 0..servers {
                f.deployment.restart(server, Duration::ZERO, true).await;
            }
            let (builder, environment) = (f.builder(), f.process.environment(true));
            let client = if is_lazy {
                builder.connect_lazy_in(environment).unwrap()
            } else {
                builder.connect_in(environment).await.unwrap()
            };
            let lock = |name| client.lock(name).unwrap();
            let slot = Slot::named("today", LONG).unwrap();
            let all = client.all(["{d}1", "{d}2"]).unwrap().max_wait(MOMENT);
            let election = client.election("f").unwrap().max_wait(MOMENT);
            let job = lock("e").max_wait(MOMENT);
            let _guards = join!(
                async { after_pause(lock("a").no_wait().acquire()).await.unwrap() },
                async { after_pause(lock("b").max_wait(Duration::ZERO).acquire()).await.unwrap() },
                async { after_pause(lock("c").max_wait(MOMENT).acquire()).await.unwrap() },
                async { after_pause(all.acquire()).await.unwrap() },
                async { after_pause(job.once(&slot, async |_| Ok::<_, ()>(()))).await.unwrap() },
                async { after_pause(election.campaign("me")).await.unwrap() },
            );
        });
    }
}

#[test]
fn time_limit_of_a_new_client_counts_from_the_end_of_the_pause() {
    Fixture::run(Standalone, async |mut f| {
        restart(&mut f, false).await;
        sleep(SECOND * 2).await;
        let lock = f.lock(LEASE).await.max_wait(SECOND / 2);
        let started = Instant::now();
        let call = async || {
            let result = lock.run(|_| sleep(SECOND * 2 / 5)).await;
            (result.map(drop).map_err(|error| error.kind()), started.elapsed().as_millis() / 100)
        };
        // One second of the pause is left. The third call would get the lock 0.8 s after that.
        assert_eq!(join_all([call(), call(), call()]).await, [(Ok(()), 14), (Ok(()), 18), (Err(Busy), 15)]);
    });
}

#[test]
fn calls_that_fill_the_window_after_the_pause_of_a_new_client_wait_for_room() {
    Fixture::run(Standalone, async |mut f| {
        restart(&mut f, false).await;
        let client = f.connect(f.builder()).await;
        let call = async |number: u32| client.lock(&number.to_string())?.no_wait().acquire().await;
        let results = join_all((0..300).map(call)).await;
        assert_eq!(results.iter().find_map(|result| result.as_ref().err()).map(ToString::to_string), None);
    });
}

#[test]
fn new_client_inspects_and_is_ready_during_the_pause() {
    Fixture::run(Standalone, async |mut f| {
        restart(&mut f, false).await;
        let client = within(MOMENT, f.connect(f.builder())).await;
        let lock = client.lock("a").unwrap();
        within(MOMENT, lock.inspect()).await.unwrap();
        drop(within(MOMENT, lock.check_slot(&Slot::named("today", LONG).unwrap())).await.unwrap());
        assert!(within(MOMENT, client.health()).await.is_ready());
    });
}

#[test]
fn first_connection_after_the_pause_and_reconnect_to_the_same_process_are_not_delayed() {
    Fixture::run(Standalone, async |mut f| {
        restart(&mut f, false).await;
        sleep(PAUSE).await;
        let lock = f.lock(LEASE).await;
        release(within(MOMENT, hold(&lock)).await).await;
        f.reset(&f.connections());
        release(within(MOMENT, hold(&lock)).await).await;
    });
}

#[test]
fn process_that_has_run_for_a_minute_is_used_at_once() {
    Fixture::run(Standalone, async |mut f| {
        let lock = f.lock(LEASE).await;
        f.deployment.restart(0, Duration::ZERO, false).await;
        f.refuse_logins(0, true);
        sleep(SECOND * 61).await;
        f.refuse_logins(0, false);
        sleep(SECOND + MOMENT).await;
        release(within(MOMENT, hold(&lock)).await).await;
    });
}
