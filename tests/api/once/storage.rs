//! The keys of slots on the server.

use std::time::Duration;

use leasehold::__command::Start;
use leasehold::{Client, ErrorKind, Slot};
use leasehold_testkit::{Server, keys, stats};
use leasehold_tests::topology::{NOT_STANDALONE, skip_on};
use leasehold_tests::{acquire_free, client, redis_only};

use super::support::{already_done, close, cron, expect_open, is_open, must_not_run, named, time};
use crate::support::{exists, pttl, side_key};

const DAY_MS: i64 = 24 * 3_600_000;

#[tokio::test]
async fn records_are_expiring_strings_beside_the_counter() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let lock = client(&server).await.lock("a").unwrap();
    let mut admin = server.admin().await;
    let last = side_key(&server, "a", "fence:last-success");
    let is_about = |actual: i64, expected: i64| (expected - 60_000..=expected + 1).contains(&actual);

    close(&lock, &named("02:00")).await;
    assert!(is_about(pttl(&mut admin, &side_key(&server, "a", "fence:slot=02%3A00")).await, 7 * DAY_MS));
    assert!(is_about(pttl(&mut admin, &last).await, 7 * DAY_MS));

    let success = close(&lock, &Slot::every(Duration::from_hours(24)).unwrap()).await;
    let left = success.period().unwrap().end.duration_since(success.finished_at()).unwrap_or_default();
    let key = keys(&mut admin).await.into_iter().find(|key| key.contains(":fence:period=")).unwrap();
    assert!(is_about(pttl(&mut admin, &key).await, DAY_MS + i64::try_from(left.as_millis()).unwrap()));
    assert!(is_about(pttl(&mut admin, &last).await, 30 * DAY_MS));
    assert_eq!(admin.call(&["GET", &key]).await.text(), admin.call(&["GET", &last]).await.text());
}

#[tokio::test]
async fn records_do_not_depend_on_the_redisson_option_or_confuse_a_name_with_its_tag() {
    redis_only!("shares locks with other libraries");
    if skip_on(NOT_STANDALONE, "it needs a user without a prefix") {
        return;
    }
    let server = Server::dedicated().await;
    let redisson = Client::builder(&server.admin_url()).redisson().connect().await.unwrap();
    let plain = Client::connect(&server.admin_url()).await.unwrap();
    for name in ["a", "{a}"] {
        let token = close(&redisson.lock(name).unwrap(), &named("x")).await.token();
        assert_eq!(
            already_done(plain.lock(name).unwrap().once(&named("x"), must_not_run).await).token(),
            token
        );
    }
}

#[tokio::test]
async fn a_foreign_value_is_reported_before_the_work_runs_and_is_kept() {
    redis_only!("reads or writes raw keys");
    let server = Server::dedicated().await;
    let lock = client(&server).await.lock("a").unwrap();
    let mut admin = server.admin().await;
    let large = format!("leasehold:success slot=x 1 owner t1|{}", "x".repeat(2_000));
    for suffix in ["fence:slot=x", "fence:last-success", "fence:job", "fence:attempts-slot=x"] {
        let key = side_key(&server, "a", suffix);
        for write in [
            &["SET", &key, "text"][..],
            &["SET", &key, ""],
            &["LPUSH", &key, "x"],
            &["HSET", &key, "running", "x"],
            &["SET", &key, &large],
        ] {
            let open = expect_open(&lock, &named("x")).await;
            admin.call(write).await;
            let guard = acquire_free(&lock).await;
            let before = stats(&mut admin).await;
            for error in [
                lock.no_wait().once(&named("x"), must_not_run).await.unwrap_err(),
                open.record_success(&guard).await.unwrap_err(),
            ] {
                assert!(error.kind() == ErrorKind::Foreign && error.to_string().contains(&key), "{error}");
            }
            let calls = stats(&mut admin).await - before;
            assert_eq!((calls.of("set"), calls.of("hset")), (0, 0));
            assert!(write[2] != large || calls.of("get") == 0, "the large value was copied");
            assert!(exists(&mut admin, &key).await);
            admin.call(&["DEL", &key]).await;
            let _ = guard.release().await.unwrap();
        }
    }
}

#[tokio::test]
async fn a_full_server_still_records_a_success() {
    redis_only!("configures the server");
    let server = Server::dedicated().await;
    let lock = client(&server).await.lock("a").unwrap();
    let mut admin = server.admin().await;
    let open = expect_open(&lock, &named("x")).await;
    let guard = acquire_free(&lock).await;
    assert_eq!(admin.call(&["CONFIG", "SET", "maxmemory", "1"]).await.error(), None);
    assert!(matches!(open.start(&guard).await.unwrap(), Start::Attempt(_)));
    open.record_success(&guard).await.unwrap();
    assert!(!is_open(&lock, &named("x")).await);
}

#[tokio::test]
async fn a_run_stored_without_its_offsets_closes_the_nearest_occurrence() {
    redis_only!("edits the job's record");
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let mut admin = server.admin().await;
    let key = side_key(&server, "report", "fence:job");
    let nightly = cron("0 2 * * *", "Europe/London");
    close(&lock, &nightly.clone().at(time("2020-01-01T02:00:00Z"))).await;

    // The next night has run an hour early, and the stored `offsets` no longer belong to `next_run`.
    close(&lock, &named("2020-01-02T01:00:00Z")).await;
    let stored = admin.call(&["HGET", &key, "next_run"]).await;
    let mut words: Vec<_> = stored.text().split(' ').map(str::to_owned).collect();
    for time in &mut words[1..=3] {
        *time = (time.parse::<u64>().unwrap() + 23 * 3_600_000_000).to_string();
    }
    admin.call(&["HSET", &key, "next_run", &words.join(" ")]).await;

    let success = already_done(lock.once(&nightly.at(time("2020-01-02T02:00:00Z")), must_not_run).await);
    assert_eq!(success.slot_name().unwrap(), "2020-01-02T01:00:00Z");
}
