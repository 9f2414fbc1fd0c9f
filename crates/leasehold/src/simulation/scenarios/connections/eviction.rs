//! When a client starts and stops refusing acquisitions because of evictions. The figures of `INFO` are scripted.

use super::*;
use crate::ErrorKind::ServerFull;

/// Enough for the next regular reading.
const READING: Duration = ms(4_100);
const REFUSAL: Duration = ms(30_000);

fn report(f: &Fixture, policy: &str, evicted: u32, expiring: [u32; 2], percent_used: u32) {
    let [first, second] = expiring;
    let info = format!(
        "used_memory:{percent_used}000\r\nmaxmemory:100000\r\nmaxmemory_policy:{policy}\r\nevicted_keys:{evicted}\r\n\
         # Keyspace\r\ndb0:keys=9000,expires={first},avg_ttl=0\r\ndb1:keys=9000,expires={second},avg_ttl=0\r\n"
    );
    f.server(0, |server| server.set_memory_info(&info));
}

/// Returns a client of a full server that has evicted keys only before the client connected.
async fn connect(f: &Fixture) -> Client {
    report(f, "volatile-lru", 5, [10, 0], 99);
    let client = f.connect(f.builder()).await;
    sleep(MOMENT).await;
    client
}

async fn is_refused(client: &Client) -> bool {
    let result = client.lock("probe").unwrap().acquire().await;
    let Ok(guard) = result else {
        assert_fails(result, ServerFull, "volatile-lru");
        return true;
    };
    release(guard).await;
    false
}

/// Makes the server evict one of few keys, and waits until the client has noticed.
async fn evict(f: &Fixture, client: &Client, percent_used: u32) {
    assert!(!is_refused(client).await);
    report(f, "volatile-lru", 6, [10, 0], percent_used);
    sleep(READING).await;
    assert!(is_refused(client).await);
}

#[test]
fn refusal_lasts_for_30_seconds() {
    Fixture::run(Standalone, async |f| {
        let client = connect(&f).await;
        evict(&f, &client, 95).await;
        sleep(REFUSAL.saturating_sub(READING)).await;
        assert!(is_refused(&client).await);
        sleep(READING * 2).await;
        assert!(!is_refused(&client).await);
    });
}

#[test]
fn refusal_continues_until_its_cause_is_removed_or_hidden() {
    let remedies: [fn(&Fixture); 5] = [
        |f| report(f, "volatile-lru", 6, [10, 0], 95),
        |f| report(f, "volatile-lru", 900, [25, 25], 100),
        |f| report(f, "noeviction", 6, [10, 0], 96),
        |f| {
            f.server(0, |server| {
                server.set_memory_info("maxmemory_policy:volatile-lru\r\nevicted_keys:7\r\n");
            });
        },
        |f| f.server(0, |server| server.set_denied(&["INFO"])),
    ];
    for remedy in remedies {
        Fixture::run(Standalone, async |f| {
            let client = connect(&f).await;
            evict(&f, &client, 96).await;
            sleep(REFUSAL * 3).await;
            assert!(is_refused(&client).await);
            remedy(&f);
            sleep(READING).await;
            assert!(!is_refused(&client).await);
            assert_eq!(Trace::current().count("little else to evict"), 1);
        });
    }
}

#[test]
fn holds_continue_but_no_new_one_starts() {
    Fixture::run(Standalone, async |f| {
        let client = connect(&f).await;
        let lock = client.lock("a").unwrap();
        let guard = hold(&lock).await;
        let waiter = f.queue(&lock).await;
        evict(&f, &client, 99).await;
        let health = client.health().await;
        assert!(!health.is_ready() && health.to_string().contains("volatile-lru"), "{health}");
        assert_fails(client.all(["b", "c"]).unwrap().acquire().await, ServerFull, "volatile-lru");
        guard.confirm().await.unwrap();
        release(guard).await;
        assert_fails(ends_within(MOMENT, waiter).await, ServerFull, "volatile-lru");
        f.assert_clean_after(SECOND).await;
    });
}

#[test]
fn vanished_hold_prompts_a_reading() {
    for is_released in [false, true] {
        Fixture::run(Standalone, async |f| {
            let client = connect(&f).await;
            let guard = hold(&client.lock("a").unwrap()).await;
            report(&f, "volatile-lru", 6, [10, 0], 99);
            f.admin(0..1, &["DEL", "a"]);
            if is_released {
                assert_ne!(guard.release().await.unwrap(), Outcome::Released);
            } else {
                guard.confirm().await.unwrap_err();
            }
            sleep(MOMENT * 2).await;
            assert!(is_refused(&client).await);
        });
    }
}

#[test]
fn cache_is_refused_only_for_30_seconds_after_a_hold_has_vanished() {
    for (keys, expiring, is_at_risk) in [(40, 38, true), (2_400, 400, true), (9_000, 1_000, false)] {
        Fixture::run(Standalone, async |f| {
            let client = connect(&f).await;
            let guard = hold(&client.lock("a").unwrap()).await;
            report_cache(&f, keys, expiring);
            sleep(READING).await;
            assert!(!is_refused(&client).await);
            f.admin(0..1, &["DEL", "a"]);
            guard.lost().await;
            sleep(MOMENT * 2).await;
            assert_eq!(is_refused(&client).await, is_at_risk);
            sleep(REFUSAL + READING).await;
            assert!(!is_refused(&client).await);
        });
    }
}

fn report_cache(f: &Fixture, keys: u32, expiring: u32) {
    let info = format!(
        "used_memory:99\r\nmaxmemory:100\r\nmaxmemory_policy:volatile-lru\r\nevicted_keys:50\r\n\
         # Keyspace\r\ndb0:keys={keys},expires={expiring},avg_ttl=0\r\n"
    );
    f.server(0, |server| server.set_memory_info(&info));
}

#[test]
fn renewal_that_its_own_release_overtakes_is_no_eviction() {
    Fixture::run(Standalone, async |f| {
        let client = connect(&f).await;
        report_cache(&f, 530, 523);
        let guard = hold(&client.lock("a").unwrap()).await;
        f.tap().plans.push(("renew", Box::new([Fault::DelayRequest(MOMENT * 3)].into_iter())));
        while f.tap().count("renew") == 0 {
            sleep(MOMENT).await;
        }
        release(guard).await;
        sleep(SECOND).await;
        assert!(!is_refused(&client).await);
    });
}

#[test]
fn client_notices_a_new_policy_and_repeats_a_failed_reading() {
    Fixture::run(Standalone, async |f| {
        report(&f, "noeviction", 5, [10, 0], 99);
        f.tap().plans.push(("info", Box::new(std::iter::repeat_n(Fault::Fail("ERR try again"), 2))));
        let client = f.connect(f.builder().acknowledge(Ack::none())).await;
        sleep(READING).await;
        report(&f, "volatile-lru", 5, [10, 0], 99);
        sleep(READING).await;
        evict(&f, &client, 99).await;
    });
}

#[test]
fn an_election_that_starts_during_a_refusal_leads_after_it() {
    Fixture::run(Standalone, async |f| {
        let client = connect(&f).await;
        evict(&f, &client, 95).await;
        let started = tokio::time::Instant::now();
        client.election("a").unwrap().run("me", async |_| Ok::<_, String>(())).await.unwrap();
        assert!(started.elapsed() >= REFUSAL.saturating_sub(READING));
    });
}
