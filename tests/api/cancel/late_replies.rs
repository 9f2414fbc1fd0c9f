//! Replies that arrive after the caller has cancelled.

use leasehold::Outcome;
use leasehold_testkit::Server;
use leasehold_tests::cancel::{CancelPoint, poll_up_to};
use leasehold_tests::{acquire_free, client, own_process};

/// Each call receives its own reply, although the calls before it were cancelled.
#[tokio::test]
async fn cancelled_calls_do_not_shift_replies() {
    own_process!();
    let server = Server::dedicated().await;
    let one = client(&server).await;
    let two = client(&server).await;
    let mut guards = Vec::new();
    for n in 0..20 {
        let lock = one.lock(&format!("a{n}")).unwrap().label(&format!("l{n}")).unwrap();
        guards.push(acquire_free(&lock).await);
    }
    let lock = |n: usize| two.lock(&format!("a{}", n % 20)).unwrap();
    for n in 0..240 {
        drop(poll_up_to(1 + n % 2, CancelPoint::AfterPoll, lock(n * 7).inspect()).await);
        drop(poll_up_to(1 + n % 3, CancelPoint::AfterPoll, lock(n * 3).no_wait().acquire()).await);
        let seen = lock(n).inspect().await.unwrap();
        let label = seen.held().and_then(|hold| hold.holder().label().map(str::to_owned));
        assert_eq!(label, Some(format!("l{}", n % 20)), "{n}");
    }
    for guard in guards {
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}
