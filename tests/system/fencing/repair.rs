//! Tests `claim_or_repair` with a lock guard: when the store is ahead of a valid hold, the counter is
//! raised and the hold continues with a new token.

use std::cell::Cell;
use std::convert::Infallible;
use std::time::Duration;

use leasehold::{Error, ErrorKind, Guard, Outcome, Token};
use leasehold_fencing::{FenceError, Memory, RepairError, claim_or_repair};
use leasehold_testkit::{Direction, Relay, Server, eventually};
use leasehold_tests::{acquire_free, client, client_builder, inspector::Inspector, log::Log};

const HOUR: u64 = 3_600_000_000;

/// Claims with the guard's token. Returns the number of attempts and the result.
async fn claim(guard: &Guard, stock: &Memory<u32>) -> (u32, Result<Token, RepairError<Infallible, Error>>) {
    let attempts = Cell::new(0);
    let claimed = claim_or_repair(guard, guard.token(), async |token| {
        attempts.set(attempts.get() + 1);
        stock.claim(&token)
    });
    let claimed = claimed.await.map(|(token, _)| token);
    (attempts.get(), claimed)
}

/// Sets the store's mark an hour ahead of the guard's token, as after a failover to a server with a slow
/// clock.
fn advance_mark(stock: &Memory<u32>, guard: &Guard) -> Token {
    let ours = guard.token();
    let ahead = Token::new(ours.resource(), ours.sequence() + HOUR, [7; 16]).unwrap();
    stock.claim(&ahead).unwrap();
    ahead
}

#[tokio::test]
async fn valid_hold_gets_a_new_token() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("stock").unwrap();
    let guard = acquire_free(&lock).await;
    let first = guard.token();
    let stock = Memory::new();
    let ahead = advance_mark(&stock, &guard);
    let log = Log::capture();
    let (attempts, claimed) = claim(&guard, &stock).await;
    let repaired = claimed.unwrap();
    let errors = log.errors();
    assert!(matches!(&errors[..], [line] if line.contains("counter_regressed=true")), "{errors:?}");
    assert_eq!((attempts, repaired.sequence()), (2, ahead.sequence() + 1));
    assert_eq!(guard.token(), repaired, "the guard has the new token");
    assert_eq!(repaired.holder(), first.holder());
    assert!(guard.is_held() && guard.confirm().await.is_ok());
    assert_eq!(guard.token(), repaired, "the server has the new token");
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert!(acquire_free(&lock).await.token() > repaired, "the next holder needs no repair");
}

/// The second task still has the old token and finds the first task's mark. It must reuse that token
/// instead of replacing it.
#[tokio::test]
async fn tasks_of_a_hold_share_the_new_token() {
    let server = Server::start().await;
    let guard = acquire_free(&client(&server).await.lock("stock").unwrap()).await;
    let stock = Memory::new();
    let old = guard.token();
    advance_mark(&stock, &guard);
    let repaired = claim(&guard, &stock).await.1.unwrap();
    let second = claim_or_repair(&guard, old, async |token| stock.claim(&token)).await.unwrap().0;
    assert_eq!((&second, &guard.token()), (&repaired, &repaired));
    assert!(stock.claim(&repaired).is_ok());
}

/// With plain numbering, both sides of a network split issue the same sequence.
#[tokio::test]
async fn repairs_a_duplicate_token() {
    let server = Server::start().await;
    let client = client_builder(&server).plain_tokens().connect().await.unwrap();
    let guard = acquire_free(&client.lock("stock").unwrap()).await;
    let stock = Memory::new();
    let ours = guard.token();
    let duplicate = Token::new(ours.resource(), ours.sequence(), [7; 16]).unwrap();
    stock.claim(&duplicate).unwrap();
    assert!(matches!(stock.claim(&ours), Err(FenceError::Duplicate { .. })));
    let (attempts, claimed) = claim(&guard, &stock).await;
    assert_eq!((attempts, claimed.unwrap().sequence()), (2, 2));
}

#[tokio::test]
async fn stale_holder_gets_no_new_token() {
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let lock = client.lock("stock").unwrap();
    let stale = acquire_free(&lock).await;
    let stock = Memory::new();
    let key = inspector.key("stock");
    inspector.admin.call(&["DEL", &key]).await;
    let guard = acquire_free(&lock).await;
    stock.claim(&guard.token()).unwrap();
    let (attempts, claimed) = claim(&stale, &stock).await;
    let Err(RepairError::Reissue(error)) = claimed else { panic!("{claimed:?}") };
    assert_eq!((attempts, error.kind()), (1, ErrorKind::Lost), "the hold should be lost: {error}");
    assert!(!stale.is_held(), "the failed repair ends the hold");
    let fence = inspector.side_key("stock", "fence");
    assert_eq!(inspector.admin.call(&["GET", &fence]).await.text(), guard.token().sequence().to_string());

    // The token of another lock is rejected without sending a command.
    let other = acquire_free(&client.lock("other").unwrap()).await;
    let mixed = claim_or_repair(&other, stale.token(), async |token| stock.claim(&token)).await;
    let Err(RepairError::Reissue(error)) = mixed else { panic!("{mixed:?}") };
    assert_eq!((error.kind(), error.phase()), (ErrorKind::Invalid, None), "{error}");
}

/// The server stores a new token but its reply is lost. The next renewal returns that token.
#[tokio::test]
async fn renewal_recovers_a_token_after_a_lost_reply() {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let relay = Relay::to(&server);
    let client = leasehold::Client::builder(&relay.url()).prefix(server.prefix()).connect().await.unwrap();
    let guard = acquire_free(&client.lock("stock").unwrap()).await;
    let stock = Memory::new();
    advance_mark(&stock, &guard);
    // Cache the script first. Otherwise the call would stall on the held NOSCRIPT reply.
    let first = claim(&guard, &stock).await.1.unwrap();
    relay.pause(Direction::ToClient);
    let key = inspector.key("stock");
    {
        let ahead = advance_mark(&stock, &guard);
        let repair = claim(&guard, &stock);
        let written = eventually("the new token is written", Duration::from_secs(5), async || {
            let metadata = inspector.admin.call(&["HGET", &key, "f"]).await.text();
            metadata.starts_with(&format!("t{} ", ahead.sequence() + 1))
        });
        // Cancel the repair once the token is written.
        tokio::select! {
            biased;
            () = written => {}
            (_, claimed) = repair => panic!("{claimed:?}"),
        }
        assert_eq!(guard.token(), first);
    }
    relay.resume();
    guard.confirm().await.unwrap();
    assert!(guard.token() > first, "the renewal returns the new token");
}
