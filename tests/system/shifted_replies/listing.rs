//! Listing and inspecting the keys of other programs.

use leasehold::{Client, Contents, Error, ErrorKind};
use leasehold_testkit::{ACL_RULE, Cluster, Server};
use leasehold_tests::{COMMAND_TIMEOUT, client};

use super::load::Load;
use super::{EVERYTHING, JAVA_KEY};
use crate::support::builder;

const REDISSON_OWNER: &str = "285475da-9152-4c83-822a-67ee2f116a79:52";

async fn write_hash(server: &Server, key: &[u8], fields: &[&str]) {
    let mut command = vec![b"HSET", key];
    command.extend(fields.iter().map(|field| field.as_bytes()));
    assert_eq!(server.admin().await.call(&command).await.error(), None);
}

/// Returns the sorted names without those of a [`Load`], and the errors.
async fn list(client: &Client, pattern: Option<&str>) -> (Vec<String>, Vec<Error>) {
    let mut names = Vec::new();
    let mut errors = Vec::new();
    let mut listing = client.list(pattern);
    while let Some(item) = listing.next().await {
        match item {
            Ok(seen) if seen.name().starts_with("free:") => {}
            Ok(seen) => names.push(seen.name().to_owned()),
            Err(error) => errors.push(error),
        }
    }
    names.sort();
    (names, errors)
}

async fn assert_lists(client: &Client, pattern: Option<&str>, expected: &[&str]) {
    let (names, errors) = list(client, pattern).await;
    assert!(errors.is_empty(), "{errors:?}");
    assert_eq!(names, expected);
}

async fn client_without_prefix(server: &Server) -> Client {
    Client::builder(&server.url()).command_timeout(COMMAND_TIMEOUT).connect().await.unwrap()
}

/// Lists the locks of a busy client, whose calls must keep getting their own replies.
async fn assert_listing_keeps_exclusion(server: &Server, expected: &[&str]) {
    let client = client_without_prefix(server).await;
    let other = client_without_prefix(server).await;
    let load = Load::start(&client, &other).await;
    let (names, errors) = list(&client, None).await;
    load.assert_excluded().await;
    assert!(errors.is_empty(), "{errors:?}");
    assert_eq!(names, expected);
}

async fn server_without(command: &str) -> Server {
    Server::builder().acl(EVERYTHING).arg("rename-command", &format!("{command} \"\"")).start().await
}

#[tokio::test]
async fn a_binary_key_shifts_no_reply_if_a_command_is_unknown() {
    let server = server_without("MEMORY").await;
    write_hash(&server, &[JAVA_KEY, b"cart"].concat(), &["item", "1"]).await;
    write_hash(&server, &[JAVA_KEY, b"lock"].concat(), &[REDISSON_OWNER, "1"]).await;
    assert_listing_keeps_exclusion(&server, &["\\xac\\xed\0\u{5}lock", "taken"]).await;
}

/// The error quotes 128 bytes of the arguments, so it cuts two of these keys within a character.
#[tokio::test]
async fn a_long_utf8_key_shifts_no_reply_if_a_command_is_unknown() {
    let server = server_without("MEMORY").await;
    for start in ["a", "ab", "abc"] {
        write_hash(&server, format!("{start}{}", "€".repeat(50)).as_bytes(), &["item", "1"]).await;
    }
    assert_listing_keeps_exclusion(&server, &["taken"]).await;
}

#[tokio::test]
async fn a_hash_that_looks_like_a_subscription_shifts_no_reply() {
    // Redis 6.0 has no such command, and rejects a rule that names it.
    let server = Server::builder().dedicated().acl(EVERYTHING).start().await;
    server.admin().await.call(&["ACL", "SETUSER", server.user(), "-hrandfield"]).await;
    write_hash(&server, b"settings", &["subscribe", "1", "b", "2"]).await;
    write_hash(&server, b"topics", &["pubsub", "message", "b", "2"]).await;
    write_hash(&server, b"patterns", &["pmessage", "1", "b", "2"]).await;
    assert_listing_keeps_exclusion(&server, &["taken"]).await;
}

/// The client reads a hash of more than 256 fields itself, with `HSCAN` or else with `HGETALL`.
#[tokio::test]
async fn many_holders_of_a_binary_key_are_read_with_and_without_hscan() {
    let owners: Vec<_> = (0..300).map(|thread| format!("{REDISSON_OWNER}{thread}")).collect();
    let fields: Vec<_> = owners.iter().flat_map(|owner| [owner, "1"]).chain(["mode", "read"]).collect();
    for server in [Server::builder().dedicated().acl(EVERYTHING).start().await, server_without("HSCAN").await]
    {
        write_hash(&server, JAVA_KEY, &fields).await;
        let seen = client_without_prefix(&server).await.list(None).next().await.unwrap().unwrap();
        let Contents::Redisson(lock) = seen.contents() else { panic!("{seen:?}") };
        assert_eq!(lock.owners().len(), owners.len());
    }
}

