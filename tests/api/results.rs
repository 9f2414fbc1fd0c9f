//! The `run` forms, and the results that report a failure or a refusal.

use std::io;
use std::time::Duration;

use leasehold::{Error, ErrorKind, Evicted, Held, Kind, Lock, LostReason, Refused, Slot};
use leasehold_testkit::Server;
use leasehold_tests::{Limited, acquire_free, client, ms, retry_if_late};

use crate::support::{TIMEOUT, until_queued};

#[derive(Debug, thiserror::Error)]
enum AppError {
    #[error("out of stock")]
    OutOfStock,
    #[error(transparent)]
    Lock(#[from] Error),
}

async fn must_not_run<H>(_: H) {
    unreachable!("the work ran without the lock");
}

async fn evict(lock: &Lock) {
    assert_eq!(lock.force_release(&lock.inspect().await.unwrap()).await.unwrap(), Evicted::Freed);
}

#[tokio::test]
async fn into_result_returns_the_error_of_the_work_in_its_own_type() -> anyhow::Result<()> {
    let server = Server::start().await;
    let lock = client(&server).await.lock("a")?;
    assert_eq!(lock.run(async |_| anyhow::Ok(3)).await?.into_result()?, 3);
    let typed = lock.run(async |_| Err::<(), _>(AppError::OutOfStock)).await?.into_result();
    assert!(matches!(typed, Err(AppError::OutOfStock)));
    let dynamic =
        lock.run(async |_| Err::<(), _>(anyhow::anyhow!(AppError::OutOfStock))).await?.into_result();
    assert!(dynamic.unwrap_err().is::<AppError>());
    assert!(lock.inspect().await?.is_free());
    Ok(())
}

#[tokio::test]
async fn into_result_reports_a_loss_that_only_the_release_finds() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let rival = leasehold::blocking::Client::from(client).lock("a").unwrap();
    let work = move |_| {
        assert_eq!(rival.force_release(&rival.inspect()?)?, Evicted::Freed);
        io::Result::Ok(())
    };
    let blocking = leasehold::blocking::Guard::from(acquire_free(&lock).await);
    let error = tokio::task::spawn_blocking(|| blocking.run(work).into_result()).await.unwrap().unwrap_err();
    let error = error.downcast::<Error>().unwrap();
    assert_eq!((error.kind(), error.lock()), (ErrorKind::Lost, Some(lock.name())));
    assert!(error.is_work_finished() && error.to_string().contains("the work finished, but"), "{error}");
}

#[tokio::test]
async fn the_result_of_a_slot_tells_whether_the_work_ran() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("a").unwrap();
    let slot = Slot::named("monday", leasehold_tests::WEEK).unwrap();
    let once = async |result: Result<u32, AppError>| {
        lock.no_wait().once(&slot, async |_| result).await?.into_result()
    };
    assert!(matches!(once(Err(AppError::OutOfStock)).await, Err(AppError::OutOfStock)));
    let holder = acquire_free(&lock).await;
    assert!(matches!(once(Ok(1)).await, Err(AppError::Lock(error)) if error.kind() == ErrorKind::Busy));
    drop(holder);
    assert_eq!(once(Ok(2)).await.unwrap(), Some(2));
    assert_eq!(once(Ok(3)).await.unwrap(), None);
}

#[tokio::test]
async fn the_result_of_a_slot_fails_if_the_success_is_not_recorded() {
    let server = Server::start().await;
    let lock = leasehold::blocking::Client::from(client(&server).await).lock("a").unwrap();
    let once = move || {
        let work = |_| Ok::<_, AppError>(lock.force_release(&lock.inspect()?)?);
        let mut result = lock.once(&Slot::named("monday", leasehold_tests::WEEK)?, work)?;
        // Leaves the record as the only part that reports the loss.
        if let leasehold::Once::Ran(ran) = &mut result {
            ran.release = Ok(leasehold::Outcome::Released);
        }
        result.into_result()
    };
    let result = tokio::task::spawn_blocking(once).await.unwrap();
    let Err(AppError::Lock(error)) = result else { panic!("{result:?}") };
    assert_eq!((error.kind(), error.is_work_finished()), (ErrorKind::Lost, true));
}

#[tokio::test]
async fn try_run_skips_the_work_while_the_primitive_is_busy() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let permit = client.semaphore("b", 1).unwrap();
    let all = client.all(["a", "c"]).unwrap();
    let holders = (acquire_free(&lock).await, permit.acquire().await.unwrap());
    let busy = lock.no_wait().run(must_not_run).await.unwrap_busy();
    assert_eq!(busy.holder().unwrap().client().unwrap().token(), holders.0.token().sequence());
    assert!(permit.no_wait().run(must_not_run).await.is_busy());
    assert!(all.no_wait().run(must_not_run).await.is_busy());
    drop(holders);
    assert!(lock.no_wait().run(async |held| held.is_held()).await.unwrap().into_output().unwrap());
    assert!(permit.no_wait().run(async |held| held.is_held()).await.unwrap().into_output().unwrap());
    assert!(all.no_wait().run(async |held| held.is_held()).await.unwrap().into_output().unwrap());
}

