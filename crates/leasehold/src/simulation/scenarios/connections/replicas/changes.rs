//! A change that has reported success survives a failover.

use super::*;
use crate::simulation::world::RequestFault;
use crate::{Guard, Slot, StopOutcome};

const LAG: Duration = ms(300);

#[derive(Debug, Clone, Copy)]
enum Change {
    Pause,
    Resume,
    Forget,
    Retry,
    Stop,
    Resize,
    CloseLatch,
    CountDown,
    OpenBarrier,
}

fn slot() -> Slot {
    Slot::every(LONG * 100).unwrap().attempts(1).unwrap()
}

impl Change {
    const ALL: [Self; 9] = [
        Self::Pause,
        Self::Resume,
        Self::Forget,
        Self::Retry,
        Self::Stop,
        Self::Resize,
        Self::CloseLatch,
        Self::CountDown,
        Self::OpenBarrier,
    ];

    /// Returns the hold that the change needs, if any.
    async fn prepare(self, client: &Client) -> Option<Guard> {
        let lock = client.lock(NAME).unwrap();
        match self {
            Self::Pause | Self::Forget => drop(lock.register_job(&slot()).await.unwrap()),
            Self::Resume => {
                lock.register_job(&slot()).await.unwrap();
                lock.pause_job("", None).await.unwrap();
            }
            Self::Retry => drop(lock.once(&slot(), async |_| Err::<(), _>("failed")).await.unwrap()),
            Self::Stop => return Some(hold(&lock).await),
            Self::CountDown => client.latch(NAME).unwrap().try_close(2).await.unwrap().unwrap(),
            Self::Resize | Self::CloseLatch | Self::OpenBarrier => {}
        }
        None
    }

    async fn make(self, client: &Client) {
        let lock = client.lock(NAME).unwrap();
        match self {
            Self::Pause => lock.pause_job("", None).await.unwrap(),
            Self::Resume => assert!(lock.resume_job().await.unwrap()),
            Self::Forget => assert!(lock.forget_job().await.unwrap()),
            Self::Retry => assert!(lock.retry_job(None).await.unwrap().is_some()),
            Self::Stop => {
                let seen = lock.inspect().await.unwrap();
                assert_eq!(lock.request_stop(&seen, "why").await.unwrap(), StopOutcome::Requested);
            }
            Self::Resize => client.semaphore(NAME, 1).unwrap().resize(5).await.unwrap(),
            Self::CloseLatch => client.latch(NAME).unwrap().try_close(1).await.unwrap().unwrap(),
            Self::CountDown => assert_eq!(client.latch(NAME).unwrap().count_down().await.unwrap(), 1),
            Self::OpenBarrier => {
                let barrier = client.barrier(NAME, 2).unwrap();
                let mut first = Box::pin(barrier.wait());
                assert_pending(LAG * 4, &mut first).await;
                // The first party learns of the opening from a grant.
                let last = async { join!(barrier.wait(), std::future::pending::<()>()) };
                tokio::select! {
                    biased;
                    passed = first => passed.unwrap(),
                    _ = last => {}
                }
            }
        }
    }

    async fn is_in_effect(self, f: &Fixture, client: &Client) -> bool {
        let lock = client.lock(NAME).unwrap();
        match self {
            Self::Pause => lock.job_status().await.unwrap().unwrap().pause().is_some(),
            Self::Resume => lock.job_status().await.unwrap().unwrap().pause().is_none(),
            Self::Forget => lock.job_status().await.unwrap().is_none(),
            Self::Retry => lock.job_status().await.unwrap().unwrap().is_retry_waiting(),
            Self::Stop => lock.inspect().await.unwrap().held().unwrap().stop_reason().is_some(),
            Self::Resize => client.semaphore(NAME, 1).unwrap().available().await.unwrap() == 5,
            Self::CloseLatch | Self::CountDown => client.latch(NAME).unwrap().count().await.unwrap() == 1,
            // A party that is still queued would count towards the next opening.
            Self::OpenBarrier => f.deployment.leftovers(&[NAME]).iter().all(|key| !key.ends_with(":queue")),
        }
    }
}

#[test]
fn each_change_survives_a_failover_with_a_lagging_replica_unless_the_wait_is_off() {
    for change in Change::ALL {
        for ack in [None, Some(Ack::none())] {
            Fixture::run(OneAddress, async |mut f| {
                let client =
                    f.connect(ack.into_iter().fold(f.builder(), crate::ClientBuilder::acknowledge)).await;
                let _guard = change.prepare(&client).await;
                sleep(SECOND * 3).await;
                delay_replica(&f, LAG);
                change.make(&client).await;
                f.deployment.crash_and_promote(0);
                let is_in_effect = change.is_in_effect(&f, &f.connect(f.builder()).await).await;
                assert_eq!(is_in_effect, ack.is_none(), "{change:?}");
            });
        }
    }
}

