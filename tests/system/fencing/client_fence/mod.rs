//! Tests `Client::redis_fence` and `Client::issuer` on real servers. The simulation tests its timing and its faults.

mod cluster;
mod export;
mod replies;
mod topologies;

use leasehold::{Client, ClientBuilder, Token};
use leasehold_fencing::{FencedCommand, RedisClaim, RedisFence};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::COMMAND_TIMEOUT;

use crate::support::TIMEOUT;

pub(crate) fn fence_of(client: &Client) -> RedisFence {
    client.redis_fence("job").unwrap().timeout(COMMAND_TIMEOUT)
}

/// Claims a mark whose key starts with `stem`, which must have a hash tag.
pub(crate) async fn claim(fence: &RedisFence, stem: &str) -> RedisClaim {
    fence.claim(&Token::new("job", 7, [1; 16]).unwrap(), format!("{stem}:mark")).await.unwrap()
}

fn increment(stem: &str) -> FencedCommand {
    FencedCommand::new("INCR").key(format!("{stem}:count"))
}

pub(crate) async fn write_eventually(claim: &RedisClaim, stem: &str) {
    eventually("a fenced write succeeds", TIMEOUT, async || claim.call(increment(stem)).await.is_ok()).await;
}

#[tokio::test]
async fn no_prefix_is_added_and_the_database_is_that_of_the_client() {
    let server = Server::dedicated().await;
    let client =
        Client::builder(&format!("{}/3", server.admin_url())).prefix("app:").connect().await.unwrap();
    let guard = client.lock("job").unwrap().acquire().await.unwrap();
    let fence = client.redis_fence("app:job").unwrap().timeout(COMMAND_TIMEOUT);
    fence.claim_and_call(&guard.token(), "mark", increment("data")).await.unwrap();
    let mut admin = server.admin().await;
    admin.call(&["SELECT", "3"]).await;
    assert_eq!(admin.call(&["EXISTS", "mark", "data:count"]).await.int(), 2);
}

#[test]
fn the_fence_works_after_the_runtime_that_connected_it_has_ended() {
    let first = leasehold_tests::current_thread_runtime();
    let server = first.block_on(Server::dedicated());
    let client = first.block_on(Client::connect(&server.admin_url())).unwrap();
    let claim = first.block_on(claim(&fence_of(&client), "{a}"));
    drop(first);
    let reply = leasehold_tests::current_thread_runtime().block_on(claim.call(increment("{a}")));
    assert_eq!(reply.unwrap().as_u64(), Some(1));

    let without_runtime = futures_util::FutureExt::now_or_never(claim.call(increment("{a}")));
    let error = without_runtime.unwrap().unwrap_err();
    assert!(error.to_string().contains("needs a tokio runtime"), "{error}");
}

#[tokio::test]
async fn an_in_memory_client_has_a_fence_whose_calls_fail() {
    let fence = fence_of(&leasehold::memory::Store::new().client());
    let error = fence.claim(&Token::new("job", 7, [1; 16]).unwrap(), "mark").await.unwrap_err();
    assert!(error.to_string().contains("an in-memory client has no Redis data"), "{error}");
    assert!(!error.is_temporary() && !error.may_have_changed_server(), "{error}");
}

#[tokio::test]
async fn a_call_to_a_dead_server_is_temporary_and_has_not_run() {
    let server = Server::dedicated().await;
    let client = Client::connect(&server.admin_url()).await.unwrap();
    server.kill().await;
    let fence = fence_of(&client).timeout(leasehold_tests::ms(200));
    let error = fence.claim(&Token::new("job", 7, [1; 16]).unwrap(), "mark").await.unwrap_err();
    assert!(error.is_temporary() && !error.may_have_changed_server(), "{error}");
}

#[tokio::test]
async fn a_fence_accepts_the_numbered_permits_of_its_scope() {
    let server = Server::dedicated().await;
    let client = Client::connect(&server.admin_url()).await.unwrap();
    let permit = client.numbered_permits("job", 2).unwrap().acquire().await.unwrap();
    assert_eq!(fence_of(&client).claim(&permit.token(), "mark").await.unwrap().token().resource(), "job#0");
}

#[tokio::test]
async fn the_issuer_shares_the_counters_of_the_locks_and_adds_no_prefix() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    admin.call(&["SELECT", "3"]).await;
    let builder = || Client::builder(&format!("{}/3", server.admin_url())).prefix("app:");
    let hour = std::time::Duration::from_secs(3_600);
    let cases: [(ClientBuilder, _, _); 3] = [
        (builder().keep_counters(hour), "{app:job}:fence", 3_500..=3_601),
        (builder().plain_tokens(), "{app:job}:fence", -1..=-1),
        (builder().redisson(), "redisson_lock_token:{app:job}", -1..=-1),
    ];
    for (builder, counter, seconds_left) in cases {
        let client = builder.connect().await.unwrap();
        let guard = client.lock("job").unwrap().acquire().await.unwrap();
        let token = client.issuer().timeout(COMMAND_TIMEOUT).issue("app:job", [1; 16]).await.unwrap();
        assert!(token.sequence() > guard.token().sequence(), "{counter}");
        assert_eq!(admin.call(&["GET", counter]).await.text(), token.sequence().to_string());
        assert!(seconds_left.contains(&admin.call(&["TTL", counter]).await.int()), "{counter}");
        guard.release().await.unwrap().into_result().unwrap();
        admin.call(&["FLUSHDB"]).await;
    }
}
