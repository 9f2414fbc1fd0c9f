//! Each way of ending an exclusive hold keeps the fields that another program has added to the record.

use futures_util::future::join_all;

use super::batch::{fillers, release};
use super::*;

async fn add_field(admin: &mut Admin, keys: &Keys) {
    admin_call(admin, &["HSET", keys.name(), "price", "3"]).await;
}

async fn assert_kept(admin: &mut Admin, keys: &Keys, reply: &Reply<ReleaseReply>) {
    assert!(reply.body.has_foreign_fields() && reply.grants.is_empty(), "{}: {reply:?}", keys.name());
    assert_eq!(admin_call(admin, &["HGETALL", keys.name()]).await.texts(), ["price", "3"]);
    assert_eq!(admin_call(admin, &["PTTL", keys.name()]).await.int(), -1, "{}", keys.name());
}

#[tokio::test]
async fn every_release_path_keeps_foreign_fields() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let mut client = Client::new(&server).await;
    client.ensure_subscribed().await;
    for path in ["alone", "former waiter", "waiter", "min_hold", "tombstone", "forced"] {
        let keys = keys(&server, path);
        let (owner, token) = client.hold(&keys).await;
        if path != "alone" {
            let waiter = client.new_owner();
            client.acquire(&keys, waiter, Mode::Wait(None)).await.unwrap();
            if path == "former waiter" {
                client.release(&keys, waiter).await;
            }
        }
        add_field(&mut admin, &keys).await;
        let seen = owner.to_string();
        let request = Release {
            keys: &keys,
            target: if path == "forced" {
                Target::Inspected { owner: &seen, token }
            } else {
                Target::Own(owner)
            },
            tombstone: (path == "tombstone").then_some(LEASE),
            min_hold: if path == "min_hold" { LEASE } else { Duration::ZERO },
        };
        assert_kept(&mut admin, &keys, &client.server.release(request, TIMEOUT).await.unwrap()).await;
    }
}

#[tokio::test]
async fn batched_release_keeps_foreign_fields() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let mut client = Client::new(&server).await;
    let mut holds = fillers(&server, &mut client).await;
    for name in ["plain", "data"] {
        let keys = keys(&server, name);
        let (owner, _) = client.hold(&keys).await;
        holds.push((keys, owner));
    }
    let (keys, _) = holds.last().unwrap();
    add_field(&mut admin, keys).await;
    let mut replies = join_all(holds.iter().map(|hold| release(&client, hold))).await;
    assert_kept(&mut admin, keys, &replies.pop().unwrap().unwrap()).await;
    let plain = replies.pop().unwrap().unwrap().body;
    assert!(matches!(plain, ReleaseReply::Released { has_foreign_fields: false, .. }), "{plain:?}");
}
