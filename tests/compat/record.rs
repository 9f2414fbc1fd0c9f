//! Records the snapshot of a new release. See "Versions" in `docs/contributing.md`.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use leasehold::{Client, Guard, Outcome};
use leasehold_fencing::lua::{ISSUE, RAISE};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::take;
use tokio::task::JoinSet;

use crate::snapshot::{Snapshot, read_scripts, root, sha1};
use crate::{HOUR, TIMEOUT, connect, join, quorum, raise};

#[tokio::test]
#[ignore = "writes the snapshot of the current version"]
async fn record_snapshot() {
    let version = library_version();
    let snapshot = assemble();
    assert_library_sends(&snapshot).await;
    let digest = snapshot
        .save(&root().join(&version))
        .unwrap_or_else(|error| panic!("cannot create the snapshot of {version}: {error}"));
    println!("add to RELEASES in tests/compat/snapshot.rs: ({version:?}, {digest:?})");
}

/// Reads the version of the published crates. This package has a placeholder version of its own.
fn library_version() -> String {
    let (_, package) = include_str!("../../Cargo.toml").split_once("[workspace.package]").unwrap();
    let version = package.lines().find_map(|line| line.strip_prefix("version = ")).unwrap();
    version.trim_matches('"').to_owned()
}

/// Assembles the scripts from their sources. Every file that no other file includes is a script.
fn assemble() -> Snapshot {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/leasehold/src/backend/redis/lua");
    let mut sources = read_scripts(&dir).unwrap();
    sources.insert("issue".to_owned(), ISSUE.to_owned());
    sources.insert("raise_counter".to_owned(), RAISE.to_owned());
    let fragments: Vec<_> = sources.values().flat_map(|text| text.lines().filter_map(included)).collect();
    let scripts = sources.iter().filter(|(path, _)| !fragments.contains(&file_name(path)));
    Snapshot(scripts.map(|(path, text)| (path.clone(), expand(text, &sources))).collect())
}

/// Expands includes, and drops comments and blank lines, as the library does.
fn expand(source: &str, sources: &BTreeMap<String, String>) -> String {
    let mut text = String::new();
    for line in source.lines() {
        if let Some(name) = included(line) {
            let fragment = sources.iter().find(|(path, _)| file_name(path) == name);
            text.push_str(&expand(fragment.unwrap_or_else(|| panic!("unknown include {name}")).1, sources));
        } else if !line.trim_start().starts_with("--") && !line.trim_start().is_empty() {
            text.push_str(line);
            text.push('\n');
        }
    }
    text
}

fn included(line: &str) -> Option<&str> {
    line.trim_start().strip_prefix("--@splice ")
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap()
}

/// Checks the assembled scripts against the library itself: after every operation has run once, the server's
/// script cache must hold exactly these scripts.
async fn assert_library_sends(snapshot: &Snapshot) {
    let servers = quorum::servers().await;
    // The last member of a quorum has no queue, so a release sends it `unvote`.
    let server = servers.last().unwrap();
    run_every_operation(&connect(server).await).await;
    let quorum = quorum::connect(&servers).await;
    let guard = take(&quorum.lock("quorum").unwrap()).await;
    let mut inspector = leasehold_tests::inspector::Inspector::on(server).await;
    eventually("the last server has voted", TIMEOUT, async || inspector.holder("quorum").await.is_some())
        .await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    eventually("the last vote is withdrawn", TIMEOUT, async || inspector.holder("quorum").await.is_none())
        .await;

    for (name, text) in &snapshot.0 {
        let cached = inspector.admin.call(&["SCRIPT", "EXISTS", &sha1(text)]).await.array()[0].int();
        assert_eq!(cached, 1, "the library did not send {name} as assembled here");
    }
    assert_eq!(cached_scripts(server).await, snapshot.0.len(), "the library sent a script that is not here");
}

async fn cached_scripts(server: &Server) -> usize {
    let info = server.admin().await.call(&["INFO", "memory"]).await.text();
    info.lines().find_map(|line| line.strip_prefix("number_of_cached_scripts:")).unwrap().parse().unwrap()
}

async fn run_every_operation(client: &Client) {
    let lock = client.lock("lock").unwrap().confirm_first();
    let (first, next) = (take(&lock).await, lock.clone());
    let waiter = tokio::spawn(async move { next.acquire().await.unwrap() });
    eventually("the waiter is queued", TIMEOUT, async || {
        lock.inspect().await.unwrap().held().unwrap().waiters() == 1
    })
    .await;
    assert_eq!(first.release().await.unwrap(), Outcome::Released);
    let handed_off = join(waiter).await.hand_off().unwrap();
    renew_raise_and_release(client.adopt(&handed_off).await.unwrap()).await;

    let semaphore = client.semaphore("semaphore", 1).unwrap();
    let (first, next) = (semaphore.acquire().await.unwrap(), semaphore.clone());
    let waiter = tokio::spawn(async move { next.acquire().await.unwrap() });
    eventually("the waiter is queued", TIMEOUT, async || semaphore.inspect().await.unwrap().waiters() == 1)
        .await;
    assert_eq!(first.release().await.unwrap(), Outcome::Released);
    renew_raise_and_release(join(waiter).await).await;
    semaphore.resize(2).await.unwrap();

    let both = client.all(["a", "b"]).unwrap().acquire().await.unwrap();
    assert_eq!(both.release().await.unwrap(), Outcome::Released);

    // Concurrent operations are batched.
    let mut tasks = JoinSet::new();
    for index in 0..64 {
        let lock = client.lock(&format!("batch-{index}")).unwrap();
        tasks.spawn(async move { take(&lock).await.release().await.unwrap() });
    }
    tasks.join_all().await;
}

async fn renew_raise_and_release(guard: Guard) {
    guard.extend_to(Duration::from_secs(60)).await.unwrap();
    raise(&guard, guard.token().sequence() + HOUR).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}
