//! A service that starts before its server.

use std::time::Duration;

use tokio::join;
use tokio::time::timeout;

use super::scene::Scene;
use crate::ErrorKind;
use crate::simulation::engine::rig::{hold, release};
use crate::simulation::ms;
use crate::simulation::world::{Layout, Process};

const OUTAGE: Duration = ms(20_000);

#[test]
fn connect_waits_for_the_server_if_asked_to() {
    Scene::run(Layout::Standalone, async |mut scene| {
        let process = Process::start(&scene.world, "a", 1.0);
        let builder = scene.deployment.builder();
        let connect =
            |limit| Box::pin(builder.clone().wait_for_server(limit).connect_in(process.environment(true)));
        let ((), impatient, patient) = join!(biased; scene.deployment.restart(0, OUTAGE, false), connect(OUTAGE / 2), connect(OUTAGE * 2));
        let error = impatient.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable);
        assert!(
            error.elapsed().unwrap() >= OUTAGE / 2 && error.to_string().contains("cannot connect"),
            "{error}"
        );
        release(hold(&patient.unwrap().lock("a").unwrap()).await).await;
    });
}

#[test]
fn a_quorum_client_waits_for_a_majority() {
    Scene::run(Layout::Quorum(3), async |scene| {
        (0..2).for_each(|server| drop(scene.world.network().kill(server)));
        let builder = scene.deployment.quorum_builder().wait_for_server(Duration::MAX);
        let mut connecting = Box::pin(scene.quorum_peer("a", builder));
        assert!(timeout(OUTAGE, &mut connecting).await.is_err());
        scene.deployment.start_again(0, None);
        assert!(timeout(OUTAGE, connecting).await.is_ok());
    });
}
