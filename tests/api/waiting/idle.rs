//! The commands that a recheck runs on the server.

use leasehold_testkit::{Server, eventually};
use leasehold_tests::inspector::{BACKGROUND_COMMANDS, Inspector};
use leasehold_tests::{acquire_free, client_without_push, ms, redis_only};

use crate::waiting::support::{TIMEOUT, spawn_waiter};

#[tokio::test]
async fn recheck_neither_scans_nor_changes_the_queue() {
    redis_only!("counts Redis commands");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let lock = client_without_push(&server).await.lock("a").unwrap();
    let _guard = acquire_free(&lock.clone().fixed(ms(600_000)).unwrap()).await;
    let _waiter = spawn_waiter(&mut inspector, "a", &lock.renewed(ms(200)).unwrap(), 1).await;
    let before = inspector.stats().await;
    let rechecked = async || inspector.stats().await.of("zrank") >= before.of("zrank") + 3;
    eventually("the waiter rechecks", TIMEOUT, rechecked).await;
    let known = "evalsha eval time cluster|slots pttl hmget hexists hstrlen zscore zcard zrank hget hset hlen \
                 pexpire exists type";
    for (command, _) in (inspector.stats().await - before).iter() {
        // On Redis 6 the scripts use HDEL as a write without effect.
        let is_probe = command == "hdel" && server.version_number() < (7, 0);
        let is_background = BACKGROUND_COMMANDS.contains(&command);
        assert!(is_probe || is_background || known.split(' ').any(|name| name == command), "{command}");
    }
}
