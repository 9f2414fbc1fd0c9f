//! Which work counts as stopped, and which error reports that.

use leasehold::memory::Store;
use leasehold::{Error, ErrorKind, Held, Once};
use tokio::time::sleep;

use super::{SECOND, ask, check_later, close_during, outcome, today};

#[derive(Debug, Clone, Copy)]
enum Request {
    Closing,
    Operator,
    Both,
}

impl Request {
    const ALL: [Self; 3] = [Self::Closing, Self::Operator, Self::Both];

    /// Runs `work` with `run` and with `once`, and sends the request meanwhile. Returns the error that both report.
    async fn error_of<W: Future<Output = ()>>(self, work: impl Fn(Held) -> W) -> Option<ErrorKind> {
        let mut errors = Vec::new();
        for uses_slot in [false, true] {
            let store = Store::new();
            let client = store.client();
            let lock = client.lock("a").unwrap();
            let call = async {
                if !uses_slot {
                    return outcome(lock.run(&work).await).err();
                }
                let attempt = async |held| {
                    work(held).await;
                    anyhow::Ok(())
                };
                let Once::Ran(ran) = lock.once(&today(), attempt).await.unwrap() else { panic!("no run") };
                let success = store.client().lock("a").unwrap().last_success().await.unwrap();
                assert_eq!(success.is_some(), ran.record.is_ok());
                ran.record.err().map(|error| error.kind())
            };
            let operator = async {
                sleep(SECOND * 3 / 2).await;
                ask(&store.client(), "a").await;
            };
            let call = Box::pin(call);
            errors.push(match self {
                Self::Closing => close_during(&client, call).await,
                Self::Operator => tokio::join!(call, operator).0,
                Self::Both => tokio::join!(close_during(&client, call), operator).0,
            });
        }
        assert_eq!(errors[0], errors[1], "{self:?}");
        errors[0]
    }
}

#[tokio::test(start_paused = true)]
async fn work_that_has_checked_only_before_the_request_succeeds() {
    let work = async |held: Held| {
        assert!(!held.is_stop_requested());
        sleep(SECOND * 2).await;
    };
    for request in Request::ALL {
        assert_eq!(request.error_of(work).await, None, "{request:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn work_that_has_seen_a_request_is_closed_unless_an_operator_has_asked() {
    let work = async |held| assert!(check_later(held).await);
    assert_eq!(Request::Closing.error_of(work).await, Some(ErrorKind::Closed));
    assert_eq!(Request::Operator.error_of(work).await, Some(ErrorKind::Stopped));
    assert_eq!(Request::Both.error_of(work).await, Some(ErrorKind::Stopped));
}

#[tokio::test(start_paused = true)]
async fn an_operators_reason_is_not_mistaken_for_closing() {
    let client = Store::new().client();
    let lock = client.lock("a").unwrap();
    let done = close_during(&client, lock.run(async |held| held.stop_requested().await)).await;
    let reason_of_closing = done.unwrap().output;

    let lock = Store::new().client().lock("a").unwrap();
    let work = async |held: Held| {
        let _ = lock.request_stop(&lock.inspect().await.unwrap(), &reason_of_closing).await.unwrap();
        held.stop_requested().await
    };
    assert_eq!(outcome(lock.run(work).await), Err(ErrorKind::Stopped));
}

#[tokio::test(start_paused = true)]
async fn stopped_work_has_not_finished_although_its_lock_is_lost_at_the_release() {
    let store = Store::new();
    let lock = store.client().lock("a").unwrap();
    let work = async |held: Held| {
        ask(&store.client(), "a").await;
        assert!(held.is_stop_requested());
        assert!(store.delete("a"));
    };
    let error = lock.run(work).await.unwrap().into_output().unwrap_err();
    assert_eq!((error.kind(), error.is_work_finished()), (ErrorKind::Lost, false));
}

#[tokio::test(start_paused = true)]
async fn an_attempt_that_closing_has_stopped_has_not_finished() {
    let client = Store::new().client();
    let lock = client.lock("a").unwrap();
    let work = async |held| Ok::<_, Error>(check_later(held).await);
    let error = close_during(&client, lock.once(&today(), work)).await.unwrap().into_result().unwrap_err();
    assert_eq!((error.kind(), error.is_work_finished()), (ErrorKind::Closed, false));
}
