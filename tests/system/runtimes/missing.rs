//! Async calls that another executor polls, outside any tokio runtime.

use std::future::pending;

use futures_util::future::try_join;
use leasehold::memory::Store;
use leasehold::{Client, Error, ErrorKind, QuorumClient, Schedule, Slot};
use leasehold_testkit::Server;
use leasehold_tests::{acquire_free, client};
use pollster::block_on;

use super::SOON;

#[track_caller]
fn assert_refused<T>(call: impl Future<Output = Result<T, Error>>) {
    let error = block_on(call).map(drop).unwrap_err();
    assert!(
        error.kind() == ErrorKind::Invalid && error.to_string().contains("leasehold::blocking"),
        "{error}"
    );
}

fn assert_limited_calls_are_refused(client: &Client) -> Result<(), Error> {
    let lock = client.lock("a")?.max_wait(SOON);
    assert_refused(lock.acquire());
    assert_refused(lock.wait_until_free());
    assert_refused(lock.once(&Slot::named("today", leasehold_tests::WEEK)?, async |_| Ok::<_, Error>(())));
    assert_refused(client.all(["a", "b"])?.max_wait(SOON).acquire());
    let scheduler = client.lock("job")?.scheduler(Slot::cron(Schedule::new("@yearly", "UTC")?))?;
    assert_refused(scheduler.keep_retrying().next(pending::<()>()));
    Ok(())
}

#[tokio::test]
async fn an_acquisition_fails_as_invalid_but_reentry_works() -> Result<(), Error> {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a")?;
    let guard = acquire_free(&lock).await;
    let url = server.url();
    let outside = move || {
        assert_refused(Client::connect(&url));
        assert_refused(QuorumClient::connect([&url; 3]));
        assert_refused(lock.acquire());
        assert_refused(lock.no_wait().acquire());
        assert_refused(lock.run_spawned(async |_| ()));
        assert_refused(
            lock.once(&Slot::named("today", leasehold_tests::WEEK)?, async |_| Ok::<_, Error>(())),
        );
        assert_refused(client.all(["a", "b"])?.acquire());
        assert_refused(client.election("b")?.campaign("me"));
        assert_refused(client.semaphore("b", 2)?.acquire());
        assert_limited_calls_are_refused(&client)?;
        assert_eq!(block_on(guard.scope(lock.acquire()))?.token(), guard.token());
        let first = lock.run(async |_| pending::<()>().await);
        assert_refused(guard.scope(try_join(first, lock.run(async |_| ()))));
        drop(guard);
        leasehold::blocking::Client::from(client).close_within(SOON);
        assert_eq!(block_on(lock.inspect()).unwrap_err().kind(), ErrorKind::Closed);
        Ok(())
    };
    std::thread::spawn(outside).join().unwrap()
}

#[tokio::test]
async fn reads_fail_as_invalid() {
    let server = Server::start().await;
    let client = client(&server).await;
    let outside = move || {
        for pattern in [None, Some("a*"), Some("a")] {
            assert_refused(async { client.list(pattern).next().await.unwrap() });
            assert_refused(async { client.list_jobs(pattern).next().await.unwrap() });
        }
        assert_refused(client.primaries());
        assert_refused(client.inspect("a"));
        assert_eq!(block_on(client.health()).error().map(Error::kind), Some(ErrorKind::Invalid));
    };
    std::thread::spawn(outside).join().unwrap();
}

#[tokio::test]
async fn closing_releases_the_locks() -> Result<(), Error> {
    let server = Server::start().await;
    let closing = client(&server).await;
    let guard = acquire_free(&closing.lock("a")?).await;
    let holder = async move { guard.lost().await };
    std::thread::spawn(move || block_on(async { tokio::join!(closing.close_within(SOON), holder) }))
        .join()
        .unwrap();
    drop(client(&server).await.lock("a")?.no_wait().acquire().await?);
    Ok(())
}

#[test]
fn the_in_memory_store_refuses_only_calls_that_need_a_timer() -> Result<(), Error> {
    let store = Store::new();
    let client = store.client();
    let lock = client.lock("a")?;
    // Most of these have to wait for the release of the previous guard.
    for _ in 0..100 {
        drop(block_on(lock.no_wait().acquire())?);
    }
    block_on(lock.run(async |_| ()))?.into_output()?;
    assert!(block_on(client.list(None).next()).transpose()?.is_none());
    assert_limited_calls_are_refused(&client)?;
    store.disconnect_all();
    assert_refused(lock.acquire());
    Ok(())
}

#[tokio::test]
async fn a_guards_requests_fail_as_invalid_and_its_lock_is_released() -> Result<(), Error> {
    let server = Server::start().await;
    let lock = client(&server).await.lock("a")?;
    let guard = acquire_free(&lock).await;
    let outside = move || {
        assert_refused(guard.confirm());
        assert_refused(guard.extend_to(SOON));
        assert_refused(guard.release());
    };
    std::thread::spawn(outside).join().unwrap();

    let guard = acquire_free(&lock).await;
    let done = std::thread::spawn(|| block_on(guard.run(async |_| 7))).join().unwrap()?;
    assert_eq!(done.output, 7);
    assert_eq!(done.release.unwrap_err().kind(), ErrorKind::Invalid);
    drop(acquire_free(&lock).await);
    Ok(())
}
