//! Compares the model with a real server on the requests of a simulation.

use leasehold_model::Server;
use leasehold_model::compare::{replay, start};

use super::plan::{Plan, Severity};
use super::simulate;
use crate::base::test_size;
use crate::simulation::world::{Deployment, Layout, World};

#[test]
fn real_redis_answers_the_simulated_clients_as_the_model_does() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    // `start` prints a notice if the model does not follow this server's version.
    if runtime.block_on(async { start().await.is_none() }) {
        return;
    }
    // One seed with faults in the clients, and one without faults.
    for seed in test_size::sample([16, 8], 2) {
        let program = World::run(seed, async |world| {
            let plan = Plan::new(seed, &mut world.rng());
            assert!(
                plan.layout == Layout::Standalone
                    && matches!(plan.severity, Severity::None | Severity::Clients)
            );
            let deployment = Deployment::start(&world, plan.layout);
            world.network().with_server(0, Server::start_recording);
            simulate(&world, plan, deployment).await;
            world.network().with_server(0, Server::take_recording).unwrap()
        });
        let frames = runtime.block_on(replay(&program));
        println!("seed {seed}: {frames} replies and messages agree");
        assert!(frames > 1_000, "only {frames} frames were compared");
    }
}
