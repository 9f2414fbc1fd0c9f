//! What the usual client of a `SET NX PX` lock sees while leasehold holds the name.

use leasehold::Outcome;
use leasehold_testkit::Server;
use leasehold_tests::{acquire_free, client};

#[tokio::test]
async fn a_set_nx_client_cannot_take_or_delete_a_hold() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let key = format!("{}job", server.prefix());
    let guard = acquire_free(&client(&server).await.lock("job").unwrap()).await;
    assert!(admin.call(&["SET", &key, "4f1c", "NX", "PX", "2000"]).await.is_nil());

    let unlock =
        |call| format!("return redis.{call}('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1]) or 0");
    let late = admin.call(&["EVAL", &unlock("call"), "1", &key, "4f1c"]).await;
    assert!(late.error().is_some_and(|error| error.contains("WRONGTYPE")), "{late:?}");
    assert_eq!(admin.call(&["EVAL", &unlock("pcall"), "1", &key, "4f1c"]).await.int(), 0);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}
