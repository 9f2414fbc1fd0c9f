//! Requests that are sent again because the request or its reply was lost.

use leasehold::{Client, Outcome};
use leasehold_testkit::{Fault, Proxy, Server};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{COMMAND_TIMEOUT, builder_through, redis_only};

use crate::support::load_scripts;

/// Connects a client through a proxy and loads the scripts, so that each later call is one request.
async fn client_with_proxy(server: &Server) -> (Proxy, Client) {
    let proxy = Proxy::to(server);
    // With push, a hold that lasts a second would be renewed early.
    let builder = builder_through(proxy.detour(), server).without_push().command_timeout(COMMAND_TIMEOUT);
    let client = builder.connect().await.unwrap();
    load_scripts(&client).await;
    (proxy, client)
}

/// leasehold resends a request with the same owner ID, and the underlying Redis client adds no resends of its own.
#[tokio::test]
async fn resent_acquire_creates_one_hold() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (proxy, client) = client_with_proxy(&server).await;
    let lock = client.lock("a").unwrap();
    for (fault, requests) in [(Fault::ReplyLost, 2), (Fault::Lost, 2), (Fault::Duplicated, 1)] {
        let before = proxy.counts().scripts;
        proxy.inject(before, fault.clone());
        let guard = lock.acquire().await.unwrap();
        assert_eq!(proxy.counts().scripts - before, requests, "{fault:?}");
        let key = inspector.key("a");
        let owner = guard.owner_id();
        assert_eq!(inspector.admin.call(&["HGET", &key, &owner]).await.text(), "1", "{fault:?}");
        assert_eq!(guard.release().await.unwrap(), Outcome::Released, "{fault:?}");
        assert_eq!(inspector.holder("a").await, None, "{fault:?}: one release frees the lock");
    }
}
