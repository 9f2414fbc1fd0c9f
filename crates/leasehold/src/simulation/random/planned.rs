//! An operator fails over to the only replica, while the callers of each client compete for new locks.
//!
//! With Sentinel, the old primary still grants locks after the promotion, and the new one has no replica to wait for.

use std::pin::pin;
use std::time::Duration;

use futures_util::future::try_join_all;
use leasehold_testkit::Event;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::fleet::{Fleet, Member};
use crate::simulation::history::{History, Share, tolerate};
use crate::simulation::ms;
use crate::simulation::world::{Deployment, Failover, Layout, World};

/// The hash tag of the locks.
const TAG: &str = "a";

/// Longer than a client takes to count a replica that has relapsed several times.
const PROTECTION_LIMIT: Duration = Duration::from_secs(600);

/// The locks of each client. Their first calls are spread over the failover.
const LOCKS: u64 = 30;

const CALLERS_PER_LOCK: usize = 4;

pub(super) async fn fail_over(world: &World, history: &History, fleet: &Fleet, deployment: &mut Deployment) {
    let shard = deployment.shard_of(TAG);
    let deadline = world.now() + PROTECTION_LIMIT;
    let is_protected = fleet.protection.wait(deployment.replica_of(shard), TAG, deadline).await;
    assert!(is_protected, "a client does not count a healthy replica");
    let mut callers = Vec::new();
    for member in &fleet.members {
        for number in 0..LOCKS {
            let name = format!("{{{TAG}}}{}-{number}", member.process.name);
            for _ in 0..CALLERS_PER_LOCK {
                callers.push(start_caller(world, history, member, &name, ms(number * 30)));
            }
        }
    }
    let how = if deployment.layout == Layout::Sentinel { Failover::Forced } else { Failover::Planned };
    history.note(Event::Note { text: format!("Failover({how:?}) by an operator") });
    deployment.fail_over(shard, how).await;
    let finished = timeout(fleet.plan.progress_limit(), try_join_all(callers)).await;
    finished.expect("a call did not return after the failover").unwrap();
}

/// Starts a call soon after `delay`. After a moment, its caller drops it or does not poll it for a while.
fn start_caller(
    world: &World,
    history: &History,
    member: &Member,
    name: &str,
    delay: Duration,
) -> JoinHandle<()> {
    let mut rng = world.rng();
    let lock = member.client.lock(name).unwrap();
    let history = history.clone();
    let process = member.process.clone();
    member.process.spawn(async move {
        sleep(delay + ms(rng.u64(..100))).await;
        let mut call = pin!(async {
            let mut operation = history.begin(&process, lock.name(), Share::LOCK);
            let guard = tolerate(lock.acquire().await)?;
            operation.acquired(&guard);
            operation.work_for(ms(300)).await;
            drop(operation);
            tolerate(guard.release().await)
        });
        if timeout(ms(rng.u64(..300)), &mut call).await.is_err() && rng.u8(..3) > 0 {
            sleep(ms(rng.u64(..600))).await;
            let _ = call.await;
        }
    })
}
