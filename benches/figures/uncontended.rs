//! Measures an uncontended acquire and release, with one task and with many tasks that each have their own
//! lock. Compares it with replays of the library's script calls through fred and redis-rs, and with rslock.

use std::time::{Duration, Instant};

use fred::clients::Client as FredClient;
use leasehold::{Client, Lock};
use leasehold_testkit::Server;
use redis::aio::MultiplexedConnection;
use rslock::LockManager;
use tokio::task::JoinSet;

use crate::measure::{
    Call, Failure, Plot, PrebuiltCall, Ratio, Results, Scale, Series, Shape, Target, raw_client,
    record_calls, simple_lock, start_server,
};

/// Many short rounds, because the speed of a shared machine changes from second to second.
const ROUNDS: usize = 441;
const PAIRS: u32 = 100;
/// The single-task rounds rotate through this many connections. Two identical clients differ by 1 to 2%
/// throughout their lifetime, which more rounds on the same connections would not average out.
const CONNECTIONS: usize = 7;
/// Concurrent rounds are longer, so that ramp-up and ramp-down do not dominate them.
const CONCURRENT_ROUNDS: usize = 25;
const CONCURRENT_PAIRS: u32 = 12_288;
const NAME: &str = "bench-0000";
const TASKS: [u32; 3] = [1, 64, 1_024];

/// One way to acquire and release a lock.
#[derive(Clone)]
enum Runner {
    /// Uses `try_acquire`.
    Library(Lock),
    /// Uses `acquire`, which would wait if the lock were held.
    Waiting(Lock),
    /// Alternates between two locks, so that caching the last lock's request could not help.
    Alternating([Lock; 2]),
    Fred(FredClient, Vec<Call>),
    Prebuilt(FredClient, Vec<PrebuiltCall>),
    Redis(MultiplexedConnection, Vec<Call>),
    Rslock(LockManager, String),
}

/// The single-task runners, on connections that no other set uses.
struct RunnerSet {
    library: [Runner; 1],
    alternating: [Runner; 1],
    waiting: [Runner; 1],
    subscribed: [Runner; 1],
    baseline: [Runner; 1],
    prebuilt: [Runner; 1],
}

impl RunnerSet {
    async fn connect(server: &Server, calls: &[Call]) -> Result<Self, Failure> {
        let client = Client::builder(&server.url()).prefix(server.prefix()).connect().await?;
        let fred = raw_client(server).await?;
        Ok(Self {
            library: [Runner::Library(client.lock(NAME)?)],
            alternating: [Runner::Alternating([client.lock(NAME)?, client.lock("bench-0001")?])],
            waiting: [Runner::Waiting(client.lock(NAME)?)],
            subscribed: [Runner::Waiting(subscribed_client(server).await?.lock(NAME)?)],
            baseline: [Runner::Fred(fred.clone(), calls.to_vec())],
            prebuilt: [Runner::Prebuilt(fred, calls.iter().map(PrebuiltCall::new).collect())],
        })
    }
}

