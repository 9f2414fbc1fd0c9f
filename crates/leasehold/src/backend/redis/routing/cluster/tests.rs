use leasehold_testkit::Server;
use uuid::Uuid;

use super::*;
use crate::backend::api::PushHandler;
use crate::backend::redis::{Connector, Endpoint, NodeConfig};

#[tokio::test]
async fn only_other_nodes_can_report_that_a_working_primary_was_replaced() {
    let server = Server::dedicated().await;
    let endpoint = Endpoint::from_url(&server.url()).unwrap();
    let connector = Connector::for_test(NodeConfig::default(), Uuid::nil(), "", PushHandler::default());
    let current = endpoint.route.seeds[0].clone();
    let routes = Arc::new(Routes::new(connector, endpoint, None));
    let shard = routes.shard(&current);
    routes.map.replace(Map::Slots(vec![Some(shard.clone()); SLOTS]));
    let rival = Address::new("rival", 1);
    let witness = Address::new("witness", 1);
    let report =
        [SlotRange { slots: 0..=SLOTS - 1, nodes: vec![(rival.host.clone(), rival.port)], primary_id: None }];

    assert!(!claims_live_slots(&routes, &rival, &report), "nothing is known about an unopened primary");
    routes.node(&shard).unwrap().connected().await.unwrap();
    assert!(claims_live_slots(&routes, &rival, &report));
    assert!(!claims_live_slots(&routes, &witness, &report));

    server.kill().await;
    leasehold_testkit::eventually("the primary is failing", Duration::from_secs(30), async || {
        shard.is_failing()
    })
    .await;
    assert!(!claims_live_slots(&routes, &rival, &report));
}