#[tokio::test]
async fn run_within_waits_in_the_queue_until_its_limit() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("a").unwrap();
    let holder = acquire_free(&lock).await;
    let first = holder.token();
    assert!(retry_if_late(async || lock.max_wait(ms(1_000)).run(must_not_run).await).await.is_busy());
    let release = async {
        until_queued(&lock, 1).await;
        drop(holder);
    };
    let limited = lock.max_wait(TIMEOUT);
    let (done, ()) = tokio::join!(limited.run(async |held| held.token()), release);
    assert!(done.unwrap().into_output().unwrap() > first);
}

#[tokio::test]
async fn a_guard_stops_its_work_when_the_lock_is_lost() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("a").unwrap();
    let work = async |held: Held| {
        evict(&lock).await;
        drop(held.confirm().await);
        std::future::pending::<()>().await;
    };
    let guard = lock.no_wait().acquire().await.unwrap();
    let error = guard.run(work).await.unwrap_err();
    assert_eq!((error.kind(), error.lock()), (ErrorKind::Lost, Some(lock.name())));
    assert!(!error.is_work_finished());
}

#[tokio::test]
async fn each_refusal_has_its_reason() {
    let server = Server::start().await;
    let client = client(&server).await;
    let schema = client.rw_lock("a").unwrap();
    let latch = client.latch("b").unwrap();
    let reader = schema.read().await.unwrap();
    let other = schema.read().await.unwrap();
    assert_eq!(reader.try_upgrade().await.unwrap(), Err(Refused::OtherReaders));
    assert_eq!(other.release().await.unwrap(), leasehold::Outcome::Released);
    assert_eq!(reader.try_upgrade().await.unwrap(), Ok(()));

    assert_eq!(retry_if_late(async || latch.wait_timeout(Duration::ZERO).await).await.unwrap(), Ok(()));
    assert_eq!(latch.try_close(1).await.unwrap(), Ok(()));
    assert_eq!(latch.try_close(1).await.unwrap(), Err(Refused::AlreadyClosed));
    assert_eq!(
        retry_if_late(async || latch.wait_timeout(Duration::ZERO).await).await.unwrap(),
        Err(Refused::StillClosed)
    );

    let pair = client.barrier("c", 2).unwrap();
    let single = client.barrier("d", 1).unwrap();
    assert_eq!(single.wait_timeout(TIMEOUT).await.unwrap(), Ok(()));
    assert_eq!(
        retry_if_late(async || pair.wait_timeout(Duration::ZERO).await).await.unwrap(),
        Err(Refused::PartiesMissing)
    );
}

#[tokio::test]
async fn a_wrong_kind_error_tells_the_other_kind() {
    let server = Server::start().await;
    let client = client(&server).await;
    let _lock = acquire_free(&client.lock("lock").unwrap()).await;
    let _reader = client.rw_lock("rw").unwrap().read().await.unwrap();
    let _permit = client.semaphore("semaphore", 2).unwrap().acquire().await.unwrap();
    client.latch("latch").unwrap().try_close(1).await.unwrap().unwrap();
    for (name, kind) in [("rw", Kind::RwLock), ("semaphore", Kind::Semaphore), ("latch", Kind::Latch)] {
        assert_eq!(client.lock(name).unwrap().acquire().await.unwrap_err().other_kind(), Some(kind));
    }
    let error = client.rw_lock("lock").unwrap().no_wait().read().await.unwrap_err();
    assert_eq!((error.other_kind(), error.is_temporary()), (Some(Kind::Lock), false));
    assert_eq!(Error::from(LostReason::Taken).other_kind(), None);
}

#[tokio::test(start_paused = true)]
async fn a_temporary_error_from_into_result_is_that_of_the_work_and_not_of_the_release() -> Result<(), Error>
{
    let store = leasehold::memory::Store::new();
    let client = store.client();
    let second = client.lock("second")?.no_wait();
    let work = async |needs_second_lock| {
        store.disconnect_all();
        if needs_second_lock { second.acquire().await.map(drop) } else { Ok(()) }
    };

    let finished = client.lock("a")?.run(|_| work(false)).await?;
    assert!(matches!(finished.release, Ok(leasehold::Outcome::Unknown)));
    finished.into_result()?;

    store.reconnect_all();
    let error = client.lock("b")?.run(|_| work(true)).await?.into_result().unwrap_err();
    assert_eq!((error.kind(), error.lock()), (ErrorKind::Unavailable, Some("second")));
    Ok(())
}
