//! The other callers of a lock that has a crowd.

use super::*;

/// Makes `count` calls one after another, and returns how many of them are served.
async fn quiet_calls(peer: &Peer, sale: Sale, count: u32) -> usize {
    let results = SharedResults::default();
    for number in 0..count {
        sale.call(peer.clone(), number, results.clone()).await;
        sleep(ms(37)).await;
    }
    results.lock().holds
}

#[test]
fn a_quiet_client_is_served_beside_many_busy_ones() {
    Scene::run(Layout::Standalone, async |scene| {
        let busy_clients: u32 = test_size::choose(20, 100, 100);
        let peers = peers(&scene, 1 + busy_clients as usize).await;
        let sale = Sale {
            rate: 1_000 + 17 * busy_clients,
            limit: ms(600),
            hold_time: ms(200) / busy_clients,
            ..SALE
        };
        let results = Arc::default();
        assert_eq!(sale.during(&peers[1..], &results, quiet_calls(&peers[0], sale, 5)).await, 5);
        finish(&scene, &results).await;
    });
}

/// Delegates would each take a turn, and one round would outlast the quiet client's limit.
#[test]
fn a_quiet_client_is_served_in_a_mild_overload() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 21).await;
        let sale = Sale { rate: 20, limit: SECOND, hold_time: ms(100), ..SALE };
        let served = sale.during(&peers[1..], &Arc::default(), quiet_calls(&peers[0], sale, 15)).await;
        assert!(served >= 3, "{served} of 15 calls");
    });
}

#[test]
fn clients_alternate_however_many_calls_they_have() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 2).await;
        let [busy, busier] = [SharedResults::default(), SharedResults::default()];
        let holds = async |sale: Sale, peer, results| {
            sale.run(peer, ms(500), results).await;
            sale.count_holds(peer, ms(600), results).await
        };
        let (fewer, more) = tokio::join!(
            biased;
            holds(Sale { rate: 500, ..SALE }, &peers[..1], &busy),
            holds(Sale { rate: 3_000, ..SALE }, &peers[1..], &busier)
        );
        assert!(fewer >= 20 && fewer.abs_diff(more) <= 1, "{fewer} and {more} holds");
    });
}

#[test]
fn a_large_request_is_served_beside_a_crowd_of_small_ones() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 3).await;
        let sale = Sale { primitive: Primitive::Permits(1, 4), rate: 2_000, ..SALE };
        let large = Sale { primitive: Primitive::Permits(3, 4), ..SALE };
        assert_eq!(sale.during(&peers[1..], &Arc::default(), quiet_calls(&peers[0], large, 5)).await, 5);
    });
}

#[test]
fn a_crowd_of_readers_is_served_together_between_writers() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 2).await;
        let readers = Sale { primitive: Primitive::Reader, ..SALE };
        let writers = Sale { primitive: Primitive::Writer, ..SALE };
        let reads = async {
            let results = Arc::default();
            readers.run(&peers[..1], ms(1_000), &results).await;
            readers.count_holds(&peers[..1], ms(300), &results).await
        };
        // The first writer outlasts the readers' limit, so both kinds form a crowd.
        let first = peers[1].client().rw_lock(NAME).unwrap().write().await.unwrap();
        let writes = async {
            let results = Arc::default();
            writers.run(&peers[1..], ms(900), &results).await;
            drop(first);
            writers.count_holds(&peers[1..], ms(400), &results).await
        };
        let (reads, writes) = tokio::join!(biased; reads, writes);
        assert!(reads >= 270 && writes >= 10, "{reads} reads and {writes} writes");
    });
}

#[test]
fn a_crowd_of_writers_that_never_fit_lets_readers_through() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 3).await;
        let _long_reader = peers[0].client().rw_lock(NAME).unwrap().read().await.unwrap();
        let writers = Sale { primitive: Primitive::Writer, ..SALE };
        let reader = Sale { primitive: Primitive::Reader, limit: ms(200), ..SALE };
        let reads = async {
            // The first delegates do not know the writers' limit yet.
            sleep(SECOND).await;
            quiet_calls(&peers[0], reader, 5).await
        };
        assert_eq!(writers.during(&peers[1..], &Arc::default(), reads).await, 5);
    });
}

#[test]
fn a_writer_without_a_limit_is_served_although_its_crowd_gives_way_to_readers() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 2).await;
        let readers =
            Sale { primitive: Primitive::Reader, rate: 10, limit: ms(500), hold_time: ms(1_500), ..SALE };
        let writers = Sale { primitive: Primitive::Writer, ..SALE };
        let lock = peers[1].client().rw_lock(NAME).unwrap();
        let write = async {
            sleep(SECOND * 2).await;
            timeout(SECOND * 2, lock.write()).await.is_ok()
        };
        let results = Arc::default();
        assert!(readers.during(&peers[..1], &results, writers.during(&peers[1..], &results, write)).await);
    });
}
