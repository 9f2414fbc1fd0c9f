//! Starts the servers and the drivers of a sale, and runs it.

use std::slice;
use std::time::Duration;

use futures_util::future::try_join_all;
use leasehold::Client;
use leasehold_testkit::{Cluster, Replicated, Server};
use tokio::time::{Instant, sleep_until};

use super::outcome::Outcome;
use super::settings::{Settings, TAG, seconds};
use super::throttle::throttle;
use super::watch::{MAX_MEGABYTES, client_cpu, free_lock_p99, peak_megabytes, server_cpu, until_too_large};
use crate::measure::{Failure, NO_BINARY, until_idle};
use crate::peers::{Driver, Sales, now};

/// The queue takes one limit to reach its full length.
const WARM_UP: Duration = Duration::from_millis(1_500);
/// Added to the warm-up for each client, because the clients connect during it.
const CONNECT_TIME: Duration = Duration::from_millis(10);
/// The servers are limited from this long before the end of the warm-up. On a limited server, the first loading of the
/// scripts would act as a stall.
const LIMITED_WARM_UP: Duration = Duration::from_secs(1);
/// Redis's default. With the testkit's, the cluster would consider a stalled shard failed.
const NODE_TIMEOUT: Duration = Duration::from_secs(15);

/// Starts the server or the cluster, and runs the sale.
pub(crate) async fn measure(settings: Settings) -> Result<Outcome, Failure> {
    settings.check()?;
    settings.subject.peer().prepare().await?;
    if settings.cluster {
        let cluster = Cluster::builder().node_timeout(NODE_TIMEOUT).start().await.ok_or(NO_BINARY)?;
        let shard = cluster.primary_of(TAG).await;
        let url = shard.admin_url().replacen("://", "-cluster://", 1);
        measure_on(settings, shard, cluster.nodes(), &url).await
    } else if settings.replicas > 0 {
        let replicated = Replicated::start(settings.replicas.into()).await.ok_or(NO_BINARY)?;
        let primary = replicated.primary();
        measure_on(settings, primary, slice::from_ref(primary), &primary.admin_url()).await
    } else {
        let servers = [Server::dedicated().await];
        measure_on(settings, &servers[0], &servers, &servers[0].admin_url()).await
    }
}

/// Runs the sale on `servers`, of which `server` is the one that is measured and stalled.
async fn measure_on(
    settings: Settings,
    server: &Server,
    servers: &[Server],
    url: &str,
) -> Result<Outcome, Failure> {
    let mut drivers = Vec::new();
    for _ in 0..settings.processes {
        drivers.push(settings.subject.peer().connect(url).await?);
    }
    let processes: Vec<_> = drivers.iter().map(Driver::process_id).collect::<Result<_, _>>()?;
    // Beside orders, its pairs would take a part of the capacity that is being measured.
    let other_service =
        if settings.subject.has_own_names() { None } else { Some(Client::connect(url).await?) };
    until_idle().await;

    let warm_up = WARM_UP + CONNECT_TIME * settings.clients.into();
    let counted_from = now() + u64::try_from(warm_up.as_nanos())?;
    let from = Instant::now() + warm_up;
    let until = from + seconds(settings.seconds);
    let sales = (0..)
        .zip(&mut drivers)
        .map(async |(process, driver)| driver.sale(&settings.sale(process, counted_from)).await);
    let watch = async {
        let other_p99 = async { Some(free_lock_p99(other_service.as_ref()?, from, until).await) };
        Ok(tokio::join!(server_cpu(server, from, until), client_cpu(&processes, from, until), other_p99))
    };
    let throttles = servers.iter().map(async |node| {
        let stall = settings.stalled_seconds().filter(|_| node == server);
        let stall = stall.map(|stall| from + seconds(stall.start)..from + seconds(stall.end));
        sleep_until(from - LIMITED_WARM_UP).await;
        throttle(node, settings.server_cpu, stall).await
    });
    let (sales, (server_cpu, client_cpu, other_p99)) = tokio::select! {
        measured = async { tokio::try_join!(try_join_all(sales), watch) } => measured?,
        Err(failure) = try_join_all(throttles) => return Err(failure),
        () = until_too_large(&processes) => return Err(format!("used over {MAX_MEGABYTES} MB").into()),
    };
    let peak_megabytes = peak_megabytes(&processes);
    // The drivers' remaining calls would compete with the next sale.
    try_join_all(drivers.into_iter().map(Driver::kill)).await?;
    let sales = sales.into_iter().reduce(|one, other| combine(&one, &other)).ok_or("no process")?;
    let server = server.version().to_owned();
    Ok(Outcome { settings, sales, server_cpu, client_cpu, other_p99, peak_megabytes, server })
}

/// Combines the replies of two processes.
fn combine(one: &Sales, other: &Sales) -> Sales {
    Sales {
        holds: one.holds.iter().zip(&other.holds).map(|(one, other)| one + other).collect(),
        errors: one.errors + other.errors,
        lost_jobs: one.lost_jobs + other.lost_jobs,
        longest_call: one.longest_call.max(other.longest_call),
        recovery: one.recovery.max(other.recovery),
    }
}
