//! The standard traits of the public types.

use std::time::Duration;

use futures_util::StreamExt as _;
use leasehold::memory::Store;
use leasehold::{CancellationToken, HoldState, LostReason, Schedule, Slot};
use leasehold_fencing::{Holding, Mark, Reissue as _};
use serde_json::{json, to_value};

/// The compiler checks this.
#[test]
fn public_types_are_send_and_sync() {
    const fn check<T: Send + Sync + 'static>() {}
    macro_rules! check_all {
        ($module:path: $($name:ident $(<$($argument:ty),*>)?),* $(,)?) => {{
            use $module as module;
            $(check::<module::$name $(<$($argument),*>)?>();)*
        }};
    }
    check_all!(leasehold:
        Busy, Client, ClientBuilder, Done<()>, Error, ErrorKind, Guard, Held, Lock, Outcome, Token, Tokens);
    check_all!(leasehold::connection: Ack, AnyClient, ConnectionInfo, Credentials, Health, QuorumClient, Topology);
    check_all!(leasehold::election: Election, Leader, Leadership);
    check_all!(leasehold::errors: LostReason, Phase, Refused);
    check_all!(leasehold::holds: HandOff, HoldEnd, HoldState, Owner, States);
    check_all!(leasehold::inspection:
        ClientHolder, Contents, Evicted, FoundKey, Holder, Inspection, Kind, Listing<()>, Remaining, Scan, Seen,
        SeenForeign, SeenHold, SeenRedisson, SeenShares, SeenWaiter, StopOutcome, Watch<()>);
    check_all!(leasehold::jobs:
        FailedAttempt, JobStatus, Missed, Once<(), ()>, Pause, Ran<()>, RunLimit, Schedule, Scheduler, Slot,
        SlotAttempt, Success);
    check_all!(leasehold::locks:
        AllGuard, AllHeld, AllLocks, Barrier, Latch, NumberedPermits, Permit, RwLock, Semaphore);
    check_all!(leasehold::memory: Store);
    check_all!(leasehold::blocking:
        AllGuard, AllHeld, AllLocks, AnyClient, Barrier, Client, Election, FoundKey, Guard, Held, Latch, Leadership,
        Listing<()>, Lock, NumberedPermits, Permit, QuorumClient, RwLock, Scan, Scheduler, Semaphore, States, Watch<()>);
    check_all!(leasehold_fencing:
        FenceError, FencedCommand, FencedObject, Gate, Issuer, IssueError, Mark, Memory<()>, MemoryClaim<()>,
        MySqlFence, MySqlRowFence, ObjectFence, PgFence, PgRowFence, RedisClaim, RedisFence, SqliteFence,
        SqliteRowFence, Verdict, FencedTx<sqlx::Postgres>, FencedTx<sqlx::MySql>, FencedTx<sqlx::Sqlite>,
        SqlClaim<sqlx::Postgres>, RowClaim<sqlx::Postgres, i64>, RepairError<(), ()>);
    check::<leasehold_fencing::Passage<'static>>();
}

#[tokio::test(start_paused = true)]
async fn a_cloned_builder_has_its_own_options() {
    let base = Store::new().builder().prefix("app:");
    let web = base.clone().label("web").connect().await.unwrap();
    let batch = base.connect().await.unwrap();
    let _holds =
        (web.lock("a").unwrap().acquire().await.unwrap(), batch.lock("b").unwrap().acquire().await.unwrap());
    for (name, label) in [("a", Some("web")), ("b", None)] {
        let seen = web.lock(name).unwrap().inspect().await.unwrap();
        assert_eq!(seen.held().unwrap().holder().label(), label);
    }
}

#[tokio::test(start_paused = true)]
async fn the_stream_of_states_ends_with_the_hold() {
    let store = Store::new();
    let client = store.client();
    let guard = client.lock("a").unwrap().acquire().await.unwrap();
    let states = tokio::spawn(guard.states().collect::<Vec<_>>());
    assert!(store.disconnect(&client));
    let states = states.await.unwrap();
    assert!(
        matches!(states[..], [HoldState::AtRisk { .. }, HoldState::Lost(LostReason::Unreachable)]),
        "{states:?}"
    );
    assert_eq!(guard.states().next().await, None);
}

#[tokio::test(start_paused = true)]
async fn a_leadership_can_be_used_like_a_guard_for_fencing() {
    let leadership = Store::new().client().election("a").unwrap().campaign("me").await.unwrap();
    let refused = Holding::token(&leadership);
    let ahead = Mark::new(refused.sequence() + 5, [7; 16]);
    assert!(leadership.reissue(&refused, ahead).await.unwrap().sequence() > ahead.sequence());
}

#[tokio::test(start_paused = true)]
async fn the_failure_of_a_scheduled_job_includes_its_causes() {
    let lock = Store::new().client().lock("a").unwrap();
    let scheduler = lock.scheduler(Slot::cron(Schedule::new("@daily", "UTC").unwrap())).unwrap();
    let stop = CancellationToken::new();
    let mut runs = 0;
    let work = async |_, _| {
        runs += 1;
        stop.cancel();
        Err(anyhow::anyhow!("disk full").context("writing the report"))
    };
    scheduler.until(stop.clone()).run_mut(work).await.unwrap();
    let job = lock.job_status().await.unwrap().unwrap();
    assert_eq!((runs, job.last_failure().unwrap().error()), (1, Some("writing the report: disk full")));
}

#[tokio::test(start_paused = true)]
async fn snapshots_serialize_with_stable_fields() {
    let store = Store::new();
    let client = store.builder().label("web").connect().await.unwrap();
    let election = client.election("a").unwrap();
    let lock = client.lock("a").unwrap();
    let free =
        json!({"state": "free", "holder": null, "remaining_ms": null, "waiters": 0, "foreign_type": null});
    assert_eq!(to_value(lock.inspect().await.unwrap()).unwrap(), free);

    let leadership = election.campaign("10.0.0.7").await.unwrap();
    tokio::time::sleep(Duration::from_millis(500)).await;
    let leader = election.leader().await.unwrap().unwrap();
    let holder = json!({
        "owner": leadership.owner_id(), "token": leadership.term(), "label": "web", "host": leader.holder().host(),
        "process": std::process::id(), "held_for_ms": 500, "lease_ms": 30_000,
    });
    assert_eq!(
        to_value(leader).unwrap(),
        json!({"term": leadership.term(), "value": "10.0.0.7", "holder": holder})
    );
    let held = json!({"state": "held", "holder": holder, "remaining_ms": 29_500, "waiters": 0, "foreign_type": null});
    assert_eq!(to_value(lock.inspect().await.unwrap()).unwrap(), held);
    let ready = json!({
        "ready": true, "reachable": true, "push_working": true, "holds": 1, "holds_at_risk": 0, "replicas": 0,
        "error": null,
    });
    assert_eq!(to_value(client.health().await).unwrap(), ready);

    let permits = client.semaphore("b", 5).unwrap();
    let _two = permits.acquire_many(2).await.unwrap();
    let shares = to_value(permits.inspect().await.unwrap()).unwrap();
    assert_eq!([&shares["used"], &shares["size"], &shares["holds"][0]["permits"]], [2, 5, 2]);

    store.disconnect_all();
    let health = client.health().await;
    assert_eq!(to_value(&health).unwrap()["error"], health.error().unwrap().to_string());
}
