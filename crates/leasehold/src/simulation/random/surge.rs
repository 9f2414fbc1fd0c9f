//! One client asks for many different locks, faster than the servers can answer.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::fleet::Member;
use crate::simulation::history::{History, Share, tolerate};
use crate::simulation::ms;
use crate::simulation::world::World;

const CALLS: u32 = 150;
const INTERVAL: Duration = ms(4);
const REQUEST_COST: Duration = ms(10);

/// Returns when the servers are fast again. Some of the calls may still be running.
pub(super) async fn run(world: &World, history: &History, member: &Member) {
    let set_cost = |cost| world.network().machines.iter_mut().for_each(|machine| machine.request_cost = cost);
    set_cost(REQUEST_COST);
    let mut rng = world.rng();
    for call in 0..CALLS {
        let name = format!("order {call}");
        let [limit, dropped_after] = [(); 2].map(|()| ms(rng.u64(..1_000)));
        let lock = member.client.lock(&name).unwrap().max_wait(limit);
        let mut operation = history.begin(&member.process, &name, Share::LOCK);
        member.process.spawn(async move {
            let Some(guard) = timeout(dropped_after, lock.acquire()).await.ok().and_then(tolerate) else {
                return;
            };
            operation.acquired(&guard);
            operation.work_for(ms(2)).await;
            drop(operation);
        });
        sleep(INTERVAL).await;
    }
    sleep(ms(500)).await;
    set_cost(Duration::ZERO);
}
