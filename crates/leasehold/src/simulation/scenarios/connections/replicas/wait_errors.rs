//! Errors of `WAIT` on a primary with a replica.

use super::*;

const UPSTREAM: &str = "ERR upstream failure";

/// The replies to `INFO replication` with a replica that is trusted at once, and with some that need a trial.
const LISTINGS: [Option<&str>; 4] = [None, Some(NEW_REPLICA), Some(UNDESCRIBED), Some(WITHOUT_OFFSET)];

fn fail_wait(f: &Fixture, error: Option<&'static str>) {
    f.server(0, |server| server.set_failure(error.map(|error| ("WAIT", error))));
}

#[test]
fn a_call_whose_wait_fails_may_have_run_and_leaves_no_lock() {
    let errors = ["BUSY Redis is busy running a script", "LOADING Redis is loading the dataset", UPSTREAM];
    for error in errors {
        for ack in [None, Some(Ack::replicas(1))] {
            Fixture::run(OneAddress, async |f| {
                let builder = ack.into_iter().fold(f.builder(), crate::ClientBuilder::acknowledge);
                let lock = used_client(&f, builder).await.1;
                fail_wait(&f, Some(error));
                let failure = lock.no_wait().acquire().await.unwrap_err();
                assert!(failure.kind() == Unavailable && failure.may_have_changed_server(), "{failure:?}");
                sleep(SECOND).await;
                assert!(!f.has(0, NAME), "{error}");
            });
        }
    }
}

#[test]
fn a_new_client_gets_no_lock_while_wait_fails_beside_a_listed_replica() {
    for listing in LISTINGS {
        Fixture::run(OneAddress, async |f| {
            show_replicas(&f, listing);
            fail_wait(&f, Some(UPSTREAM));
            let lock = unused_lock(&f).await;
            assert_fails(lock.no_wait().acquire().await, Unavailable, "`?replicas=0`");
            fail_wait(&f, None);
            delay_replica(&f, MOMENT * 4);
            let _guard = lock.acquire().await.unwrap();
            assert!(f.has(1, NAME), "{listing:?}");
        });
    }
}

#[test]
fn a_replica_that_appears_while_wait_fails_is_counted() {
    Fixture::run(Standalone, async |f| {
        fail_wait(&f, Some(UPSTREAM));
        let lock = used_lock(&f).await;
        add_replica(&f);
        sleep(SECOND * 10).await;
        assert_fails(lock.no_wait().acquire().await, Unavailable, "upstream failure");
    });
}

#[test]
fn a_refusal_of_the_command_turns_the_wait_off() {
    let refusals = [
        "ERR unknown command 'WAIT', with args beginning with: '1' '250'",
        "NOPERM this user has no permissions to run the 'wait' command",
        "unsupported command 'WAIT'",
        "ERR command is not allowed",
        "ERR Command is not supported",
    ];
    for refusal in refusals {
        for listing in LISTINGS {
            Fixture::run(OneAddress, async |f| {
                show_replicas(&f, listing);
                fail_wait(&f, Some(refusal));
                assert_eq!((count(&used_lock(&f).await), logged(CANNOT_WAIT)), (0, 1), "{refusal}");
            });
        }
    }
}

#[test]
fn without_a_listed_replica_an_error_stops_nothing_and_the_next_trial_follows_soon() {
    for listing in ["", PLACEHOLDER] {
        Fixture::run(OneAddress, async |f| {
            show_replicas(&f, Some(listing));
            fail_wait(&f, Some(UPSTREAM));
            let lock = used_lock(&f).await;
            fail_wait(&f, None);
            sleep(SECOND * 5).await;
            assert_eq!(count(&lock), 1);
        });
    }
}
