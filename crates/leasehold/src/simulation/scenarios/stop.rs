//! How soon a request to stop reaches its holder.

use std::time::Duration;

use tokio::join;
use tokio::time::sleep;

use super::handle::Kind;
use super::scene::Scene;
use crate::simulation::ms;
use crate::simulation::world::{Layout, PushFault};
use crate::{Client, Held, StopOutcome};

const LEASE: Duration = Duration::from_secs(30);

/// Returns the time from the request until the holder learns of it.
async fn ask(scene: &Scene, operator: &Client, held: &Held) -> Duration {
    let seen = operator.inspect(held.lock()).await.unwrap();
    let started = scene.world.now();
    let request = async {
        let outcome = match seen.as_lock() {
            Some(lock) => operator.lock(held.lock()).unwrap().request_stop(&lock, "why").await,
            None => operator.rw_lock(held.lock()).unwrap().request_stop(&seen.holds()[0], "why").await,
        };
        assert_eq!(outcome.unwrap(), StopOutcome::Requested);
    };
    let delivery = async {
        assert_eq!(held.stop_requested().await, "why");
        scene.world.now().saturating_sub(started)
    };
    join!(biased; request, delivery).1
}

#[test]
fn request_is_pushed_and_a_lost_message_delays_it_until_the_next_renewal() {
    for (layout, kind) in [Layout::Standalone, Layout::Cluster]
        .into_iter()
        .flat_map(|layout| [(layout, Kind::Lock), (layout, Kind::Reader)])
    {
        Scene::run(layout, async |scene| {
            scene.world.network().latency = 1..=1;
            let holder = scene.peer("holder", scene.deployment.builder()).await;
            let operator = scene.peer("operator", scene.deployment.builder()).await;
            // This opens the connection that waits for replicas.
            assert!(operator.client().health().await.is_ready());
            let first = holder.handle("a", kind, LEASE).acquire().await.unwrap();
            sleep(ms(2_500)).await;
            // The server does not have the script yet, which adds a round trip, and in the cluster one to the replica.
            let limit = if layout == Layout::Cluster { ms(6) } else { ms(4) };
            assert!(ask(&scene, operator.client(), &first.guard).await <= limit);
            first.release().await.unwrap();

            let second = holder.handle("a", kind, LEASE).acquire().await.unwrap();
            sleep(ms(2_500)).await;
            assert!(!second.guard.is_stop_requested());
            scene.world.network().on_push(holder.process.host, || Some(PushFault::Lost));
            let delay = ask(&scene, operator.client(), &second.guard).await;
            assert!((ms(100)..LEASE / 3).contains(&delay), "{delay:?}");
            sleep(LEASE * 3).await;
            assert!(second.guard.is_held());
        });
    }
}
