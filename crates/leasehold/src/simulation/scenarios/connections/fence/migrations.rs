//! The mark leaves its server between a write and the touch that follows it.

use leasehold_testkit::slot_of;

use super::*;

const SOURCE: usize = SHARD * 2;
const REPLICA: usize = SOURCE + 1;

/// Starts to move the slot of the mark. The source then redirects every command whose keys it lacks.
fn begin_migration(f: &Fixture) {
    f.deployment.change_view(0, |view| view.importing.push(slot_of("a")));
    f.deployment
        .change_view(SOURCE, |view| drop(view.migrating.insert(slot_of("a"), "redis-0a:6379".into())));
}

/// The calls run in order, and the last one deletes the mark, so the touch of their batch is redirected.
async fn write_and_remove_mark(claim: &RedisClaim, writes: usize) -> Vec<Result<Option<u64>, Error>> {
    let commands = (0..writes).map(|_| set("new")).chain([FencedCommand::new("DEL").key(MARK)]);
    join_all(commands.map(|command| call(claim, command))).await
}

async fn prepare(f: &Fixture, ack: Option<Ack>) -> RedisClaim {
    let builder = ack.into_iter().fold(f.builder(), crate::ClientBuilder::acknowledge);
    let claim = claim_of(&f.connect(builder).await).await;
    call(&claim, set("old")).await.unwrap();
    begin_migration(f);
    claim
}

#[test]
fn a_write_whose_touch_is_redirected_succeeds_once_the_replica_has_it() {
    for ack in [None, Some(Ack::replicas(1))] {
        Fixture::run(Cluster, async |f| {
            let claim = prepare(&f, ack).await;
            f.world.network().machines[REPLICA].replication_delay = MOMENT * 2;
            for result in write_and_remove_mark(&claim, 0).await {
                result.unwrap();
            }
            assert!(!f.has(REPLICA, MARK));
        });
    }
}

#[test]
fn writes_whose_touch_is_redirected_share_the_wait_for_a_frozen_replica() {
    for (ack, succeeds) in [(None, true), (Some(Ack::replicas(1)), false)] {
        Fixture::run(Cluster, async |f| {
            let claim = prepare(&f, ack).await;
            f.freeze(REPLICA..REPLICA + 1, true);
            for result in within(SECOND * 3, write_and_remove_mark(&claim, 63)).await {
                assert_eq!(result.is_ok(), succeeds, "{result:?}");
            }
        });
    }
}
