//! Waiters are served in one queue, by votes that are not split.

use std::sync::{Arc, Mutex};

use leasehold_tests::full;
use leasehold_tests::inspector::Inspector;
use metrics_util::debugging::{DebugValue, DebuggingRecorder, Snapshotter};

use crate::quorum::{SOON, client, servers};

const CONTENDERS: usize = 20;

#[test]
fn case_m2_twenty_contenders_are_served_in_the_order_of_their_arrival() {
    let recorder = DebuggingRecorder::new();
    let calls = recorder.snapshotter();
    // The recorder sees the calls of this thread, which include the claims.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    metrics::with_local_recorder(&recorder, || runtime.block_on(rounds(&calls)));
}

async fn script_calls(servers: &[leasehold_testkit::Server]) -> u64 {
    let mut calls = 0;
    for server in servers {
        calls += Inspector::on(server).await.stats().await.scripts();
    }
    calls
}

async fn rounds(calls: &Snapshotter) {
    let rounds = if full() { 50 } else { 10 };
    let servers = servers(3).await;
    let mut clients = Vec::new();
    for _ in 0..4 {
        clients.push(client(&servers).await);
    }
    let first = servers.iter().min_by_key(|server| server.address()).unwrap();
    let mut queue = Inspector::on(first).await;
    let mut holder = clients[0].lock("a").unwrap().acquire().await.unwrap();
    let _begun = calls.snapshot();
    let calls_before = script_calls(&servers).await;
    let mut overtaken = 0;
    for _ in 0..rounds {
        let served = Arc::new(Mutex::new(Vec::new()));
        let mut contenders = Vec::new();
        for n in 0..CONTENDERS {
            let (lock, served) = (clients[n % clients.len()].lock("a").unwrap(), served.clone());
            contenders.push(tokio::spawn(async move {
                let guard = lock.acquire().await.unwrap();
                served.lock().unwrap().push(n);
                // The last one waits with its release until the next ones have come.
                if n + 1 < CONTENDERS {
                    let _ = guard.release().await.unwrap();
                    return None;
                }
                Some(guard)
            }));
            queue.queue_is("a", n + 1).await;
        }
        let _ = holder.release().await.unwrap();
        let mut last = None;
        for contender in contenders {
            last = tokio::time::timeout(SOON, contender).await.expect("all are served").unwrap();
        }
        holder = last.expect("the last one holds");
        overtaken += served.lock().unwrap().windows(2).filter(|pair| pair[1] != pair[0] + 1).count();
    }
    let all = script_calls(&servers).await - calls_before;
    let mut claims = 0;
    for (key, _, _, value) in calls.snapshot().into_vec() {
        let DebugValue::Counter(count) = value else { continue };
        if key.key().name() == "leasehold_script_calls_total" {
            let claim = key.key().labels().any(|label| label.value() == "claim");
            claims += if claim { count } else { 0 };
        }
    }
    let served = u64::try_from(rounds * CONTENDERS).unwrap();
    println!("{served} hand-overs, {all} script calls, {claims} claims, {overtaken} out of order");
    // One whose turn came while a loaded machine kept two servers from answering may find the next one in front: that
    // counts up to three times here.
    assert!(overtaken <= rounds * CONTENDERS / 50, "{overtaken} of {served} out of order");
    // Whoever's turn it is claims, and has a majority at once: without one it would claim again. A release that stands
    // still on its way to two of the servers may cost that.
    assert!(claims <= served + served / 50, "{claims} claims for {served} hand-overs");
    // A place in the queue and a claim there, a vote of each, a release at each. Often the first server's token is put
    // past the others', and a vote is asked for twice where the release was still on its way.
    assert!(all <= served * 10, "{all} script calls for {served} hand-overs");
    drop(holder);
}