#[tokio::test]
async fn a_page_of_keys_that_looks_like_a_message_gains_no_key() {
    let server = Server::builder().dedicated().acl(EVERYTHING).start().await;
    let client = client_without_prefix(&server).await;
    let mut admin = server.admin().await;
    // The order of a page depends on the server's random seed, so the other keys change until `message` is first. Within one
    // bucket, some servers list the newest key first and others the oldest, so the order of the writes changes too.
    for attempt in 0.. {
        admin.call(&["FLUSHALL"]).await;
        let mut keys = ["message".to_owned(), format!("a{attempt}"), format!("b{attempt}")];
        keys.rotate_left(attempt % 2);
        admin.call(&["MSET", &keys[0], "1", &keys[1], "1", &keys[2], "1"]).await;
        if admin.call(&["SCAN", "0", "COUNT", "500"]).await.array()[1].texts()[0] == "message" {
            break;
        }
        assert!(attempt < 1_000, "`message` is never first");
    }
    let page = client.scan(Some("*")).step().await.unwrap();
    let keys: Vec<_> =
        page.iter().map(|key| key.as_ref().unwrap().key().escape_ascii().to_string()).collect();
    assert_eq!(keys.len(), 3, "{keys:?}");
}

#[tokio::test]
async fn the_documented_rules_list_names_that_are_not_ascii() {
    let server = Server::builder().dedicated().acl(&format!("{ACL_RULE} +scan")).start().await;
    let client = client(&server).await;
    let _lock = client.lock("größe").unwrap().acquire().await.unwrap();
    let _permit = client.semaphore("注文", 2).unwrap().acquire().await.unwrap();
    write_hash(&server, &[server.prefix().as_bytes(), JAVA_KEY].concat(), &["subscribe", "1", "b", "2"])
        .await;
    assert_lists(&client, None, &["größe", "注文"]).await;
    // A pattern also matches the side keys, which are not hashes.
    assert_lists(&client, Some("*größe*"), &["größe"]).await;
}

#[tokio::test]
async fn a_denied_key_that_is_not_ascii_is_reported() {
    let server = Server::builder().dedicated().acl("~own:* ~{own:* &* +@all").start().await;
    let client = client_without_prefix(&server).await;
    let _lock = client.lock("own:größe").unwrap().acquire().await.unwrap();
    write_hash(&server, JAVA_KEY, &["item", "1"]).await;
    let (names, errors) = list(&client, None).await;
    assert_eq!(names, ["own:größe"]);
    assert_eq!(errors.iter().map(Error::kind).collect::<Vec<_>>(), [ErrorKind::Denied]);
}

#[tokio::test]
async fn a_user_who_may_only_read_other_keys_is_not_denied() {
    let server = Server::builder().dedicated().acl("~own:* ~{own:* &* +@all").start().await;
    if server.lacks("read permissions for keys", (7, 0)) {
        return;
    }
    let mut admin = server.admin().await;
    assert_eq!(admin.call(&["ACL", "SETUSER", server.user(), "%R~*", "-hrandfield"]).await.error(), None);
    let client = client_without_prefix(&server).await;
    let _lock = client.lock("own:größe").unwrap().acquire().await.unwrap();
    write_hash(&server, JAVA_KEY, &["item", "1"]).await;
    write_hash(&server, b"settings", &["subscribe", "1", "b", "2"]).await;
    assert_lists(&client, None, &["own:größe"]).await;
}

#[tokio::test]
async fn a_cluster_lists_names_that_are_not_ascii() {
    let nodes = Server::builder().acl(&format!("{ACL_RULE} +scan"));
    let Some(cluster) = Cluster::builder().primaries(2).nodes(nodes).start().await else { return };
    let client = builder(&cluster.url(), cluster.prefix()).connect().await.unwrap();
    let mut names = Vec::new();
    let mut guards = Vec::new();
    for node in cluster.nodes() {
        let name = cluster.name_on(node, "größe").await;
        guards.push(client.lock(&name).unwrap().acquire().await.unwrap());
        let tag = format!("{0}{{{0}{name}}}", cluster.prefix());
        write_hash(node, &[tag.as_bytes(), JAVA_KEY].concat(), &["subscribe", "1", "b", "2"]).await;
        names.push(name);
    }
    names.sort();
    assert_lists(&client, None, &names.iter().map(String::as_str).collect::<Vec<_>>()).await;
}
