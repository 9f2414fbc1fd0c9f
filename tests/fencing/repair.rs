//! The store is ahead of a holder who is the holder: the lock's counter is raised, and the hold goes on with
//! a new token.

use std::cell::Cell;
use std::convert::Infallible;
use std::time::Duration;

use leasehold::{Error, ErrorKind, Guard, Outcome, Token};
use leasehold_fencing::{FenceError, Memory, RepairError, claim_repairing};
use leasehold_testkit::{Direction, Relay, Server, eventually};
use leasehold_tests::{client, inspector::Inspector, log::Log, options, take};

const HOUR: u64 = 3_600_000_000;

/// Claims with the guard's token; how often the store was asked.
async fn claim(guard: &Guard, stock: &Memory<u32>) -> (u32, Result<Token, RepairError<Infallible, Error>>) {
    let asked = Cell::new(0);
    let claimed = claim_repairing(guard, guard.token(), async |token| {
        asked.set(asked.get() + 1);
        stock.claim(&token)
    });
    let claimed = claimed.await.map(|(token, _)| token);
    (asked.get(), claimed)
}

/// As after a fail-over to a server whose clock is an hour behind: what the store has seen is ahead of it.
fn seen(stock: &Memory<u32>, guard: &Guard) -> Token {
    let mine = guard.token();
    let ahead = Token::new(mine.resource(), mine.sequence() + HOUR, [7; 16]).unwrap();
    stock.claim(&ahead).unwrap();
    ahead
}

#[tokio::test]
async fn a_live_holder_gets_a_new_token_in_place_and_keeps_its_hold() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("stock").unwrap();
    let guard = take(&lock).await;
    let first = guard.token();
    let stock = Memory::new();
    let ahead = seen(&stock, &guard);
    let log = Log::keep();
    let (asked, claimed) = claim(&guard, &stock).await;
    let repaired = claimed.unwrap();
    let told = log.errors();
    assert!(matches!(&told[..], [line] if line.contains("counter_regressed=true")), "{told:?}");
    assert_eq!((asked, repaired.sequence()), (2, ahead.sequence() + 1));
    assert_eq!(guard.token(), repaired, "what the guard says from now on");
    assert_eq!(repaired.holder(), first.holder());
    assert!(guard.is_held() && guard.confirm().await.is_ok());
    assert_eq!(guard.token(), repaired, "and the server with it");
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert!(take(&lock).await.token() > repaired, "the next holder needs no repair");
}

/// The second has read the old token, and finds the first one's mark: it must not push it out.
#[tokio::test]
async fn two_tasks_of_a_hold_go_on_with_one_token() {
    let server = Server::start().await;
    let guard = take(&client(&server).await.lock("stock").unwrap()).await;
    let stock = Memory::new();
    let old = guard.token();
    seen(&stock, &guard);
    let repaired = claim(&guard, &stock).await.1.unwrap();
    let second = claim_repairing(&guard, old, async |token| stock.claim(&token)).await.unwrap().0;
    assert_eq!((&second, &guard.token()), (&repaired, &repaired));
    assert!(stock.claim(&repaired).is_ok());
}

/// Both sides of a split, in plain numbering: one number, two holders.
#[tokio::test]
async fn a_duplicate_is_repaired_like_a_stale_token() {
    let server = Server::start().await;
    let client = options(&server).plain_tokens().connect().await.unwrap();
    let guard = take(&client.lock("stock").unwrap()).await;
    let stock = Memory::new();
    let mine = guard.token();
    let twin = Token::new(mine.resource(), mine.sequence(), [7; 16]).unwrap();
    stock.claim(&twin).unwrap();
    assert!(matches!(stock.claim(&mine), Err(FenceError::Duplicate { .. })));
    let (asked, claimed) = claim(&guard, &stock).await;
    assert_eq!((asked, claimed.unwrap().sequence()), (2, 2));
}

#[tokio::test]
async fn a_zombie_gets_nothing_and_the_counter_stays() {
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let lock = client.lock("stock").unwrap();
    let zombie = take(&lock).await;
    let stock = Memory::new();
    let key = inspector.key("stock");
    inspector.admin.call(&["DEL", &key]).await;
    let guard = take(&lock).await;
    stock.claim(&guard.token()).unwrap();
    let (asked, claimed) = claim(&zombie, &stock).await;
    let Err(RepairError::Reissue(error)) = claimed else { panic!("{claimed:?}") };
    assert_eq!((asked, error.kind()), (1, ErrorKind::Lost), "the store was right: {error}");
    assert!(!zombie.is_held(), "and the zombie knows by now");
    let fence = inspector.side("stock", "fence");
    assert_eq!(inspector.admin.call(&["GET", &fence]).await.text(), guard.token().sequence().to_string());

    // Of another lock: refused before any command.
    let other = take(&client.lock("other").unwrap()).await;
    let mixed = claim_repairing(&other, zombie.token(), async |token| stock.claim(&token)).await;
    let Err(RepairError::Reissue(error)) = mixed else { panic!("{mixed:?}") };
    assert_eq!((error.kind(), error.phase()), (ErrorKind::Invalid, None), "{error}");
}

/// The new token was written, and nobody heard of it: the next renewal tells.
#[tokio::test]
async fn a_lost_answer_is_made_good_by_the_next_renewal() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let relay = Relay::to(&server);
    let client = leasehold::Client::builder(&relay.url()).prefix(server.prefix()).connect().await.unwrap();
    let guard = take(&client.lock("stock").unwrap()).await;
    let stock = Memory::new();
    seen(&stock, &guard);
    // The server knows the script from then on: it would ask for its text otherwise, and be heard.
    let first = claim(&guard, &stock).await.1.unwrap();
    relay.hold(Direction::ToClient);
    let key = inspector.key("stock");
    {
        let ahead = seen(&stock, &guard);
        let repair = claim(&guard, &stock);
        let written = eventually("the new token is written", Duration::from_secs(5), async || {
            let facts = inspector.admin.call(&["HGET", &key, "f"]).await.text();
            facts.starts_with(&format!("t{} ", ahead.sequence() + 1))
        });
        // The caller gives up when it is.
        tokio::select! {
            biased;
            () = written => {}
            (_, claimed) = repair => panic!("{claimed:?}"),
        }
        assert_eq!(guard.token(), first);
    }
    relay.let_go();
    guard.confirm().await.unwrap();
    assert!(guard.token() > first, "a renewal tells of it");
}
