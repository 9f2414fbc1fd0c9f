//! The background thread and its backstop. The test has its own process, because it counts threads.
#![cfg(target_os = "linux")]

use leasehold_testkit::{Direction, Relay, Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{acquire_free, builder_via, client, own_process};

use super::SOON;

async fn until_threads(count: usize) {
    eventually(&format!("the library has {count} threads"), SOON, async || {
        let threads = std::fs::read_dir("/proc/self/task").unwrap().flatten();
        let names = threads.filter_map(|thread| std::fs::read_to_string(thread.path().join("comm")).ok());
        names.filter(|name| name.starts_with("leasehold")).count() == count
    })
    .await;
}

#[tokio::test]
async fn two_threads_serve_all_clients_and_end_after_the_last_release() {
    own_process!();
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    until_threads(0).await;
    // Twice, because the next client starts a new thread.
    for _ in 0..2 {
        let mut guards = Vec::new();
        for n in 0..5 {
            let client = client(&server).await;
            for lock in 0..100 {
                guards.push(acquire_free(&client.lock(&format!("a{n}-{lock}")).unwrap()).await);
            }
        }
        let distant = builder_via(&relay, &server).command_timeout(SOON);
        guards.push(acquire_free(&distant.connect().await.unwrap().lock("distant").unwrap()).await);
        until_threads(2).await;

        relay.pause(Direction::ToServer);
        drop(guards);
        let mut inspector = Inspector::on(&server).await;
        eventually("one release is pending", SOON, async || inspector.leftovers().await.len() == 1).await;
        until_threads(2).await;
        relay.resume();
        inspector.wait_until_clean(SOON).await;
        until_threads(0).await;
    }
}