/// The ratios for one number of tasks.
#[derive(Default)]
struct Comparisons {
    /// The library vs the replay through fred.
    fred: Ratio,
    /// One task that alternates between two locks vs the replay.
    alternating: Ratio,
    /// One task that uses `acquire` vs the replay.
    waiting: Ratio,
    /// One task that uses `acquire` on a subscribed client vs the replay.
    subscribed: Ratio,
    /// One task vs the prebuilt replay.
    prebuilt: Ratio,
    /// The prebuilt replay vs rslock.
    scripts: Ratio,
    /// The library vs rslock.
    rslock: Ratio,
    /// The replay through redis-rs vs the replay through fred.
    redis: Ratio,
    /// rslock vs the replay through fred.
    peer: Ratio,
    /// rslock's commands through fred vs rslock.
    simple: Ratio,
}

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let client = Client::builder(&server.url()).prefix(server.prefix()).connect().await?;
    let first = Runner::Library(client.lock(NAME)?);
    // Warm up, which also loads the scripts.
    first.clone().pairs(1).await?;
    let calls = record_calls(&server, Box::pin(first.pairs(1))).await?;
    let simple = simple_lock(&server, NAME).await;
    let fred = raw_client(&server).await?;
    let mut sets = Vec::new();
    for _ in 0..results.rounds(CONNECTIONS) {
        sets.push(RunnerSet::connect(&server, &calls).await?);
    }
    let redis = redis::Client::open(server.url())?.get_multiplexed_async_connection().await?;
    let rslock = LockManager::new(vec![server.admin_url()]);

    let mut all_comparisons = Vec::new();
    for tasks in TASKS {
        let names: Vec<String> = (0..tasks).map(|task| format!("bench-{task:04}")).collect();
        let calls_for =
            |name: &str| -> Vec<Call> { calls.iter().map(|call| call.with_name(NAME, name)).collect() };
        let simple = names.iter().map(|name| simple.iter().map(|call| call.with_name(NAME, name)).collect());
        let simple: Vec<_> = simple.map(|calls| Runner::Fred(fred.clone(), calls)).collect();
        let library: Vec<_> =
            names.iter().map(|name| client.lock(name).map(Runner::Library)).collect::<Result<_, _>>()?;
        let baseline: Vec<_> = names.iter().map(|name| Runner::Fred(fred.clone(), calls_for(name))).collect();
        let via_redis_rs: Vec<_> =
            names.iter().map(|name| Runner::Redis(redis.clone(), calls_for(name))).collect();
        let peer: Vec<_> =
            names.iter().map(|name| Runner::Rslock(rslock.clone(), format!("peer:{name}"))).collect();
        let (rounds, pairs) =
            if tasks == 1 { (ROUNDS, PAIRS) } else { (CONCURRENT_ROUNDS, CONCURRENT_PAIRS) };
        let pairs = results.iterations(pairs).max(tasks);
        let mut comparisons = Comparisons::default();
        // Round 0 is a warm-up.
        for round in 0..=results.rounds(rounds) {
            let set = (tasks == 1).then(|| &sets[round % sets.len()]);
            let ours = timed(set.map_or(&library, |set| &set.library), pairs).await?;
            let baseline = timed(set.map_or(&baseline, |set| &set.baseline), pairs).await?;
            let mut prebuilt_time = None;
            if let Some(set) = set.filter(|_| round > 0) {
                comparisons.waiting.record(timed(&set.waiting, pairs).await?, baseline);
                comparisons.subscribed.record(timed(&set.subscribed, pairs).await?, baseline);
                comparisons.alternating.record(timed(&set.alternating, pairs).await?, baseline);
                prebuilt_time = Some(timed(&set.prebuilt, pairs).await?);
            }
            let via_redis_rs = timed(&via_redis_rs, pairs).await?;
            let peer = timed(&peer, pairs).await?;
            let simple = timed(&simple, pairs).await?;
            if let Some(prebuilt_time) = prebuilt_time {
                comparisons.prebuilt.record(ours, prebuilt_time);
                comparisons.scripts.record(prebuilt_time, peer);
            }
            if round > 0 {
                comparisons.fred.record(ours, baseline);
                comparisons.rslock.record(ours, peer);
                comparisons.redis.record(via_redis_rs, baseline);
                comparisons.peer.record(peer, baseline);
                comparisons.simple.record(simple, peer);
            }
        }
        comparisons.report(results, tasks);
        all_comparisons.push(comparisons);
    }
    results.plots.push(plot(&all_comparisons));
    Ok(())
}

/// Returns a client that has waited once, so that its subscription is open and `acquire` can join a queue.
async fn subscribed_client(server: &Server) -> Result<Client, Failure> {
    let client = Client::builder(&server.url()).prefix(server.prefix()).connect().await?;
    let lock = client.lock("waited")?;
    let _guard = lock.acquire().await?;
    let _busy = lock.acquire_within(Duration::from_secs(1)).await?;
    Ok(client)
}

