//! Calls that are dropped during their work, which can delay the release.

use super::*;

fn finished_work(clients: usize, sale: Sale, duration: Duration) -> usize {
    let holds = AtomicUsize::default();
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, clients).await;
        let results = Arc::default();
        holds.store(sale.count_holds(&peers, duration, &results).await, Relaxed);
        finish(&scene, &results).await;
    });
    holds.into_inner()
}

/// A dropped guard is released at once, so it shows what the lock can do without the delay.
#[test]
fn the_delay_after_dropped_work_leaves_a_hot_lock_most_of_its_goodput() {
    for (clients, rate, limit) in test_size::sample([(4, 200, 1_000), (1, 500, 300), (20, 500, 300)], 3) {
        let [at_once, delayed] = [Wait::Timeout, Wait::TimeoutAroundRun]
            .map(|wait| finished_work(clients, Sale { wait, rate, limit: ms(limit), ..SALE }, SECOND * 6));
        assert!(delayed * 5 >= at_once * 4, "{delayed} of {at_once} holds with {clients} clients");
    }
}
