//! Requests to stop in nested calls.

use std::cell::Cell;
use std::future::pending;

use leasehold::memory::Store;
use leasehold::{AllHeld, Client, ErrorKind, Held, LostReason, Once};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

use super::{LIMIT, MINUTE, SECOND, ask, check_later, close_during, outcome, seconds_until, today};

/// Runs `work` under the lock `outer`, which an operator asks to stop after one second. Returns the output of `work`, and
/// whether it counts as stopped.
async fn ask_during<W: Future>(
    store: &Store,
    client: &Client,
    work: impl FnOnce(Held) -> W,
) -> (W::Output, bool) {
    let outer = client.lock("outer").unwrap();
    let operator = async {
        sleep(SECOND).await;
        ask(&store.client(), "outer").await;
    };
    let done = tokio::join!(Box::pin(timeout(MINUTE, outer.run(work))), operator).0.unwrap().unwrap();
    let is_stopped = done.is_stopped();
    (done.output, is_stopped)
}

#[tokio::test(start_paused = true)]
async fn closing_reaches_a_lock_inside_a_permit() {
    let client = Store::new().client();
    let lock = client.lock("a").unwrap();
    let permits = client.semaphore("pool", 2).unwrap();
    let done = close_during(&client, permits.run(|_| lock.run(check_later))).await.unwrap();
    assert!(done.is_stopped());
    assert_eq!(outcome(done.output), Err(ErrorKind::Closed));
}

#[tokio::test(start_paused = true)]
async fn a_request_reaches_nested_calls_whose_sighting_counts_for_the_enclosing_work() {
    // The nested calls start before or after the request.
    for delay in [0, 2] {
        let store = Store::new();
        let client = store.client();
        let (middle, inner) = (client.lock("middle").unwrap(), client.lock("inner").unwrap());
        let work = async |_| {
            sleep(SECOND * delay).await;
            let done = middle.run(|_| inner.run(async |held| held.stop_requested().await)).await.unwrap();
            assert!(done.is_stopped());
            let done = done.output.unwrap();
            assert_eq!(done.output, "maintenance");
            outcome(Ok(done))
        };
        assert_eq!(ask_during(&store, &client, work).await, (Err(ErrorKind::Stopped), true));
    }
}

#[tokio::test(start_paused = true)]
async fn a_nested_call_that_does_not_check_stops_nothing() {
    let store = Store::new();
    let client = store.client();
    let inner = client.lock("inner").unwrap();
    let work = async |_| outcome(inner.run(|_| sleep(SECOND * 2)).await);
    assert_eq!(ask_during(&store, &client, work).await, (Ok(()), false));
}

#[tokio::test(start_paused = true)]
async fn only_a_sighting_by_the_enclosing_work_itself_exempts_later_calls() {
    let store = Store::new();
    let client = store.client();
    let inner = client.lock("inner").unwrap();
    let work = async |held: Held| {
        let first = outcome(inner.run(check_later).await);
        let second = outcome(inner.run(check_later).await);
        assert!(held.is_stop_requested());
        [first, second, outcome(inner.run(check_later).await)]
    };
    let stopped = Err(ErrorKind::Stopped);
    assert_eq!(ask_during(&store, &client, work).await, ([stopped, stopped, Ok(false)], true));
}

#[tokio::test(start_paused = true)]
async fn a_request_to_a_nested_call_does_not_reach_the_enclosing_work() {
    let store = Store::new();
    let client = store.client();
    let enclosing = client.lock("enclosing").unwrap();
    let work = async |held: Held| {
        assert_eq!(ask_during(&store, &client, check_later).await, (true, true));
        held.is_stop_requested()
    };
    assert_eq!(outcome(Box::pin(enclosing.run(work)).await), Ok(false));
}

