//! Fenced commands from redis-rs, through the scripts in `lua`.

use std::time::Duration;

use leasehold_fencing::lua::{CALL, CLAIM};
use leasehold_fencing::{FenceError, FencedCommand, Token};
use leasehold_testdb::redis::fence;
use leasehold_testdb::tokens::token;
use leasehold_testkit::Server;
use redis::aio::MultiplexedConnection;

struct Stock(MultiplexedConnection);

impl Stock {
    async fn on(server: &Server) -> Self {
        let client = redis::Client::open(server.admin_url()).unwrap();
        let config =
            redis::AsyncConnectionConfig::new().set_connection_timeout(None).set_response_timeout(None);
        Self(client.get_multiplexed_async_connection_with_config(&config).await.unwrap())
    }

    /// Returns the command's reply, or the code of the error.
    async fn run(
        &mut self,
        script: &str,
        token: &impl ToString,
        command: &[&str],
    ) -> Result<Option<String>, String> {
        let script = redis::Script::new(script);
        let mut call = script.key(&["mark", "stock"]);
        let reply = call.arg(token.to_string()).arg(command).invoke_async(&mut self.0).await;
        reply.map_err(|error| error.code().unwrap().to_owned())
    }

    async fn set(&mut self, token: &Token, value: &str) -> Result<(), String> {
        self.run(CALL, token, &["SET", "stock", value]).await.map(drop)
    }
}

#[tokio::test]
async fn a_stale_holder_cannot_write_through_redis_rs() {
    let server = Server::dedicated().await;
    let mut stock = Stock::on(&server).await;
    let old = token("stock:é 1", 7, 1);
    let new = token("stock:é 1", 8, 2);
    assert_eq!(stock.run(CLAIM, &old, &["GET", "stock"]).await, Ok(None));
    stock.set(&old, "9").await.unwrap();
    assert_eq!(stock.run(CLAIM, &new, &["GET", "stock"]).await, Ok(Some("9".to_owned())));
    assert_eq!(stock.set(&old, "stale").await.unwrap_err(), "STALE");
    assert_eq!(stock.run(CLAIM, &old, &["DEL", "stock"]).await.unwrap_err(), "STALE");
    assert_eq!(stock.run(CALL, &new, &["GET", "stock"]).await, Ok(Some("9".to_owned())));
}

#[tokio::test]
async fn each_rejection_from_redis_rs_has_its_own_code_and_runs_nothing() {
    let server = Server::dedicated().await;
    let (mut stock, mut admin, ours) = (Stock::on(&server).await, server.admin().await, token("stock", 7, 1));
    assert_eq!(stock.set(&ours, "1").await.unwrap_err(), "NOCLAIM");
    assert_eq!(stock.run(CLAIM, &ours, &[]).await, Ok(None));
    assert_eq!(stock.set(&token("stock", 8, 1), "1").await.unwrap_err(), "NOCLAIM");
    assert_eq!(stock.set(&token("stock", 7, 2), "1").await.unwrap_err(), "DUPLICATE");
    assert_eq!(stock.set(&token("other", 9, 1), "1").await.unwrap_err(), "WRONGRESOURCE");
    let holder = "01".repeat(16);
    for malformed in ["8".to_owned(), "stock@8:01".to_owned(), format!("stock@9007199254740992:{holder}")] {
        assert_eq!(stock.run(CLAIM, &malformed, &["SET", "stock", "1"]).await.unwrap_err(), "BADARGS");
    }
    admin.call(&["SET", "mark", "data"]).await;
    assert_eq!(stock.run(CLAIM, &ours, &["SET", "stock", "1"]).await.unwrap_err(), "BADMARK");
    assert_eq!(admin.call(&["EXISTS", "stock"]).await.int(), 0);
}

#[tokio::test]
async fn redis_rs_and_the_redis_fence_share_their_marks() {
    let server = Server::dedicated().await;
    let mut stock = Stock::on(&server).await;
    let fence = fence(&server, "stock").await;
    let first = token("stock", 7, 1);
    let second = token("stock", 8, 2);
    let third = token("stock", 9, 3);
    let write = || FencedCommand::new("SET").key("stock").arg("1");
    let stale = fence.claim(&first, "mark").await.unwrap();
    stock.set(&first, "1").await.unwrap();
    stock.run(CLAIM, &second, &[]).await.unwrap();
    assert!(matches!(stale.call(write()).await, Err(FenceError::Stale { .. })));
    fence.claim(&second, "mark").await.unwrap().call(write()).await.unwrap();
    fence.claim(&third, "mark").await.unwrap();
    assert_eq!(stock.set(&second, "1").await.unwrap_err(), "STALE");
}

/// The scripts do not renew an expiry, so the mark would otherwise disappear while its holder is writing.
#[tokio::test]
async fn a_mark_in_use_loses_the_expiry_that_another_client_has_set() {
    let server = Server::dedicated().await;
    let mut stock = Stock::on(&server).await;
    let fence = fence(&server, "stock").await.keep_marks(Duration::from_secs(60));
    let ours = token("stock", 7, 1);
    for script in [CLAIM, CALL] {
        let claim = fence.claim(&ours, "mark").await.unwrap();
        stock.run(script, &ours, &["SET", "stock", "1"]).await.unwrap();
        assert_eq!(server.admin().await.call(&["PTTL", "mark"]).await.int(), -1);
        claim.call(FencedCommand::new("GET").key("stock")).await.unwrap();
    }
}
