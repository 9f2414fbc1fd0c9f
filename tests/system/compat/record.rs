//! Records the snapshot of a new release. See `tests/system/compat/README.md`.

#[path = "../../../crates/leasehold/src/backend/redis/scripts/assemble.rs"]
mod assemble;

use std::fs;
use std::path::Path;
use std::time::Duration;

use leasehold::{Client, Guard, Outcome, Slot};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::acquire_free;
use leasehold_tests::inspector::Inspector;
use tokio::task::JoinSet;

use self::assemble::Library;
use crate::compat::snapshot::{Snapshot, root, sha1};
use crate::compat::{HOUR, TIMEOUT, connect, join, quorum, raise, records, slots};

/// Each entry point and its name in a snapshot. A script keeps the name of its first release, so that the client in
/// `old` can run every snapshot.
const SCRIPTS: &[(&str, &str)] = &[
    ("job/check_slot", "check_slot"),
    ("job/forget_job", "forget_job"),
    ("job/pause_job", "pause_job"),
    ("job/record_failure", "record_failure"),
    ("job/record_success", "record_success"),
    ("job/register_job", "register_job"),
    ("job/retry_slot", "retry_slot"),
    ("job/start_attempt", "start_attempt"),
    ("job/stop_attempt", "stop_attempt"),
    ("lock/acquire", "take"),
    ("lock/acquire_all", "take_all"),
    ("lock/adopt", "adopt"),
    ("lock/batch", "gather"),
    ("lock/claim", "claim"),
    ("lock/describe", "describe"),
    ("lock/inspect", "look"),
    ("lock/observe", "observe"),
    ("lock/probe", "probe"),
    ("lock/proclaim", "proclaim"),
    ("lock/raise", "raise"),
    ("lock/release", "pass"),
    ("lock/renew", "renew"),
    ("lock/stop", "stop"),
    ("lock/untrack", "untrack"),
    ("quorum/unvote", "unvote"),
    ("quorum/vote", "vote"),
    ("shared/acquire", "shares/take"),
    ("shared/batch", "shares/gather"),
    ("shared/change", "shares/change"),
    ("shared/check", "shares/check"),
    ("shared/claim", "shares/claim"),
    ("shared/inspect", "shares/look"),
    ("shared/raise", "shares/raise"),
    ("shared/release", "shares/pass"),
    ("shared/renew", "shares/renew"),
];

#[tokio::test]
#[ignore = "writes the snapshot of the current version"]
async fn record_snapshot() {
    let version = library_version();
    let snapshot = current_scripts();
    assert_library_sends(&snapshot).await;
    let slots_json = slots::record().await;
    let records_json = records::record().await;
    let slots_digest = sha1(&slots_json);
    let records_digest = sha1(&records_json);
    let files = [(slots::FILE.to_owned(), slots_json), (records::FILE.to_owned(), records_json)];
    let digest = snapshot
        .save(&root().join(&version), files.into())
        .unwrap_or_else(|error| panic!("cannot create the snapshot of {version}: {error}"));
    println!("add to RELEASES in tests/system/compat/snapshot.rs: ({version:?}, {digest:?})");
    println!("add to RELEASES in tests/system/compat/slots/fixture.rs: ({version:?}, {slots_digest:?})");
    println!("add to RELEASES in tests/system/compat/records/mod.rs: ({version:?}, {records_digest:?})");
}

/// Reads the version of the published crates. This package has a placeholder version of its own.
fn library_version() -> String {
    let (_, package) = include_str!("../../../Cargo.toml").split_once("[workspace.package]").unwrap();
    let version = package.lines().find_map(|line| line.strip_prefix("version = ")).unwrap();
    version.trim_matches('"').to_owned()
}

/// Assembles the scripts with the library's own assembler.
fn current_scripts() -> Snapshot {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/leasehold/src/backend/redis/scripts");
    let library = Library::load();
    let scripts = SCRIPTS.iter().map(|&(entry_point, name)| {
        let source = fs::read_to_string(dir.join(format!("{entry_point}.lua"))).unwrap();
        (name.to_owned(), library.assemble(&source).unwrap())
    });
    Snapshot(scripts.collect())
}

