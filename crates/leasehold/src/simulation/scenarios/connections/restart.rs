//! After a server's restart, a client acquires nothing until the holders have learned of their loss.

use super::*;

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
fn first_connection_and_reconnect_to_the_same_process_are_not_delayed() {
    Fixture::run(Standalone, async |mut f| {
        restart(&mut f, false).await;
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