#[tokio::test(start_paused = true)]
async fn a_request_reaches_spawned_work_only_in_a_scope() {
    for (is_in_scope, expected) in [(true, (Err(ErrorKind::Stopped), true)), (false, (Ok(false), false))] {
        let store = Store::new();
        let client = store.client();
        let inner = client.lock("inner").unwrap();
        let work = async |held: Held| {
            let call = inner.run_spawned(check_later);
            outcome(if is_in_scope { held.scope(call).await } else { call.await })
        };
        assert_eq!(ask_during(&store, &client, work).await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_passes_into_and_out_of_a_multi_lock() {
    let store = Store::new();
    let client = store.client();
    let all = client.all(["a", "b"]).unwrap();
    let work = async |_| outcome(all.run(async |all| all.stop_requested().await).await);
    assert_eq!(ask_during(&store, &client, work).await, (Err(ErrorKind::Stopped), true));

    let inner = client.lock("inner").unwrap();
    let work = async |_| {
        ask(&store.client(), "b").await;
        assert_eq!(outcome(inner.run(check_later).await), Err(ErrorKind::Stopped));
    };
    assert_eq!(outcome(Box::pin(all.run(work)).await), Err(ErrorKind::Stopped));
}

#[tokio::test(start_paused = true)]
async fn closing_reaches_a_nested_call_of_another_client_but_not_an_enclosing_one() {
    for closes_outer in [true, false] {
        let store = Store::new();
        let (one, two) = (store.client(), store.client());
        let (outer, inner) = (one.lock("outer").unwrap(), two.lock("inner").unwrap());
        let work = async |_| assert_eq!(outcome(inner.run(check_later).await), Err(ErrorKind::Closed));
        let result = outcome(close_during(if closes_outer { &one } else { &two }, outer.run(work)).await);
        assert_eq!(result, if closes_outer { Err(ErrorKind::Closed) } else { Ok(()) });
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_does_not_reach_a_nested_leader() {
    let store = Store::new();
    let client = store.client();
    let election = client.election("leader").unwrap();
    let terms = Cell::new(0);
    let lead = async |held| {
        terms.set(terms.get() + 1);
        assert!(terms.get() > 1 || !check_later(held).await);
        anyhow::Ok(())
    };
    let work = async |_| election.run("me", lead).await.is_ok();
    assert_eq!((ask_during(&store, &client, work).await, terms.get()), ((true, false), 1));
}

#[tokio::test(start_paused = true)]
async fn an_inherited_request_leaves_a_nested_slot_its_other_attempts() {
    let store = Store::new();
    let client = store.client();
    let inner = client.lock("inner").unwrap();
    let slot = today().attempts(2).unwrap();
    let attempt = async || {
        let result = inner.once(&slot, async |held| anyhow::Ok(check_later(held).await)).await.unwrap();
        let Once::Ran(ran) = result else { panic!("the work did not run") };
        ran.record.map(|success| success.attempt()).map_err(|error| error.kind())
    };
    assert_eq!(ask_during(&store, &client, async |_| attempt().await).await, (Err(ErrorKind::Stopped), true));
    assert_eq!(attempt().await, Ok(2));
}

#[tokio::test(start_paused = true)]
async fn a_request_does_not_reach_another_hold_that_the_work_reenters() {
    let store = Store::new();
    let client = store.client();
    let guard = client.lock("other").unwrap().acquire().await.unwrap();
    let (nested, is_stopped) = ask_during(&store, &client, |_| guard.reenter().run(check_later)).await;
    assert_eq!((outcome(nested), is_stopped, guard.stop_reason()), (Ok(false), false, None));
}

#[tokio::test(start_paused = true)]
async fn a_call_that_was_waiting_when_the_enclosing_work_saw_the_request_is_no_checkpoint() {
    for way in ["run", "run_spawned", "once", "multi-lock", "re-entry"] {
        let store = Store::new();
        let client = store.client();
        let inner = client.lock(if way == "re-entry" { "outer" } else { "inner" }).unwrap();
        let all = client.all(["inner", "other"]).unwrap();
        let call = async || match way {
            "run_spawned" => inner.run_spawned(check_later).await.unwrap().output,
            "multi-lock" => {
                all.run(|all| check_later(all.holds().next().unwrap().clone())).await.unwrap().output
            }
            "once" => {
                let slot = today().attempts(2).unwrap();
                let once = inner.once(&slot, async |held| anyhow::Ok(check_later(held).await)).await;
                matches!(once.unwrap(), Once::Ran(ran) if ran.output)
            }
            _ => inner.run(check_later).await.unwrap().output,
        };
        let work = async |held: Held| {
            let calls = held.scope(async { tokio::join!(Box::pin(call()), Box::pin(call())) });
            tokio::join!(calls, held.stop_requested()).0
        };
        assert_eq!(ask_during(&store, &client, work).await, ((true, true), true), "{way}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_that_reenters_is_a_checkpoint_only_after_the_enclosing_work_itself_has_seen_the_request() {
    let store = Store::new();
    let client = store.client();
    let same = client.lock("outer").unwrap();
    let work = async |held: Held| {
        let call = async || outcome(Box::pin(held.scope(same.run(check_later))).await);
        let first = call().await;
        let second = call().await;
        assert!(held.is_stop_requested());
        [first, second, call().await]
    };
    let stopped = Err(ErrorKind::Stopped);
    assert_eq!(ask_during(&store, &client, work).await, ([stopped, stopped, Ok(false)], true));
}

#[tokio::test(start_paused = true)]
async fn a_call_that_reenters_is_stopped_if_it_sees_the_request_through_the_enclosing_held() {
    let store = Store::new();
    let client = store.client();
    let same = client.lock("outer").unwrap();
    let other = client.lock("other").unwrap();
    let work = async |held: Held| {
        let reentered = async |_| {
            held.stop_requested().await;
            assert_eq!(outcome(Box::pin(other.run(check_later)).await), Ok(false), "this is a checkpoint");
        };
        outcome(Box::pin(held.scope(same.run(reentered))).await)
    };
    assert_eq!(ask_during(&store, &client, work).await, (Err(ErrorKind::Stopped), true));
}

#[tokio::test(start_paused = true)]
async fn the_work_of_a_multi_lock_saves_a_checkpoint_during_closing() {
    let client = Store::new().client();
    let all = client.all(["a", "b"]).unwrap();
    let inner = client.lock("inner").unwrap();
    let work = async |all: AllHeld| {
        all.stop_requested().await;
        outcome(inner.run(check_later).await)
    };
    assert_eq!(close_during(&client, all.run(work)).await.unwrap().output, Ok(false));
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_never_checks_is_dropped_when_its_last_call_that_checks_returns() {
    for (is_closing, reason) in [(true, LostReason::Closed), (false, LostReason::SteppedDown)] {
        let store = Store::new();
        let client = store.client();
        let election = client.election("a").unwrap();
        let leader_client = client.clone();
        let (started, mut has_started) = mpsc::unbounded_channel();
        let lead = move |held: Held| {
            let client = leader_client.clone();
            let started = started.clone();
            async move {
                let clean_up = async |name, seconds: u32| {
                    let work = async |held: Held| {
                        held.stop_requested().await;
                        sleep(SECOND * seconds).await;
                    };
                    drop(client.lock(name).unwrap().run(work).await);
                };
                started.send(held).unwrap();
                tokio::join!(Box::pin(clean_up("short", 3)), Box::pin(clean_up("long", 5)));
                pending::<anyhow::Result<()>>().await
            }
        };
        tokio::spawn(async move { election.run("me", lead).await });
        let held = has_started.recv().await.unwrap();
        sleep(SECOND).await;
        let request = async {
            if is_closing { client.close_within(LIMIT).await } else { ask(&store.client(), "a").await }
        };
        let lost = seconds_until(Instant::now(), async { assert_eq!(held.lost().await, reason) });
        assert_eq!(tokio::join!(Box::pin(request), lost).1, 5, "{reason:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn closing_drops_a_leader_that_runs_a_guard_in_its_own_scope() {
    let client = Store::new().client();
    let election = client.election("a").unwrap();
    let inner = client.lock("inner").unwrap();
    let lead = async |held: Held| {
        let guard = inner.acquire().await?;
        let own = guard.held();
        Box::pin(held.scope(own.scope(guard.run(|_| pending::<()>())))).await?.into_output()
    };
    let closed = seconds_until(Instant::now(), close_during(&client, election.run("me", lead)));
    assert_eq!(closed.await, 1);
}
