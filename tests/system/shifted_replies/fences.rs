//! A fence returns what the server sent.

use std::time::Duration;

use fred::types::Value;
use leasehold::{Client, Token};
use leasehold_fencing::{FenceError, FencedCommand, RedisFence};
use leasehold_testkit::{Reply, Server};
use leasehold_tests::COMMAND_TIMEOUT;

use super::{EVERYTHING, JAVA_KEY};

async fn server_and_fence() -> (Server, RedisFence) {
    let server = Server::builder().dedicated().acl(EVERYTHING).start().await;
    let fence = Client::connect(&server.url()).await.unwrap().redis_fence("job").unwrap();
    (server, fence.timeout(COMMAND_TIMEOUT))
}

fn token(sequence: u64) -> Token {
    Token::new("job", sequence, [1; 16]).unwrap()
}

fn to_reply(value: Value) -> Reply {
    match value {
        Value::Array(values) => Reply::Array(values.into_iter().map(to_reply).collect()),
        Value::Null => Reply::Nil,
        value => Reply::Bulk(value.as_bytes().unwrap().to_vec()),
    }
}

#[tokio::test]
async fn an_error_that_quotes_a_binary_key_keeps_its_code_and_shifts_no_reply() {
    let (server, fence) = server_and_fence().await;
    server.admin().await.call(&["SET", "stock", "7"]).await;
    let failing = || FencedCommand::new("XPENDING").key(JAVA_KEY);
    let fence = fence.keep_marks(Duration::from_secs(600));
    let mark = "mark";
    let reader = fence.claim(&token(1), "reader").await.unwrap();
    // The script has a path for a new claim, one for an existing claim, and one for a command that names the mark.
    for group in ["new claim", "existing claim", mark] {
        let token = token(1);
        let (failed, read) = tokio::join!(
            fence.claim_and_call(&token, mark, failing().arg(group)),
            reader.call(FencedCommand::new("GET").key("stock")),
        );
        let Err(FenceError::Store(error)) = failed else { panic!("{group}: {failed:?}") };
        // Redis 6 puts its own text before the error of a script.
        let code = if server.version_number() < (7, 0) { "ERR" } else { "NOGROUP" };
        assert!(error.details().starts_with(code), "{group}: {error}");
        assert!(error.details().contains("NOGROUP No such key '??"), "{group}: {error}");
        assert_eq!(read.unwrap().as_u64(), Some(7));
    }
}

#[tokio::test]
async fn a_list_that_looks_like_a_message_equals_the_reply_on_a_plain_socket() {
    let (server, fence) = server_and_fence().await;
    let mut admin = server.admin().await;
    let lists: [&[&str]; 7] = [
        &["message", "ann", "new"],
        &["smessage", "ann", "new"],
        &["pmessage", "*", "ann", "new"],
        &["pubsub", "message", "ann", "new"],
        &["pubsub", "pmessage", "*", "ann", "new"],
        &["pubsub", "ann", "new"],
        &["subscribe", "ann", "1"],
    ];
    let mut reads = vec![vec!["XRANGE", "stream", "-", "+"], vec!["HMGET", "hash", "a", "b", "c"]];
    admin.call(&["HSET", "hash", "a", "message", "b", "ann", "c", "new"]).await;
    let keys: Vec<_> = (0..lists.len()).map(|index| format!("list:{index}")).collect();
    for (key, list) in keys.iter().zip(lists) {
        admin.call(&[&["RPUSH", key], list].concat()).await;
        reads.push(vec!["LRANGE", key, "0", "-1"]);
        // The fields of a stream's entry are a nested list, but must come in pairs.
        if list.len() % 2 == 0 {
            admin.call(&[&["XADD", "stream", "*"], list].concat()).await;
        }
    }
    // Each place is a nested list of three values: its name, its distance and its coordinates.
    admin.call(&["GEOADD", "places", "1", "1", "message", "2", "2", "smessage"]).await;
    reads.push(vec!["GEORADIUS_RO", "places", "1", "1", "500", "km", "WITHDIST", "WITHCOORD", "ASC"]);
    let claim = fence.claim(&token(1), "mark").await.unwrap();
    for read in &reads {
        let command = read[2..].iter().fold(FencedCommand::new(read[0]).key(read[1]), FencedCommand::arg);
        assert_eq!(to_reply(claim.call(command).await.unwrap()), admin.call(read).await, "{read:?}");
    }
}
