//! Waiters share one queue, so they are served in order and do not split the vote.

use std::sync::{Arc, Mutex};

use leasehold_tests::inspector::Inspector;
use leasehold_tests::{current_thread_runtime, is_full_run};
use metrics_util::debugging::{DebugValue, DebuggingRecorder, Snapshotter};

use super::support::{SOON, client, sorted_servers};

const CONTENDERS: usize = 20;

#[test]
fn twenty_contenders_are_served_in_arrival_order() {
    let recorder = DebuggingRecorder::new();
    let calls = recorder.snapshotter();
    // The recorder sees the calls of this thread, which include the claims.
    let runtime = current_thread_runtime();
    metrics::with_local_recorder(&recorder, || runtime.block_on(run_rounds(&calls)));
}

async fn script_calls(servers: &[leasehold_testkit::Server]) -> u64 {
    let mut calls = 0;
    for server in servers {
        calls += Inspector::on(server).await.stats().await.scripts();
    }
    calls
}

async fn run_rounds(calls: &Snapshotter) {
    let rounds = if is_full_run() { 50 } else { 10 };
    let servers = sorted_servers(3).await;
    let mut clients = Vec::new();
    for _ in 0..4 {
        clients.push(client(&servers).await);
    }
    let mut queue = Inspector::on(&servers[0]).await;
    let mut holder = clients[0].lock("a").unwrap().acquire().await.unwrap();
    let _reset = calls.snapshot();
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
                // The last contender keeps the lock until the next round has queued.
                if n + 1 < CONTENDERS {
                    let _ = guard.release().await.unwrap();
                    return None;
                }
                Some(guard)
            }));
            queue.wait_for_queue_len("a", n + 1).await;
        }
        let _ = holder.release().await.unwrap();
        let mut last = None;
        for contender in contenders {
            last = tokio::time::timeout(SOON, contender).await.expect("a contender was not served").unwrap();
        }
        holder = last.expect("the last contender must keep the lock");
        overtaken += served.lock().unwrap().windows(2).filter(|pair| pair[1] != pair[0] + 1).count();
    }
    let total_calls = script_calls(&servers).await - calls_before;
    let mut claims = 0;
    for (key, _, _, value) in calls.snapshot().into_vec() {
        let DebugValue::Counter(count) = value else { continue };
        if key.key().name() == "leasehold_script_calls_total" {
            let claim = key.key().labels().any(|label| label.value() == "claim");
            claims += if claim { count } else { 0 };
        }
    }
    let served = u64::try_from(rounds * CONTENDERS).unwrap();
    println!("{served} hand-overs, {total_calls} script calls, {claims} claims, {overtaken} out of order");
    // On a busy machine, two servers may reply too late for a waiter, and the next waiter overtakes it. Each
    // such swap counts up to three times here.
    assert!(overtaken <= rounds * CONTENDERS / 50, "{overtaken} of {served} out of order");
    // Each waiter should claim once and get a majority. It has to claim again only if the previous release is
    // delayed on two servers.
    assert!(claims <= served + served / 50, "{claims} claims for {served} hand-overs");
    // Each hand-over takes an enqueue and a claim on the first server, and a vote and a release on every
    // server. Often a token has to be raised too, or a vote repeated because the release was still in flight.
    assert!(total_calls <= served * 10, "{total_calls} script calls for {served} hand-overs");
    drop(holder);
}
