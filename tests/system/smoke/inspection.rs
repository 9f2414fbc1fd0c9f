//! Inspecting holders, foreign keys and missing permissions.

use std::time::Duration;

use leasehold::{Client, ErrorKind, Holder, Remaining, Seen};
use leasehold_testkit::Server;
use leasehold_tests::{Limited, acquire_free, client, client_builder};

#[tokio::test]
async fn inspect_and_busy_describe_the_holder() {
    let server = Server::start().await;
    let one = client_builder(&server).label("web-3").connect().await.unwrap();
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let lock = client(&server).await.lock("a").unwrap();
    let seen = lock.inspect().await.unwrap();
    let hold = seen.held().unwrap();
    let holder = hold.holder();
    assert_eq!((holder.owner(), holder.label()), (guard.owner_id().as_str(), Some("web-3")));
    assert_eq!((holder.process(), hold.waiters()), (Some(std::process::id()), 0));
    assert!(holder.held_for().is_some() && holder.since().is_some() && hold.renewed_ago().is_some());
    assert!(matches!(hold.remaining(), Remaining::For(remaining) if remaining > Duration::from_secs(15)));
    let busy = lock.no_wait().acquire().await.unwrap_busy();
    assert_eq!(busy.holder().and_then(Holder::client).unwrap().owner(), guard.owner_id());
    assert!(busy.to_string().contains("web-3"), "{busy}");
}

#[tokio::test]
async fn waits_for_a_foreign_lock_but_not_for_foreign_data() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let foreign = client.lock("foreign").unwrap();
    admin.call(&["HSET", foreign.name(), "285475da-9152-4c83-822a-67ee2f116a79:52", "1"]).await;
    admin.call(&["PEXPIRE", foreign.name(), "60000"]).await;
    assert!(foreign.no_wait().acquire().await.is_busy());
    assert!(matches!(foreign.inspect().await.unwrap(), Seen::Foreign(seen) if seen.kind() == "hash"));
    admin.call(&["PEXPIRE", foreign.name(), "1500"]).await;
    let guard = tokio::time::timeout(Duration::from_secs(8), foreign.acquire())
        .await
        .expect("the foreign lease did not expire");
    drop(guard.unwrap());
    let data = client.lock("data").unwrap();
    admin.call(&["SET", data.name(), "user data"]).await;
    assert_eq!(data.acquire().await.unwrap_err().kind(), ErrorKind::Foreign);
    assert_eq!(admin.call(&["GET", data.name()]).await.text(), "user data");
}

#[tokio::test]
async fn a_missing_permission_is_named() {
    let server = Server::start().await;
    let client = Client::builder(&server.url()).prefix("elsewhere:").connect().await.unwrap();
    let error = client.lock("a").unwrap().no_wait().acquire().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Denied, "{error}");
    let patterns = server.adapt_acl("~elsewhere:* ~{elsewhere:* &elsewhere:push:*");
    assert!(error.to_string().contains(&patterns), "{error}");
}
