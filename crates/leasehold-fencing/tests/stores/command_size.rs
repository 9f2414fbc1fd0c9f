//! The limit on the words of a fenced command. `.ci/topologies` also runs this on Redis 6, which a long command crashes.

use leasehold_fencing::{FencedCommand, lua};
use leasehold_testdb::redis::fence;
use leasehold_testdb::tokens::token;
use leasehold_testkit::Server;

/// Runs a command through the fence and through both scripts, and returns their errors.
async fn errors(server: &Server, name: &str, key: &str, words: usize) -> Vec<String> {
    let token = token("stock", 7, 1);
    let arguments = vec!["x"; words - 2];
    let fence = fence(server, "stock").await;
    let command = arguments.iter().fold(FencedCommand::new(name).key(key), FencedCommand::arg);
    let result = fence.claim_and_call(&token, "mark", command).await;
    let mut errors = Vec::from_iter(result.err().map(|error| error.to_string()));
    for script in [lua::CLAIM, lua::CALL] {
        let start = ["EVAL", script, "2", "mark", key, &token.to_string(), name, key];
        let reply = server.admin().await.call(&[&start[..], &arguments].concat()).await;
        errors.extend(reply.error().map(str::to_owned));
    }
    errors
}

#[tokio::test]
async fn a_command_works_up_to_the_limit_and_changes_nothing_above_it() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let limit = if server.version_number() < (7, 0) { 7_950 } else { 7_998 };
    for words in [limit + 1, limit + 46, 20_000] {
        let errors = errors(&server, "HSET", "hash", words).await;
        let expected =
            format!("BADARGS the command has {words} words, but the limit on this server is {limit};");
        assert_eq!(errors.iter().filter(|error| error.contains(&expected)).count(), 3, "{errors:?}");
    }
    assert_eq!(admin.call(&["DBSIZE"]).await.int(), 0);

    admin.call(&["GEOADD", "places", "1", "1", "x"]).await;
    // The replies differ in their nesting, which also takes room on Lua's stack.
    for (name, key) in [("HSET", "hash"), ("HMGET", "hash"), ("GEOPOS", "places")] {
        assert_eq!(errors(&server, name, key, limit).await, [""; 0], "{name}");
    }
}