#[test]
fn a_pause_and_a_request_to_stop_work_on_a_full_server() {
    for change in [Change::Pause, Change::Stop] {
        Fixture::run(OneAddress, async |f| {
            let client = f.connect(f.builder()).await;
            let _guard = change.prepare(&client).await;
            f.server(0, |server| server.set_full(true));
            change.make(&client).await;
            assert!(change.is_in_effect(&f, &client).await && count(&client.lock(NAME).unwrap()) == 1);
        });
    }
}

#[test]
fn a_change_pauses_for_a_frozen_replica() {
    Fixture::run(OneAddress, async |f| {
        let client = used_client(&f, f.builder()).await.0;
        f.freeze(1..2, true);
        let mut change = Box::pin(Change::Resize.make(&client));
        assert_pending(PAUSE.saturating_sub(MOMENT), &mut change).await;
        within(MOMENT * 3, change).await;
    });
}

/// The repeated request writes nothing, and uses a new connection.
#[test]
fn a_repeated_request_also_waits_for_the_replica() {
    for request in ["change", "acquire"] {
        Fixture::run(OneAddress, async |f| {
            let (client, lock) = used_client(&f, f.builder()).await;
            delay_replica(&f, LAG);
            let mut lose_wait = Some(RequestFault::Lost);
            f.world.network().on_request(f.process.host, move |name| lose_wait.take_if(|_| name == b"WAIT"));
            let _guard = if request == "change" {
                Change::CloseLatch.make(&client).await;
                None
            } else {
                Some(hold(&lock).await)
            };
            assert!(f.has(1, NAME), "{request}");
        });
    }
}

#[test]
fn a_count_down_that_may_have_run_counts_once_through_a_long_outage() {
    Fixture::run(OneAddress, async |mut f| {
        let client = f.connect(f.builder()).await;
        Change::CountDown.prepare(&client).await;
        f.tap().plans.push(("change", Box::new([Fault::LoseReply].into_iter())));
        let outage = async {
            sleep(ms(10)).await;
            f.deployment.restart(0, SECOND * 35, true).await;
        };
        join!(Change::CountDown.make(&client), outage);
        assert!(Change::CountDown.is_in_effect(&f, &client).await);
    });
}

#[test]
fn a_party_whose_grant_a_failover_has_undone_waits_for_the_next_opening() {
    Fixture::run(OneAddress, async |mut f| {
        let barrier = f.connect(f.builder()).await.barrier(NAME, 2).unwrap();
        let other = f.connect(f.builder()).await.barrier(NAME, 2).unwrap();
        let mut first = Box::pin(barrier.wait());
        assert_pending(SECOND, &mut first).await;
        delay_replica(&f, LAG);
        assert_pending(MOMENT, async {
            tokio::select! { _ = &mut first => {}, _ = other.wait() => {} }
        })
        .await;
        f.deployment.crash_and_promote(0);
        assert_pending(SECOND * 10, &mut first).await;
        let (first, last) = within(MOMENT, async { join!(first, other.wait()) }).await;
        first.and(last).unwrap();
    });
}

#[test]
fn a_party_that_has_passed_before_a_late_acknowledgement_does_not_queue_again() {
    Fixture::run(OneAddress, async |f| {
        let builder = || f.builder().acknowledge(Ack::replicas(1));
        let barrier = f.connect(builder()).await.barrier(NAME, 2).unwrap();
        let other = f.connect(builder()).await.barrier(NAME, 2).unwrap();
        let mut first = Box::pin(barrier.wait());
        assert_pending(SECOND, &mut first).await;
        f.freeze(1..2, true);
        // The last party's acknowledgement times out, and that of the first, which is polled later, does not.
        let mut last = Box::pin(other.wait());
        assert_pending(SECOND * 3 / 2, &mut last).await;
        f.freeze(1..2, false);
        let (first, last) = within(SECOND * 5, async { join!(first, last) }).await;
        first.and(last).unwrap();
    });
}

#[test]
fn a_request_to_stop_that_is_obeyed_but_not_acknowledged_fails() {
    Fixture::run(OneAddress, async |f| {
        let lock = used_client(&f, f.builder().acknowledge(Ack::replicas(1))).await.1;
        let guard = hold(&lock).await;
        let seen = lock.inspect().await.unwrap();
        f.freeze(1..2, true);
        let obey = async {
            guard.stop_requested().await;
            release(guard).await;
        };
        let error = join!(lock.request_stop(&seen, "why"), obey).0.unwrap_err();
        assert!(error.may_have_changed_server());
        assert!(error.to_string().contains("0 of 1 replicas acknowledged"), "{error}");
    });
}
