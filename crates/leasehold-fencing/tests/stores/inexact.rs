//! Integers that Lua cannot represent exactly.

use leasehold_fencing::{FencedCommand, lua};
use leasehold_testdb::redis::fence;
use leasehold_testdb::tokens::token;
use leasehold_testkit::Server;

const LAST_EXACT: i64 = (1 << 53) - 1;

#[tokio::test]
async fn an_inexact_integer_is_an_error_that_says_that_the_command_has_run() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let token = token("stock", 7, 1);
    let fence = fence(&server, "stock").await;
    let claim = fence.claim(&token, "mark").await.unwrap();
    let token = token.to_string();
    for number in [LAST_EXACT, -LAST_EXACT, LAST_EXACT + 2, -LAST_EXACT - 2, i64::MAX, i64::MIN] {
        let text = number.to_string();
        // BITFIELD replies with a list.
        for words in [&["INCRBY", "count", &text][..], &["BITFIELD", "count", "INCRBY", "i64", "0", &text]] {
            admin.call(&["DEL", "count"]).await;
            let command =
                words[2..].iter().fold(FencedCommand::new(words[0]).key(words[1]), FencedCommand::arg);
            let of_fence = claim.call(command).await.err().map(|error| error.to_string());
            assert_eq!(admin.call(&["DEL", "count"]).await.int(), 1);
            let reply =
                admin.call(&[&["EVAL", lua::CALL, "2", "mark", "count", &token], words].concat()).await;
            for error in [of_fence.as_deref(), reply.error()] {
                let expected = (!(-LAST_EXACT..=LAST_EXACT).contains(&number)).then_some(true);
                let is_inexact = error.map(|error| error.contains("INEXACT the command has run"));
                assert_eq!(is_inexact, expected, "{words:?}: {error:?}");
            }
        }
    }
}
