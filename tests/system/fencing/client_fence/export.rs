//! Runs the manual's export through a failover that loses pages.

#[path = "../../../../docs/examples/export.rs"]
mod recipe;

use std::sync::Mutex;

use futures_util::future::join_all;
use leasehold_testkit::{ACL_RULE, Cluster, Failover, Fault, Proxy, Server, eventually};

use crate::support::{TIMEOUT, finish};

const PAGES: u64 = 8;

/// The replica misses this page and the next one.
const FIRST_LOST: u64 = 4;

/// Returns the rules that the page "ACL" gives the locks, and those for the export's data.
fn user() -> leasehold_testkit::Builder {
    let page = include_str!("../../../../docs/reference/acl.md");
    let for_data = page.lines().find(|line| line.starts_with("~export:")).unwrap();
    let for_locks = ACL_RULE.replace("<prefix>*", "lock:*");
    Server::builder().prefix("").acl(&format!("{for_locks} {for_data}"))
}

/// Runs the export until it succeeds. `fail_over` runs between two pages, so that no write has to fail.
async fn export_through_a_failover(url: &str, primary: &Server, replica: &Server, fail_over: impl AsyncFn()) {
    let (client, fence) = recipe::connect(url).await.unwrap();
    let rendered = Mutex::new(Vec::new());
    // The faults run beside the work, which is dropped if a slow failover ends the hold.
    let (reached, mut reached_page) = tokio::sync::watch::channel(0);
    let (allow, allowed_page) = tokio::sync::watch::channel(FIRST_LOST - 1);
    let render = async |page| {
        reached.send_replace(page);
        allowed_page.clone().wait_for(|allowed| page <= *allowed).await?;
        rendered.lock().unwrap().push(page);
        Ok(format!("content {page}"))
    };
    let faults = async {
        reached_page.wait_for(|page| *page == FIRST_LOST).await.unwrap();
        let mut admin = replica.admin().await;
        admin.call(&["READONLY"]).await;
        let last_replicated = format!("page:{}", FIRST_LOST - 1);
        eventually("the replica has the first pages", TIMEOUT, async || {
            admin.call(&["HEXISTS", "export:{a}", &last_replicated]).await.int() == 1
        })
        .await;
        replica.cut_replication().await;
        allow.send_replace(FIRST_LOST + 1);
        reached_page.wait_for(|page| *page == FIRST_LOST + 2).await.unwrap();
        primary.pause().await;
        fail_over().await;
        allow.send_replace(PAGES);
    };
    let export = async {
        while let Err(error) = recipe::export(&client, &fence, "a", PAGES, &render).await {
            println!("calling the export again: {error}");
        }
    };
    finish("the export", async { tokio::join!(export, faults) }).await;
    assert_complete(replica, "a", PAGES).await;
    let renders_of_lost_page = rendered.lock().unwrap().iter().filter(|page| **page == FIRST_LOST).count();
    assert!(renders_of_lost_page > 1, "the failover has lost no page");
}

async fn assert_complete(server: &Server, id: &str, pages: u64) {
    let mut admin = server.admin().await;
    let hash = format!("export:{{{id}}}");
    for page in 1..=pages {
        let content = admin.call(&["HGET", &hash, &format!("page:{page}")]).await.maybe_text();
        assert_eq!(content, Some(format!("content {page}")));
    }
    assert_eq!(admin.call(&["HGET", &hash, "checkpoint"]).await.text(), pages.to_string());
}

#[tokio::test]
async fn export_has_every_page_after_a_sentinel_failover() {
    let builder = leasehold_testkit::Sentinel::builder().nodes(user());
    let Some(group) = builder.down_after(std::time::Duration::from_secs(5)).start().await else { return };
    let [primary, replica] = group.nodes() else { unreachable!() };
    let fail_over = async || assert!(group.wait_until_replaced(primary).await == replica);
    Box::pin(export_through_a_failover(&group.url(), primary, replica, fail_over)).await;
}

#[tokio::test]
async fn export_has_every_page_after_a_cluster_failover() {
    let builder = Cluster::builder().primaries(2).replicas(1).nodes(user());
    let Some(cluster) = builder.node_timeout(TIMEOUT).start().await else { return };
    let url = cluster.nodes()[0].url();
    let (client, fence) = recipe::connect(&url).await.unwrap();
    join_all(["b", "c", "d", "e"].map(async |id| {
        let render = async |page| Ok(format!("content {page}"));
        recipe::export(&client, &fence, id, 1, render).await.unwrap();
        assert_complete(cluster.primary_of(id).await, id, 1).await;
    }))
    .await;

    let primary = cluster.primary_of("a").await;
    let replica = cluster.replicas_of(primary).await[0];
    let fail_over = async || cluster.fail_over(replica, Failover::Takeover).await;
    Box::pin(export_through_a_failover(&url, primary, replica, fail_over)).await;
}

/// The failover keeps the hold and the claim, so no call fails.
#[tokio::test]
async fn export_renders_a_page_that_was_lost_without_an_error() {
    let server = user().dedicated().start().await;
    let (client, fence) = recipe::connect(&server.url()).await.unwrap();
    let render = async |page| {
        if page == PAGES {
            server.admin().await.call(&["HDEL", "export:{a}", "page:5"]).await;
        }
        Ok(format!("content {page}"))
    };
    let export = async || recipe::export(&client, &fence, "a", PAGES, render).await.is_ok();
    eventually("the export succeeds", TIMEOUT, export).await;
    assert_complete(&server, "a", PAGES).await;
}

#[tokio::test]
async fn export_repeats_a_write_after_a_temporary_error() {
    let server = user().dedicated().start().await;
    let proxy = Proxy::to(&server);
    let mut fault = Some(Fault::Lost);
    proxy.on_request(move |request| {
        request.args.iter().find(|arg| **arg == b"page:5").and_then(|_| fault.take())
    });
    let (client, fence) = recipe::connect(&proxy.url()).await.unwrap();
    let render = async |page| Ok(format!("content {page}"));
    recipe::export(&client, &fence, "a", PAGES, render).await.unwrap();
    assert_complete(&server, "a", PAGES).await;
}
