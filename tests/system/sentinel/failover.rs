//! Connecting through Sentinels, and following their failovers.

use leasehold::{Ack, Client, ErrorKind, LostReason, Outcome, Topology};
use leasehold_testkit::{Sentinel, Server};
use leasehold_tests::acquire_free;

use crate::support::{
    LONG, builder, connect, exists, finish, patient_sentinels, spawn_waiter, wait_for_primary, wait_for_queue,
};

/// The old primary accepts writes for another ten seconds, so only the Sentinels can make the client leave it.
#[tokio::test]
async fn a_failover_is_followed_with_the_first_sentinel_down() {
    let Some(group) = patient_sentinels().await else { return };
    group.sentinels()[0].kill().await;
    let holder =
        builder(&group.url(), group.prefix()).lease(LONG).acknowledge(Ack::none()).connect().await.unwrap();
    assert_eq!(holder.topology(), Topology::Sentinel);
    let old = group.primary().await;
    let replica = group.replicas().await[0];
    let kept = acquire_free(&holder.lock("kept").unwrap()).await;
    let waiter = spawn_waiter(connect(&group.url(), group.prefix()).await.lock("kept").unwrap());
    wait_for_queue(replica, kept.lock(), 1).await;
    replica.cut_replication().await;
    let dropped = holder.semaphore("dropped", 1).unwrap().acquire().await.unwrap();

    let new = group.fail_over().await;
    assert_eq!(finish("the loss", dropped.lost()).await, LostReason::Gone);
    assert!(exists(old, dropped.lock()).await, "the old primary has not been demoted yet");
    wait_for_primary(&holder, new).await;
    assert_eq!(kept.release().await.unwrap(), Outcome::Released);
    let next = finish("the waiter", waiter).await.unwrap();
    assert_eq!(new.admin().await.call(&["HEXISTS", next.lock(), &next.owner_id()]).await.int(), 1);
}

#[tokio::test]
async fn mistakes_in_the_settings_are_named() {
    let Some(group) = patient_sentinels().await else { return };
    let (user, password) = group.sentinel_credentials();
    let addresses: Vec<_> = group.sentinels().iter().map(Server::address).collect();
    let listed =
        || builder(&group.nodes()[0].url_through(addresses[0]), group.prefix()).seeds(&addresses[1..]);
    let client =
        listed().sentinel(Sentinel::SERVICE).sentinel_credentials(user, password).connect().await.unwrap();
    assert!(acquire_free(&client.lock("job").unwrap()).await.is_held());

    let primary = &group.nodes()[0];
    let (data_user, data_password) = primary.credentials();
    for (builder, kind, message) in [
        (
            listed().sentinel("other").sentinel_credentials(user, password),
            ErrorKind::Invalid,
            "no primary named \"other\"",
        ),
        (listed().sentinel(Sentinel::SERVICE), ErrorKind::Denied, "sentinelPassword"),
        (
            listed().sentinel(Sentinel::SERVICE).sentinel_credentials(user, "wrong"),
            ErrorKind::Denied,
            "the Sentinel",
        ),
        (Client::builder(&group.url()).credentials(data_user, "wrong"), ErrorKind::Denied, primary.address()),
        (Client::builder(addresses[0]).credentials(user, password), ErrorKind::Invalid, "is a Sentinel"),
        (
            Client::builder(primary.address()).sentinel("m").sentinel_credentials(data_user, data_password),
            ErrorKind::Invalid,
            "is not a Sentinel",
        ),
    ] {
        let error = builder.connect().await.unwrap_err();
        assert_eq!(error.kind(), kind, "{error}");
        assert!(error.to_string().contains(message), "{error}");
    }
}
