//! A client in a forked child, which has none of the client's threads.
#![cfg(target_os = "linux")]

use std::time::Duration;

use futures_util::FutureExt as _;
use leasehold::blocking::Client;
use leasehold::{ErrorKind, HoldState, LostReason, Outcome, Slot};
use leasehold_testkit::Server;
use leasehold_tests::{Limited, own_process};
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::{ForkResult, alarm, fork};

#[test]
fn a_forked_child_is_told_to_create_a_new_client() {
    // The threads of other tests could hold a mutex during the fork.
    own_process!();
    let server = super::run(Server::dedicated());
    let url = &server.admin_url();
    let client = Client::builder(url).lease(Duration::from_secs(600)).without_push().connect().unwrap();
    let lock = client.lock("a").unwrap();
    let guard = lock.acquire().unwrap();
    let dropped = client.lock("b").unwrap().acquire().unwrap();
    let fence = leasehold::Client::builder(url).connect_lazy().unwrap().redis_fence("a").unwrap();
    super::run(fence.clone().timeout(Duration::from_secs(30)).claim(&guard.token(), "mark")).unwrap();
    // SAFETY: the only other threads are the test runner, which waits, and the client's, which is idle.
    #[expect(unsafe_code, reason = "the test needs a real fork")]
    let ForkResult::Parent { child } = unsafe { fork() }.unwrap() else {
        alarm::set(20);
        let checks = std::panic::AssertUnwindSafe(|| {
            let slot = Slot::named("x", leasehold_tests::WEEK).unwrap();
            for error in [
                lock.max_wait(Duration::from_secs(1)).acquire().unwrap_err(),
                lock.inspect().unwrap_err(),
                lock.once(&slot, |_| Ok::<_, ()>(())).unwrap_err(),
                lock.watch().next().unwrap().unwrap_err(),
                client.all(["a", "b"]).unwrap().acquire().unwrap_err(),
                client.latch("latch").unwrap().wait().unwrap_err(),
                client.election("election").unwrap().campaign("value").unwrap_err(),
                client.health().error().unwrap().clone(),
                guard.confirm().unwrap_err(),
            ] {
                assert!(
                    error.kind() == ErrorKind::Closed && error.to_string().contains("new client"),
                    "{error}"
                );
            }
            let error = fence.claim(&guard.token(), "mark").now_or_never().unwrap().unwrap_err();
            assert!(error.to_string().contains("new client"), "{error}");
            assert_eq!(
                (guard.state(), guard.lost()),
                (HoldState::Lost(LostReason::Closed), LostReason::Closed)
            );
            assert_eq!(guard.release().unwrap(), Outcome::Lost(LostReason::Closed));
            drop(dropped);
            client.close_within(Duration::MAX);
            assert!(Client::connect(url).unwrap().lock("a").unwrap().no_wait().acquire().is_busy());
        });
        std::process::exit(std::panic::catch_unwind(checks).is_err().into())
    };
    assert_eq!(waitpid(child, None).unwrap(), WaitStatus::Exited(child, 0));
    assert_eq!([guard.release().unwrap(), dropped.release().unwrap()], [Outcome::Released; 2]);
}
