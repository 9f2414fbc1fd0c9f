//! Redirections before, during and after the migration of a slot.

use std::time::Duration;

use leasehold_model::compare::{Pair, is_modeled};
use leasehold_model::{ClusterView, Mode, SlotRange};
use leasehold_testkit::{Cluster, eventually, slot_of};

use super::Steps as _;
use super::generate::{DATA, Random};
use super::{Seen, eval};

/// The keys of the slot that moves. The first node owns it at the start.
const KEYS: [&str; 4] = ["{b}1", "{b}2", "{b}3", "{b}4"];
/// Keys in another slot of the first node, and in a slot of the second node.
const FOREIGN: [&str; 2] = ["{c}1", "{a}1"];
const CHANNELS: &[&str] = &["SPUBLISH K V", "PUBSUB SHARDNUMSUB K"];
const SUBSCRIBE: &[&str] = &["SSUBSCRIBE K", "SSUBSCRIBE K K", "SUNSUBSCRIBE K"];
/// Scripts that delete and create their declared keys.
const SCRIPTS: &[&str] = &[
    "return {redis.call('DEL', KEYS[1]), redis.pcall('EXISTS', KEYS[1]), redis.pcall('SET', KEYS[1], 1)}",
    "return {redis.pcall('DEL', KEYS[1]), redis.pcall('DEL', unpack(KEYS))}",
    "return {redis.pcall('SET', KEYS[1], 1), redis.pcall('EXISTS', KEYS[1], '{b}4')}",
    "return {redis.pcall('SET', '{b}4', 1), redis.pcall('HSET', KEYS[#KEYS], 'f', 1)}",
];

struct Nodes<'a> {
    pairs: Vec<Pair<'a>>,
    random: Random,
    seen: Seen,
}

impl Nodes<'_> {
    /// Changes the view of one model, after the real node has changed in the same way.
    async fn change(&mut self, node: usize, change: impl FnOnce(&mut ClusterView)) {
        let pair = &mut self.pairs[node];
        let Mode::Cluster(mut view) = pair.model.mode().clone() else { unreachable!() };
        change(&mut view);
        pair.model.set_mode(Mode::Cluster(view));
        self.seen.add(pair.settle("a change of the cluster").await);
    }

    async fn exercise(&mut self, steps: usize) {
        self.send_requests(steps).await;
        for pair in &mut self.pairs {
            pair.call(1, "CLUSTER SLOTS").await;
            pair.finish().await;
        }
    }

    async fn send_requests(&mut self, steps: usize) {
        let Self { pairs, random, seen } = self;
        let mixed = [&KEYS[..], &FOREIGN].concat();
        for _ in 0..steps {
            let pair = &mut pairs[random.below(2)];
            let keys = random.pick(&[&KEYS[..], &KEYS, &mixed]);
            let client = random.pick(&[1, 1, 1, 1, 1, 1, 2]);
            if random.below(2) == 0 {
                pair.call(client, "ASKING").await;
            }
            seen.add(match random.below(8) {
                _ if client == 2 => pair.call(2, &random.line(&[SUBSCRIBE], keys)).await,
                0 => {
                    let declared: Vec<_> = (0..=random.below(2)).map(|_| random.pick(keys)).collect();
                    pair.send(1, eval(random.pick(SCRIPTS), &declared)).await
                }
                _ => pair.send(1, random.request(&[DATA, DATA, DATA, CHANNELS], keys)).await,
            });
        }
    }
}

/// Returns the ranges of two nodes, where `slot` is in the first half but belongs to `owner`.
fn ranges(addresses: [&str; 2], slot: u16, owner: Option<usize>) -> Vec<SlotRange> {
    let ranges = match owner {
        Some(0) => vec![(0..=8191, Some(0)), (8192..=16383, Some(1))],
        _ => vec![
            (0..=slot - 1, Some(0)),
            (slot..=slot, owner),
            (slot + 1..=8191, Some(0)),
            (8192..=16383, Some(1)),
        ],
    };
    let range =
        |(slots, owner): (_, Option<usize>)| Some(SlotRange { slots, nodes: vec![addresses[owner?].into()] });
    ranges.into_iter().filter_map(range).collect()
}

