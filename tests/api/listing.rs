//! Inspecting a name of any kind, and listing locks and jobs.

use leasehold::{Client, Contents, ErrorKind, Kind, Listing, SeenWaiter, Slot};
use leasehold_testkit::{ACL_RULE, Server, TestTopology};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::topology::{is_memory, skip_on};
use leasehold_tests::{acquire_free, client, ms, redis_only};

use crate::support::key;

/// Starts a server that allows `SCAN`.
async fn scannable() -> Option<Server> {
    if skip_on(&[TestTopology::Proxy], "the proxy refuses SCAN") {
        return None;
    } else if is_memory() {
        return Some(Server::start().await);
    }
    Some(Server::builder().acl(&format!("{ACL_RULE} +scan")).start().await)
}

async fn collect<T>(mut listing: Listing<T>) -> Vec<T> {
    let mut items = Vec::new();
    while let Some(item) = listing.next().await {
        items.push(item.unwrap());
    }
    items
}

async fn names(client: &Client, pattern: Option<&str>) -> Vec<String> {
    let mut names: Vec<_> =
        collect(client.list(pattern)).await.iter().map(|seen| seen.name().to_owned()).collect();
    names.sort();
    names
}

#[tokio::test]
async fn every_kind_is_inspected_and_listed() {
    let Some(server) = scannable().await else { return };
    let client = client(&server).await;
    let _holds = (
        acquire_free(&client.lock("a").unwrap()).await,
        client.rw_lock("b").unwrap().read().await.unwrap(),
        client.semaphore("c", 3).unwrap().acquire_many(2).await.unwrap(),
        client.numbered_permits("d", 3).unwrap().acquire().await.unwrap(),
        client.election("e").unwrap().campaign("10.0.0.1").await.unwrap(),
    );
    client.latch("f").unwrap().try_close(4).await.unwrap().unwrap();

    let mut listed = collect(client.list(None)).await;
    listed.sort_by(|a, b| a.name().cmp(b.name()));
    let expected = [
        ("a", Kind::Lock, 1),
        ("b", Kind::RwLock, 1),
        ("c", Kind::Semaphore, 1),
        ("d", Kind::NumberedPermits, 1),
        ("e", Kind::Lock, 1),
        ("f", Kind::Latch, 0),
    ];
    assert_eq!(listed.len(), expected.len(), "{listed:?}");
    for (listed, (name, kind, holds)) in listed.into_iter().zip(expected) {
        for seen in [listed, client.inspect(name).await.unwrap()] {
            assert_eq!((seen.name(), seen.kind(), seen.holds().len()), (name, Some(kind), holds));
            assert_eq!(seen.key(), key(&server, name));
            assert_eq!(seen.leader_value(), (name == "e").then_some("10.0.0.1"));
        }
    }
    assert!(matches!(client.inspect("f").await.unwrap().contents(), Contents::Latch { count: 4 }));
    let free = client.inspect("g").await.unwrap();
    assert!(free.is_free() && free.kind().is_none());
    assert_eq!(client.inspect("").await.unwrap_err().kind(), ErrorKind::Invalid);
}

#[tokio::test]
async fn waiters_are_listed_in_order_with_their_labels_and_times() {
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let _reader = client.rw_lock("a").unwrap().read().await.unwrap();
    let lock = client.rw_lock("a").unwrap();
    let writer = lock.clone().label("a b|c").unwrap();
    let reader = lock.anonymous();
    let _first = tokio::spawn(async move { writer.write().await });
    inspector.wait_for_queue_len("a", 1).await;
    tokio::time::sleep(ms(200)).await;
    let _second = tokio::spawn(async move { reader.read().await });
    inspector.wait_for_queue_len("a", 2).await;

    let seen = client.inspect("a").await.unwrap();
    let [first, second] = seen.waiters() else { panic!("{seen:?}") };
    assert_eq!(
        (first.label(), first.process(), first.is_writer()),
        (Some("a b|c"), Some(std::process::id()), true)
    );
    assert_eq!((second.label(), second.process(), second.is_writer()), (None, None, false));
    assert!(first.waited() >= second.waited() + ms(190), "{seen:?}");
    assert_eq!((seen.queue_len(), first.kind()), (2, Kind::RwLock));
}

#[tokio::test]
async fn barrier_is_seen_through_its_waiters() {
    let server = Server::start().await;
    let client = client(&server).await;
    let barrier = client.barrier("a", 2).unwrap();
    let _party = tokio::spawn(async move { barrier.wait().await });
    Inspector::on(&server).await.wait_for_queue_len("a", 1).await;
    let seen = client.inspect("a").await.unwrap();
    assert!(seen.is_free());
    assert_eq!(seen.waiters().iter().map(SeenWaiter::kind).collect::<Vec<_>>(), [Kind::Barrier]);
    client.close_within(crate::support::TIMEOUT).await;
}

#[tokio::test]
async fn pattern_selects_names_across_many_steps() {
    let Some(server) = scannable().await else { return };
    let client = client(&server).await;
    let mut all: Vec<_> = (0..1_200).map(|n| format!("orders:{n}")).collect();
    all.extend(["a*b", "a}b", "{tag}c"].map(str::to_owned));
    all.sort();
    let mut guards = Vec::new();
    for name in &all {
        guards.push(acquire_free(&client.lock(name).unwrap().fixed(ms(600_000)).unwrap()).await);
    }
    assert_eq!(names(&client, None).await, all);
    assert_eq!(names(&client, Some("*")).await, all);
    assert_eq!(names(&client, Some("orders:11[1-2]?")).await.len(), 20);
    assert_eq!(names(&client, Some("a?b")).await, ["a*b", "a}b"]);
    assert_eq!(names(&client, Some(r"a\*b")).await, ["a*b"]);
    assert_eq!(names(&client, Some("users:*")).await, [""; 0]);
}

#[tokio::test]
async fn jobs_are_listed_by_name() {
    let Some(server) = scannable().await else { return };
    let client = client(&server).await;
    for (name, result) in [("report:b", Err(())), ("backup", Ok(())), ("report:a", Ok(()))] {
        let _ = client
            .lock(name)
            .unwrap()
            .once(&Slot::named("x", leasehold_tests::WEEK).unwrap(), async |_| result)
            .await
            .unwrap();
    }
    let _not_a_job = acquire_free(&client.lock("report:c").unwrap()).await;
    let jobs = collect(client.list_jobs(Some("report:*"))).await;
    let summary: Vec<_> = jobs.iter().map(|(name, job)| (name.as_str(), job.is_failed())).collect();
    assert_eq!(summary, [("report:a", false), ("report:b", true)]);
    assert_eq!(collect(client.list_jobs(None)).await.len(), 3);
}

#[tokio::test]
async fn refused_scan_is_an_error_and_a_single_name_needs_none() {
    redis_only!("it needs an ACL");
    let server = Server::start().await;
    let client = client(&server).await;
    let _guard = acquire_free(&client.lock("a").unwrap()).await;
    let mut listing = client.list(None);
    let error = listing.next().await.unwrap().unwrap_err();
    assert!(error.to_string().to_lowercase().contains("scan"), "{error}");
    assert!(listing.next().await.is_none());
    assert_eq!(names(&client, Some("a")).await, ["a"]);
}
