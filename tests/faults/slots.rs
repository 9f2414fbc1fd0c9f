//! Slots under random faults in messages, connections and the server.

use leasehold_testkit::{Proxy, Server};
use leasehold_tests::rng::Rng;
use leasehold_tests::slots::{Confirmation, SlotWorkload};
use leasehold_tests::{builder_through, is_full_run, ms};
use tokio::time::sleep;

use crate::TIMEOUT;
use crate::random::{for_each_seed, inject_message_faults};
use crate::summary::report;
use crate::worker::LEASE;

async fn run(seed: u64) {
    let (server, mut rng) = (Server::dedicated().await, Rng::new(seed));
    let proxies = [(); 3].map(|()| Proxy::to(&server));
    let mut clients = Vec::new();
    for proxy in &proxies {
        let builder = builder_through(proxy.detour(), &server).lease(LEASE).command_timeout(ms(200));
        clients.push(builder.retry(ms(10), ms(100), ms(10)).connect_lazy().unwrap());
        inject_message_faults(proxy, &mut rng, 60, 20);
    }
    let mut workload = SlotWorkload::start(&clients, &mut rng).await;
    let (mut admin, rounds) = (server.admin().await, if is_full_run() { 25 } else { 5 });
    for round in 0..rounds {
        workload.wait_for_slots(5).await;
        match round % 5 {
            0 => proxies.iter().for_each(Proxy::cut),
            1 => drop(admin.call(&["SCRIPT", "FLUSH"]).await),
            2 => drop(admin.call(&["CLIENT", "KILL", "TYPE", "pubsub"]).await),
            3 => drop(admin.call(&["CLIENT", "PAUSE", "250", "WRITE"]).await),
            _ => {
                server.pause().await;
                sleep(LEASE).await;
                server.resume().await;
            }
        }
    }
    workload.wait_for_slots(5).await;
    for proxy in &proxies {
        proxy.on_request(|_| None);
        proxy.on_push(|_| None);
    }
    for proxy in &proxies {
        proxy.wait_until_drained(TIMEOUT).await;
    }
    let runs = workload.finish(Confirmation::AnyReport).await;
    report("slots", rounds + proxies.iter().map(|proxy| proxy.counts().faults).sum::<usize>(), runs, 1);
}

#[tokio::test]
async fn no_slot_runs_after_its_success_under_random_faults() {
    for_each_seed("slots", 1, run).await;
}
