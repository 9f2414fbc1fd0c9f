//! Closing a client while blocking work runs. `work/closing.rs` covers work that has never checked for a request.

use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use leasehold::blocking::{Client, Held};
use leasehold::{CancellationToken, ErrorKind, Once, Schedule, Slot};
use leasehold_tests::log::Log;

use super::{SOON, run, two_clients};

/// Runs `call`, and closes `client` from another thread once `call` has invoked its argument.
fn close_during<T>(client: &Client, limit: Duration, call: impl FnOnce(&dyn Fn()) -> T) -> T {
    let (start_closing, may_close) = mpsc::channel();
    thread::scope(|threads| {
        threads.spawn(move || {
            may_close.recv().unwrap();
            client.close_within(limit);
        });
        call(&move || start_closing.send(()).unwrap())
    })
}

/// Work that has checked, and saves a checkpoint under another lock after the request.
fn stop_and_save(client: &Client, held: &Held, start_closing: &dyn Fn()) {
    assert!(!held.is_stop_requested());
    start_closing();
    assert!(held.stop_requested().is_some());
    let saved = client.lock("checkpoint").unwrap().run(|held| held.is_stop_requested()).unwrap();
    assert!(!saved.into_output().unwrap() && held.is_held());
}

#[test]
fn work_that_checks_saves_a_checkpoint_and_is_reported_as_closed() {
    let (_server, one, two) = two_clients();
    let done = close_during(&one, SOON * 2, |start_closing| {
        one.lock("a").unwrap().run(|held| stop_and_save(&one, &held, start_closing)).unwrap()
    });
    assert_eq!(done.into_output().unwrap_err().kind(), ErrorKind::Closed);

    let slot = Slot::named("today", leasehold_tests::WEEK).unwrap();
    let once = close_during(&two, SOON * 2, |start_closing| {
        two.lock("a").unwrap().no_wait().once(&slot, |held| {
            stop_and_save(&two, &held, start_closing);
            anyhow::Ok(())
        })
    });
    let Once::Ran(ran) = once.unwrap() else { panic!("the work did not run") };
    assert_eq!(ran.record.unwrap_err().kind(), ErrorKind::Closed);
}

#[test]
fn a_leader_campaigns_again_after_an_error_and_returns_ok_at_closing() {
    let log = Log::capture();
    let (_server, one, two) = two_clients();
    let election = one.election("a").unwrap();
    let mut terms = 0;
    let result = close_during(&one, SOON * 2, |start_closing| {
        election.run("me", |held| {
            terms += 1;
            if terms == 1 {
                return Err("disk full");
            }
            stop_and_save(&one, &held, start_closing);
            Ok(())
        })
    });
    result.unwrap();
    let errors = log.errors();
    assert!(terms == 2 && errors.len() == 1 && errors[0].contains("disk full"), "{terms} {errors:?}");
    assert!(two.inspect("a").unwrap().is_free());
    assert_eq!(election.run("me", |_| anyhow::Ok(())).unwrap_err().kind(), ErrorKind::Closed);
}

#[test]
fn a_scheduled_run_is_handed_over() {
    let (server, one, two) = two_clients();
    // The next occurrence must not come during the test, so the job runs once a minute.
    let now = run(async { server.admin().await.call(&["TIME"]).await.array()[0].int() });
    let slot = Slot::cron(Schedule::new(&format!("{} * * * * *", (now + 3) % 60), "UTC").unwrap());
    let scheduler = |client: &Client| client.lock("a").unwrap().scheduler(slot.clone()).unwrap();
    let mut attempts = Vec::new();
    let result = close_during(&one, SOON / 2, |start_closing| {
        scheduler(&one).run(|held, attempt| {
            attempts.push((attempt.slot(), attempt.number()));
            stop_and_save(&one, &held, start_closing);
            anyhow::Ok(())
        })
    });
    result.unwrap();
    assert!(two.lock("a").unwrap().job_status().unwrap().unwrap().is_handed_over());

    let finished = CancellationToken::new();
    let result = scheduler(&two).until(finished.clone()).run(|_, attempt| {
        attempts.push((attempt.slot(), attempt.number()));
        finished.cancel();
        anyhow::Ok(())
    });
    result.unwrap();
    assert!(matches!(&attempts[..], [first, second] if first == second), "{attempts:?}");
}