impl Runner {
    async fn pairs(self, pairs: u32) -> Result<(), Failure> {
        for pair in 0..pairs {
            match &self {
                Self::Library(lock) => {
                    let _ = lock.try_acquire().await?.acquired().ok_or("the lock is busy")?.release().await?;
                }
                Self::Alternating([even, odd]) => {
                    let lock = if pair % 2 == 0 { even } else { odd };
                    let _ = lock.try_acquire().await?.acquired().ok_or("the lock is busy")?.release().await?;
                }
                Self::Waiting(lock) => {
                    let _ = lock.acquire().await?.release().await?;
                }
                Self::Fred(fred, calls) => {
                    for call in calls {
                        call.send(fred).await?;
                    }
                }
                Self::Prebuilt(fred, calls) => {
                    for call in calls {
                        call.send(fred).await?;
                    }
                }
                Self::Redis(connection, calls) => {
                    for call in calls {
                        call.send_with_redis_rs(connection).await?;
                    }
                }
                Self::Rslock(manager, name) => {
                    let lock = manager.lock(name.as_str(), Duration::from_secs(30)).await;
                    manager.unlock(&lock.map_err(|error| format!("rslock: {error:?}"))?).await;
                }
            }
        }
        Ok(())
    }
}

/// Runs all runners concurrently, and returns the elapsed time per acquire and release.
async fn timed(runners: &[Runner], pairs: u32) -> Result<Duration, Failure> {
    let pairs_each = pairs / u32::try_from(runners.len())?;
    if let [one] = runners {
        // Warm up, so that a runner is not penalised for following one with another client or other scripts.
        one.clone().pairs(pairs_each / 10).await?;
    }
    let started = Instant::now();
    if let [one] = runners {
        one.clone().pairs(pairs_each).await?;
    } else {
        let mut tasks: JoinSet<_> = runners.iter().map(|runner| runner.clone().pairs(pairs_each)).collect();
        while let Some(result) = tasks.join_next().await {
            result??;
        }
    }
    Ok(started.elapsed() / pairs)
}

impl Comparisons {
    fn report(&self, results: &mut Results, tasks: u32) {
        let concurrency = if tasks == 1 { "1 task".to_owned() } else { format!("{tasks} tasks") };
        if tasks > 1 {
            self.fred.report(
                results,
                &format!("throughput vs replay, {concurrency}"),
                Target::AtLeast(0.95, ""),
            );
        }
        let mut time = |ratio: &Ratio, label: &str| {
            ratio.report(results, &format!("{label}, {concurrency}"), Target::None);
        };
        if tasks == 1 {
            time(&self.fred, "time vs replay");
            time(&self.alternating, "time vs replay, alternating between two locks");
            time(&self.waiting, "time of `acquire` vs replay, before any wait");
            time(&self.subscribed, "time of `acquire` vs replay, after a wait");
            time(&self.prebuilt, "time vs prebuilt replay");
            time(&self.scripts, "time of prebuilt replay vs rslock");
        }
        time(&self.rslock, "time vs rslock");
        time(&self.redis, "time of replay through redis-rs vs fred");
        time(&self.simple, "time of rslock's commands through fred vs rslock");
    }
}

fn plot(all_comparisons: &[Comparisons]) -> Plot {
    let series = |name: &str, ratio: fn(&Comparisons) -> &Ratio| Series {
        name: name.into(),
        points: all_comparisons.iter().map(|comparisons| ratio(comparisons).throughput()).collect(),
    };
    Plot {
        name: "uncontended".into(),
        title: "Uncontended acquire and release, one lock per task".into(),
        values: "throughput relative to the replay".into(),
        scale: Scale::Linear,
        reference_lines: vec![("baseline: replay (fred)".into(), 1.0)],
        shape: Shape::Lines {
            x_label: "concurrent tasks".into(),
            steps: TASKS.iter().map(ToString::to_string).collect(),
            series: vec![
                series("leasehold", |comparisons| &comparisons.fred),
                series("rslock", |comparisons| &comparisons.peer),
                series("replay (redis-rs)", |comparisons| &comparisons.redis),
            ],
        },
    }
}
