//! With the default options, a lost replica ends no hold and fails no call.

use leasehold::{Client, Outcome};
use leasehold_testkit::{Server, eventually};

use super::deployment::{Deployment, name};
use super::holds::Holds;
use crate::support::{TIMEOUT, finish};

async fn assert_ready_with(client: &Client, replicas: u32) {
    let health = client.health().await;
    assert!(health.is_ready() && health.replicas() == replicas, "{health}");
}

async fn assert_lock_is_granted_without_waiting(client: &Client) {
    let guard = client.lock(&name("new")).unwrap().no_wait().acquire().await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

async fn the_replica_is_lost(deployment: Option<Deployment>, fault: impl AsyncFnOnce(&Server)) {
    let Some(deployment) = deployment else { return };
    let client = deployment.client().await;
    let holds = Holds::acquire(&client, &name("")).await;
    assert_ready_with(&client, 1).await;
    fault(deployment.replica()).await;
    assert_lock_is_granted_without_waiting(&client).await;
    holds.assert_renewed().await;
    assert_ready_with(&client, 0).await;

    deployment.replica().restart().await;
    eventually("the replica counts again", TIMEOUT, async || client.health().await.replicas() == 1).await;
}

#[tokio::test]
async fn a_killed_replica_ends_no_hold_with_sentinels_and_mapped_addresses() {
    the_replica_is_lost(Deployment::sentinel().await, Server::kill).await;
}

#[tokio::test]
async fn a_frozen_replica_ends_no_hold_with_sentinels_and_host_names() {
    the_replica_is_lost(Deployment::sentinel_with_host_names().await, Server::pause).await;
}

#[tokio::test]
async fn a_frozen_replica_ends_no_hold_in_a_cluster_with_mapped_addresses() {
    the_replica_is_lost(Deployment::cluster().await, Server::pause).await;
}

#[tokio::test]
async fn a_killed_replica_ends_no_hold_in_a_cluster_with_host_names() {
    the_replica_is_lost(Deployment::cluster_with_host_names().await, Server::kill).await;
}

#[tokio::test]
async fn a_killed_replica_ends_no_hold_behind_one_address() {
    the_replica_is_lost(Deployment::one_address().await, Server::kill).await;
}

#[tokio::test]
async fn a_frozen_replica_ends_no_hold_behind_one_address() {
    the_replica_is_lost(Deployment::one_address().await, Server::pause).await;
}

async fn the_old_primary_stays_away(deployment: Option<Deployment>) {
    let Some(deployment) = deployment else { return };
    let client = deployment.client().await;
    let holds = Holds::acquire(&client, &name("")).await;
    deployment.replace_primary().await;
    // A call that waits outlasts the time that the client takes to find the new primary.
    drop(finish("the acquisition", client.lock(&name("next")).unwrap().acquire()).await.unwrap());
    assert_lock_is_granted_without_waiting(&client).await;
    holds.assert_renewed().await;
    assert_ready_with(&client, 0).await;
}

#[tokio::test]
async fn a_new_primary_needs_no_replica_with_sentinels_and_mapped_addresses() {
    the_old_primary_stays_away(Deployment::sentinel().await).await;
}

#[tokio::test]
async fn a_new_primary_needs_no_replica_with_sentinels_and_host_names() {
    the_old_primary_stays_away(Deployment::sentinel_with_host_names().await).await;
}

#[tokio::test]
async fn a_new_primary_needs_no_replica_in_a_cluster_with_mapped_addresses() {
    the_old_primary_stays_away(Deployment::cluster().await).await;
}

#[tokio::test]
async fn a_new_primary_needs_no_replica_in_a_cluster_with_host_names() {
    the_old_primary_stays_away(Deployment::cluster_with_host_names().await).await;
}