#[tokio::test]
async fn redirections_agree() {
    let random = Random::new();
    let builder = Cluster::builder().primaries(2).node_timeout(Duration::from_secs(60));
    let Some(cluster) = builder.start().await.filter(|cluster| is_modeled(&cluster.nodes()[0])) else {
        return;
    };
    let slot = slot_of(KEYS[0]);
    let addresses = [0, 1].map(|node| cluster.nodes()[node].address());
    let mut nodes = Nodes { pairs: Vec::new(), random, seen: Seen::default() };
    for node in cluster.nodes() {
        let myself = node.address().into();
        let ranges = ranges(addresses, slot, Some(0));
        let mut pair =
            Pair::new(node, None, Mode::Cluster(ClusterView { myself, ranges, ..Default::default() })).await;
        pair.connect([1, 2]).await;
        nodes.pairs.push(pair);
    }
    nodes.exercise(300).await;

    for round in 0..6 {
        let source = round % 2;
        let target = 1 - round % 2;
        for key in KEYS {
            nodes.pairs[source].call(1, &format!("SET {key} 1")).await;
        }
        let migration = cluster.begin_migration(KEYS[0], &cluster.nodes()[target]).await;
        nodes.change(source, |view| view.migrating = [(slot, addresses[target].into())].into()).await;
        nodes.change(target, |view| view.importing = vec![slot]).await;
        // The script is admitted, but loses access to the key that it deletes.
        let outputs = nodes.pairs[source].send(1, eval(SCRIPTS[0], &KEYS[..1])).await;
        Seen(outputs).assert_includes(&["[1, (error) ERR Script attempted to access a non local key"]);
        for key in KEYS {
            nodes.exercise(80).await;
            if let Some(entry) = nodes.pairs[source].model.put(key.as_bytes(), None) {
                // `MIGRATE` fails if the program has also created the key on the target.
                nodes.pairs[target].call(1, "ASKING").await;
                nodes.pairs[target].call(1, &format!("DEL {key}")).await;
                migration.move_keys(&[key]).await;
                nodes.pairs[target].model.put(key.as_bytes(), Some(entry));
            }
        }
        // Redis ends subscriptions in no particular order, which would change the counts in its messages.
        for key in KEYS {
            nodes.pairs[source].call(2, &format!("SUNSUBSCRIBE {key}")).await;
        }
        nodes.pairs[source].call(2, "SSUBSCRIBE {b}1").await;
        migration.finish().await;
        for node in [source, target] {
            let ranges = ranges(addresses, slot, Some(target));
            let finish = |view: &mut ClusterView| {
                *view = ClusterView { myself: addresses[node].into(), ranges, ..Default::default() };
            };
            nodes.change(node, finish).await;
        }
        nodes.exercise(50).await;
    }

    for key in KEYS {
        nodes.pairs[0].call(1, &format!("DEL {key}")).await;
        nodes.pairs[0].call(2, &format!("SUNSUBSCRIBE {key}")).await;
    }
    nodes.pairs[0].admin.call(&["CLUSTER", "DELSLOTS", &slot.to_string()]).await;
    nodes.change(0, |view| view.ranges = ranges(addresses, slot, None)).await;
    nodes.exercise(200).await;
    let admin = &mut nodes.pairs[0].admin;
    admin.call(&["CONFIG", "SET", "cluster-require-full-coverage", "yes"]).await;
    // The node evaluates the setting when its slots change.
    for change in ["ADDSLOTS", "DELSLOTS"] {
        admin.call(&["CLUSTER", change, &slot.to_string()]).await;
    }
    eventually("the cluster is down", Duration::from_secs(30), async || {
        admin.call(&["CLUSTER", "INFO"]).await.text().contains("cluster_state:fail")
    })
    .await;
    nodes.change(0, |view| view.is_down = true).await;
    nodes.send_requests(400).await;
    for line in ["GET {c}1", "SPUBLISH {c}1 message"] {
        nodes.seen.add(nodes.pairs[0].call(1, line).await);
    }
    for call in ["'GET', '{c}1'", "'SET', '{c}1', 1", "'GET', '{b}1'", "'SPUBLISH', '{c}1', 1"] {
        nodes.pairs[0].send(1, eval(&format!("return redis.pcall({call})"), &[])).await;
    }
    nodes.seen.assert_includes(&[
        "MOVED",
        "ASK ",
        "TRYAGAIN",
        "CROSSSLOT",
        "not served",
        "cluster is down",
        "non local key",
        "sunsubscribe",
    ]);
}
