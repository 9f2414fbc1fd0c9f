//! Marks of fences in Redis.

use leasehold_testkit::Server;

use super::{TIMEOUT, first, second, with_clients_on};

async fn share_a_mark(a: &first::Client, b: &second::Client) {
    let guard = a.lock("orders:1").unwrap().acquire().await.unwrap();
    let old = guard.token();
    let scope = old.resource().strip_suffix(":1").unwrap();
    let mark = format!("{scope}:mark");
    let fence_a = a.redis_fence(scope).unwrap().timeout(TIMEOUT);
    let fence_b = b.redis_fence(scope).unwrap().timeout(TIMEOUT);
    fence_a.claim(&old, &mark).await.unwrap();
    drop(guard);

    let guard = b.lock("orders:1").unwrap().acquire().await.unwrap();
    fence_b.claim(&guard.token(), &mark).await.unwrap();
    assert!(fence_a.claim(&old, &mark).await.unwrap_err().is_refused());
    // Both can use the mark of one hold.
    fence_a.claim(&guard.token().to_string().parse().unwrap(), &mark).await.unwrap();
    fence_b.claim(&guard.token(), &mark).await.unwrap();
    assert!(fence_b.claim(&old.to_string().parse().unwrap(), &mark).await.unwrap_err().is_refused());
}

#[tokio::test]
async fn each_fence_refuses_the_tokens_that_the_other_has_made_stale() {
    with_clients_on(&Server::start().await, |builder| builder, share_a_mark).await;
}

#[tokio::test]
async fn both_fences_use_a_mark_that_is_created_in_a_hash_field() {
    let server = Server::builder().source("conda").arg("maxmemory-policy", "volatile-lru").start().await;
    server.admin().await.call(&["ACL", "SETUSER", server.user(), "+hpexpire", "+hpersist", "+hpttl"]).await;
    with_clients_on(&server, |builder| builder, share_a_mark).await;
}