/// Checks the assembled scripts against the library itself: after every operation has run once, the server's
/// script cache must hold exactly these scripts.
async fn assert_library_sends(snapshot: &Snapshot) {
    let servers = quorum::servers().await;
    // The last member of a quorum has no queue, so a release sends it `unvote`.
    let server = servers.last().unwrap();
    let client = connect(server).await;
    run_every_operation(&client, server, snapshot).await;
    let quorum = quorum::connect(&servers).await;
    let guard = acquire_free(&quorum.lock("quorum").unwrap()).await;
    let mut inspector = Inspector::on(server).await;
    eventually("the last server has voted", TIMEOUT, async || inspector.holder("quorum").await.is_some())
        .await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    eventually("the last vote is withdrawn", TIMEOUT, async || inspector.holder("quorum").await.is_none())
        .await;

    // A background task sends `untrack`.
    for name in snapshot.0.keys() {
        wait_until_sent(server, snapshot, name).await;
    }
    assert_eq!(cached_scripts(server).await, snapshot.0.len(), "the library sent a script that is not here");
}

async fn wait_until_sent(server: &Server, snapshot: &Snapshot, name: &str) {
    let mut admin = server.admin().await;
    let digest = sha1(&snapshot.0[name]);
    let is_cached = async || admin.call(&["SCRIPT", "EXISTS", &digest]).await.array()[0].int() == 1;
    eventually(&format!("the library has sent {name} as assembled here"), TIMEOUT, is_cached).await;
}

async fn cached_scripts(server: &Server) -> usize {
    let info = server.admin().await.call(&["INFO", "memory"]).await.text();
    info.lines().find_map(|line| line.strip_prefix("number_of_cached_scripts:")).unwrap().parse().unwrap()
}

async fn run_every_operation(client: &Client, server: &Server, snapshot: &Snapshot) {
    let lock = client.lock("lock").unwrap().confirm_first();
    let first = acquire_free(&lock).await;
    let next = lock.clone();
    let waiter = tokio::spawn(async move { next.acquire().await.unwrap() });
    eventually("the waiter is queued", TIMEOUT, async || {
        lock.inspect().await.unwrap().held().unwrap().waiters() == 1
    })
    .await;
    assert_eq!(first.release().await.unwrap(), Outcome::Released);
    let handed_off = join(waiter).await.hand_off().unwrap();
    renew_raise_and_release(client.adopt(&handed_off).await.unwrap()).await;

    let semaphore = client.semaphore("semaphore", 1).unwrap();
    let first = semaphore.acquire().await.unwrap();
    let next = semaphore.clone();
    let waiter = tokio::spawn(async move { next.acquire().await.unwrap() });
    eventually("the waiter is queued", TIMEOUT, async || semaphore.inspect().await.unwrap().waiters() == 1)
        .await;
    assert_eq!(first.release().await.unwrap(), Outcome::Released);
    renew_raise_and_release(join(waiter).await).await;
    semaphore.resize(2).await.unwrap();

    // A background task checks a shared hold that has lasted for a second.
    let permit = semaphore.acquire().await.unwrap();
    let seen = client.inspect("semaphore").await.unwrap();
    let _ = semaphore.request_stop(&seen.holds()[0], "").await.unwrap();
    wait_until_sent(server, snapshot, "shares/check").await;
    drop(permit);

    let both = client.all(["a", "b"]).unwrap().acquire().await.unwrap();
    assert_eq!(both.release().await.unwrap(), Outcome::Released);

    let slot = Slot::named("slot").unwrap();
    let job = client.lock("once").unwrap();
    let stop_and_fail = async |_| {
        let _ = job.request_stop(&job.inspect().await.unwrap(), "").await.unwrap();
        Err::<(), _>(())
    };
    let _ = job.once(&slot, stop_and_fail).await.unwrap();
    job.retry_job(None).await.unwrap();
    slots::close(&job, &Slot::named("next").unwrap()).await;
    job.register_job(&Slot::every(Duration::from_secs(60)).unwrap()).await.unwrap();
    job.pause_job("", None).await.unwrap();
    job.forget_job().await.unwrap();
    assert!(client.health().await.is_ready());

    drop(client.election("election").unwrap().campaign("value").await.unwrap());

    // The last watcher of a free lock untracks it.
    let mut watch = client.lock("watched").unwrap().watch();
    watch.next().await.unwrap().unwrap();
    drop(watch);

    // Concurrent operations are batched.
    let mut tasks = JoinSet::new();
    for index in 0..64 {
        let lock = client.lock(&format!("batch-{index}")).unwrap();
        tasks.spawn(async move { acquire_free(&lock).await.release().await.unwrap() });
        let semaphore = client.semaphore(&format!("shared-batch-{index}"), 1).unwrap();
        tasks.spawn(async move { semaphore.acquire().await.unwrap().release().await.unwrap() });
    }
    tasks.join_all().await;
}

async fn renew_raise_and_release(guard: Guard) {
    guard.extend_to(Duration::from_secs(60)).await.unwrap();
    raise(&guard, guard.token().sequence() + HOUR).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}
