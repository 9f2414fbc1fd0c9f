//! The names of a client's connections in `CLIENT LIST`.

use leasehold::ClientBuilder;
use leasehold_testkit::{Admin, Server, eventually};
use leasehold_tests::{acquire_free, client_builder, until_push_works};

use super::support::{SOON, acquire_eventually};

/// `connect` waits for the second connection for only one command timeout.
fn patient_builder(server: &Server) -> ClientBuilder {
    client_builder(server).command_timeout(SOON)
}

/// Returns the sorted names of all named connections.
async fn names(admin: &mut Admin) -> Vec<String> {
    let list = admin.call(&["CLIENT", "LIST"]).await.text();
    let mut names: Vec<_> = list
        .lines()
        .filter_map(|line| line.split(' ').find_map(|field| field.strip_prefix("name=")))
        .filter(|name| !name.is_empty())
        .map(str::to_owned)
        .collect();
    names.sort();
    names
}

#[tokio::test]
async fn all_connections_are_named_in_client_list() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = patient_builder(&server).label("web-3").connect().await.unwrap();
    assert_eq!(names(&mut admin).await, ["leasehold-web-3"; 2]);
    until_push_works(&client).await;
    assert_eq!(names(&mut admin).await, ["leasehold-web-3"; 3]);
    client.close_within(SOON).await;
    eventually("all connections are closed", SOON, async || names(&mut admin).await.is_empty()).await;
}

#[tokio::test]
async fn invalid_characters_in_a_label_are_replaced() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let _spaced = patient_builder(&server).label("night job é").connect().await.unwrap();
    assert_eq!(names(&mut admin).await, ["leasehold-night-job--"; 2]);
}

#[tokio::test]
async fn unlabelled_clients_have_distinct_names() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let clients = [
        patient_builder(&server).connect().await.unwrap(),
        patient_builder(&server).connect().await.unwrap(),
    ];
    let mut names = names(&mut admin).await;
    names.dedup();
    assert!(names.iter().all(|name| name.starts_with("leasehold-")), "{names:?}");
    assert!(names.len() == 2 && names[0] != names[1], "{names:?}");
    // The name contains the start of the client's owner IDs.
    let guard = acquire_free(&clients[0].lock("a").unwrap()).await;
    let uuid = guard.owner_id().replace('-', "");
    assert!(names.iter().any(|name| uuid.starts_with(&name["leasehold-".len()..])), "{names:?} {uuid}");
}

#[tokio::test]
async fn reopened_connections_are_named() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client_builder(&server).label("web-3").connect().await.unwrap();
    until_push_works(&client).await;
    admin.call(&["CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes"]).await;
    admin.call(&["CLIENT", "KILL", "TYPE", "pubsub"]).await;
    drop(acquire_eventually(&client.lock("a").unwrap()).await);
    eventually("all connections are reopened and named", SOON, async || {
        names(&mut admin).await == ["leasehold-web-3"; 3]
    })
    .await;
}

#[tokio::test]
async fn dropped_client_releases_and_then_disconnects() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client_builder(&server).label("web-3").connect().await.unwrap();
    until_push_works(&client).await;
    let guard = acquire_free(&client.lock("a").unwrap()).await;
    drop(client);
    assert!(guard.confirm().await.is_ok(), "a guard must keep its client alive");
    drop(guard);
    eventually("all connections are closed", SOON, async || names(&mut admin).await.is_empty()).await;
    assert_eq!(
        admin.call(&["EXISTS", "t:a"]).await.int(),
        0,
        "the lock must be released before the client disconnects"
    );
}
