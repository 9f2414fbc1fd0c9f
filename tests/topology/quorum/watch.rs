//! A watch polls the majority.

use std::time::Duration;

use tokio::time::timeout;

use super::support::{SOON, builder, servers};

#[tokio::test]
async fn watch_follows_a_quorum_lock_through_the_loss_of_a_minority() {
    let servers = servers(3).await;
    let mut watch = builder(&servers)
        .command_timeout(Duration::from_millis(500))
        .connect()
        .await
        .unwrap()
        .lock("a")
        .unwrap()
        .watch();
    assert!(watch.next().await.unwrap().unwrap().is_free());
    let holder = builder(&servers).lease(Duration::from_secs(6)).connect().await.unwrap();
    let guard = holder.lock("a").unwrap().acquire().await.unwrap();
    let mut next_owner = async || {
        let seen = timeout(SOON, watch.next()).await.unwrap().unwrap().unwrap();
        seen.held().map(|hold| hold.holder().owner().to_owned())
    };
    let owner = guard.owner_id();
    assert_eq!(next_owner().await.as_ref(), Some(&owner));
    servers[2].kill().await;
    drop(guard);
    // The holder can be repeated with the token of another server.
    while let Some(seen) = next_owner().await {
        assert_eq!(seen, owner);
    }
}
