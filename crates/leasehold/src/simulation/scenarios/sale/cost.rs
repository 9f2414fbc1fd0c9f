//! What a sale costs the server, and how many holds it gives.

use super::*;
use crate::Ack;
use crate::ClientBuilder;
use crate::simulation::world::Host;

/// Returns the commands and the holds in 300 ms of a sale, once its crowds have formed.
fn measure(layout: Layout, ack: Option<Ack>, clients: usize, sale: Sale) -> (usize, usize) {
    let measured = Mutex::new((0, 0));
    Scene::run(layout, async |scene| {
        let mut peers = Vec::new();
        for _ in 0..clients {
            let builder = ack.into_iter().fold(scene.deployment.builder(), ClientBuilder::acknowledge);
            peers.push(scene.peer("shop", builder).await);
        }
        let results = Arc::default();
        sale.run(&peers, sale.time_to_form_crowds(), &results).await;
        let commands = count_commands(&scene, &peers);
        let holds = sale.count_holds(&peers, ms(300), &results).await;
        *measured.lock() = (commands.load(Relaxed), holds);
        finish(&scene, &results).await;
    });
    measured.into_inner()
}

fn assert_cost_follows_the_holds(layout: Layout, clients: usize, sale: Sale) {
    // With a fixed count, a refusal also needs a probe of the replicas.
    let ack = (layout == Layout::Sentinel).then(|| Ack::replicas(1));
    let (commands, holds) = measure(layout, ack, clients, sale);
    let (more_commands, more_holds) = measure(layout, ack, clients, Sale { rate: sale.rate * 10, ..sale });
    let case = format!(
        "{sale:?} on {layout:?}: {commands} and {more_commands} commands, {holds} and {more_holds} holds"
    );
    println!("{case}");
    assert!(more_commands * 10 <= commands * 12, "{case}");
    // The measurement can begin or end in the middle of two holds.
    assert!(more_holds + 2 >= holds && holds >= 17, "{case}");
}

#[test]
fn ten_times_the_arrivals_at_many_clients_cause_hardly_more_commands() {
    let full_size = (50, Sale { rate: 3_000, hold_time: ms(2), ..SALE });
    let (clients, sale) = test_size::choose((10, SALE), full_size, full_size);
    assert_cost_follows_the_holds(Layout::Standalone, clients, sale);
}

#[test]
fn the_commands_follow_the_holds_for_every_primitive_and_way_to_wait() {
    let cases = [
        (Layout::Standalone, Primitive::Lock, Wait::OwnOptions),
        (Layout::Standalone, Primitive::Lock, Wait::MaxWaiters(8)),
        (Layout::Standalone, Primitive::Permits(1, 2), Wait::TimeLimit),
        (Layout::Standalone, Primitive::Permits(1, 2), Wait::MaxWaiters(80)),
        (Layout::Cluster, Primitive::Permits(1, 2), Wait::Timeout),
        (Layout::Cluster, Primitive::Writer, Wait::TimeLimit),
        (Layout::Sentinel, Primitive::Lock, Wait::TimeLimit),
    ];
    for (layout, primitive, wait) in test_size::sample(cases, cases.len()) {
        assert_cost_follows_the_holds(layout, 1, Sale { primitive, wait, rate: 1_300, ..SALE });
    }
}

/// The oldest call is always about to be dropped, and could not finish its work.
#[test]
fn work_under_a_timeout_keeps_finishing() {
    // The wait for a replica adds a round trip to each hand-over.
    for (layout, ack, at_least) in [
        (Layout::Standalone, None, 23),
        (Layout::Cluster, Some(Ack::none()), 20),
        (Layout::Cluster, None, 18),
    ] {
        let (_, holds) = measure(layout, ack, 4, Sale { wait: Wait::Timeout, ..SALE });
        assert!(holds >= at_least, "{holds} holds on {layout:?}");
    }
}

#[test]
fn a_large_semaphore_stays_busy_for_a_near_and_for_a_distant_client() {
    let permits = test_size::choose(100, 250, 250);
    for distance in test_size::sample([ms(10), ms(0)], 2) {
        Scene::run(Layout::Standalone, async |scene| {
            scene.world.network().distances.push((Host::Server(0), distance));
            let peers = peers(&scene, 1).await;
            let sale = Sale {
                primitive: Primitive::Permits(1, permits),
                rate: permits * 12,
                hold_time: ms(250),
                ..SALE
            };
            let results = Arc::default();
            sale.run(&peers, SECOND + sale.time_to_form_crowds(), &results).await;
            // A permit is unused during the release and the claim.
            let cycle = sale.hold_time + (distance * 2 + ms(2)) * 2;
            let holds = sale.count_holds(&peers, cycle * 2, &results).await;
            let possible = 2 * permits as usize;
            assert!(holds >= possible * 9 / 10, "{holds} holds at a distance of {distance:?}");
            finish(&scene, &results).await;
        });
    }
}

#[test]
fn calls_that_wait_for_a_slow_server_move_to_the_crowd() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 1).await;
        let results = Arc::default();
        // Opens the push connection.
        SALE.run(&peers, ms(5), &results).await;
        sleep(SECOND).await;
        scene.world.network().machines[0].request_cost = ms(1);
        let sale = Sale { rate: 3_000, limit: ms(500), ..SALE };
        sale.run(&peers, ms(1_500), &results).await;
        let commands = count_commands(&scene, &peers);
        let holds = sale.count_holds(&peers, ms(300), &results).await;
        assert!(holds >= 20 && commands.load(Relaxed) <= 60, "{holds} holds and {commands:?} commands");
    });
}
