//! An uncontended acquire and release, by one task and by many with a lock each: beside the library's own
//! scripts sent bare by the same client and by another, and beside rslock, which has no token, queue or
//! renewal.

use std::time::{Duration, Instant};

use fred::clients::Client as Fred;
use leasehold::{Client, Lock};
use leasehold_testkit::Server;
use redis::aio::MultiplexedConnection;
use rslock::LockManager;
use tokio::task::JoinSet;

use crate::measure::{
    Bound, Call, Canned, Failure, Plot, Ratio, Scale, Series, Shape, Sheet, bare, plainest, recorded, server,
};

/// Short ones, and many: a machine that others use is fast and slow by the second.
const ROUNDS: usize = 441;
const PAIRS: u32 = 100;
/// One task's rounds go through so many connections of each kind in turn. Two clients of the same code differ by a hundredth or
/// two for as long as they live, and more rounds of the same two do not even that out.
const CONNECTIONS: usize = 7;
/// Where many are under way at once, a short round would be their beginning and their end.
const ROUNDS_OF_MANY: usize = 25;
const PAIRS_OF_MANY: u32 = 12_288;
const NAME: &str = "bench-0000";
const TASKS: [u32; 3] = [1, 64, 1_024];

/// Who acquires and releases.
#[derive(Clone)]
enum Runner {
    Library(Lock),
    /// It would wait, if the lock were taken.
    Patient(Lock),
    /// Two locks by turns: a client keeps the keys of its last one as words, and that is of no use here.
    Changing([Lock; 2]),
    Fred(Fred, Vec<Call>),
    Canned(Fred, Vec<Canned>),
    Redis(MultiplexedConnection, Vec<Call>),
    Rslock(LockManager, String),
}

/// The library and its floors, for one task, each by a connection that no other set has.
struct Set {
    library: [Runner; 1],
    changing: [Runner; 1],
    patient: [Runner; 1],
    listening: [Runner; 1],
    floor: [Runner; 1],
    canned: [Runner; 1],
}

impl Set {
    async fn connect(server: &Server, calls: &[Call]) -> Result<Self, Failure> {
        let client = Client::builder(&server.url()).prefix(server.prefix()).connect().await?;
        let fred = bare(server).await?;
        Ok(Self {
            library: [Runner::Library(client.lock(NAME)?)],
            changing: [Runner::Changing([client.lock(NAME)?, client.lock("bench-0001")?])],
            patient: [Runner::Patient(client.lock(NAME)?)],
            listening: [Runner::Patient(that_has_waited(server).await?.lock(NAME)?)],
            floor: [Runner::Fred(fred.clone(), calls.to_vec())],
            canned: [Runner::Canned(fred, calls.iter().map(Canned::of).collect())],
        })
    }
}

/// What the rounds say of so many tasks.
#[derive(Default)]
struct Beside {
    fred: Ratio,
    /// The same for one task that takes another lock each time.
    changing: Ratio,
    /// The same for one task that would wait.
    patient: Ratio,
    /// And in a client that has waited before.
    listening: Ratio,
    /// One task, beside the scripts by the cheapest way.
    canned: Ratio,
    /// Those, beside rslock.
    scripts: Ratio,
    rslock: Ratio,
    /// The scripts through the other client, beside the same through fred.
    redis: Ratio,
    /// Rslock, beside the scripts through fred.
    peer: Ratio,
    /// Its commands through fred, beside itself.
    plain: Ratio,
}

pub(crate) async fn measure(sheet: &mut Sheet) -> Result<(), Failure> {
    let server = server(sheet).await;
    let client = Client::builder(&server.url()).prefix(server.prefix()).connect().await?;
    let first = Runner::Library(client.lock(NAME)?);
    // Once before, so that the server has the scripts.
    first.clone().pairs(1).await?;
    let calls = recorded(&server, Box::pin(first.pairs(1))).await?;
    let plain = plainest(&server, NAME).await;
    let fred = bare(&server).await?;
    let mut sets = Vec::new();
    for _ in 0..sheet.rounds(CONNECTIONS) {
        sets.push(Set::connect(&server, &calls).await?);
    }
    let redis = redis::Client::open(server.url())?.get_multiplexed_async_connection().await?;
    let rslock = LockManager::new(vec![server.open_url()]);

    let mut found = Vec::new();
    for tasks in TASKS {
        let names: Vec<String> = (0..tasks).map(|task| format!("bench-{task:04}")).collect();
        let of = |name: &str| -> Vec<Call> { calls.iter().map(|call| call.with_name(NAME, name)).collect() };
        let plain = names.iter().map(|name| plain.iter().map(|call| call.with_name(NAME, name)).collect());
        let plain: Vec<_> = plain.map(|calls| Runner::Fred(fred.clone(), calls)).collect();
        let library: Vec<_> =
            names.iter().map(|name| client.lock(name).map(Runner::Library)).collect::<Result<_, _>>()?;
        let floor: Vec<_> = names.iter().map(|name| Runner::Fred(fred.clone(), of(name))).collect();
        let other: Vec<_> = names.iter().map(|name| Runner::Redis(redis.clone(), of(name))).collect();
        let peer: Vec<_> =
            names.iter().map(|name| Runner::Rslock(rslock.clone(), format!("peer:{name}"))).collect();
        let (rounds, pairs) = if tasks == 1 { (ROUNDS, PAIRS) } else { (ROUNDS_OF_MANY, PAIRS_OF_MANY) };
        let pairs = sheet.count(pairs).max(tasks);
        let mut beside = Beside::default();
        // The first is for warming up.
        for round in 0..=sheet.rounds(rounds) {
            let set = (tasks == 1).then(|| &sets[round % sets.len()]);
            let ours = timed(set.map_or(&library, |set| &set.library), pairs).await?;
            let floor = timed(set.map_or(&floor, |set| &set.floor), pairs).await?;
            let mut cheapest = None;
            if let Some(set) = set.filter(|_| round > 0) {
                beside.patient.note(timed(&set.patient, pairs).await?, floor);
                beside.listening.note(timed(&set.listening, pairs).await?, floor);
                beside.changing.note(timed(&set.changing, pairs).await?, floor);
                cheapest = Some(timed(&set.canned, pairs).await?);
            }
            let other = timed(&other, pairs).await?;
            let peer = timed(&peer, pairs).await?;
            let plain = timed(&plain, pairs).await?;
            if let Some(cheapest) = cheapest {
                beside.canned.note(ours, cheapest);
                beside.scripts.note(cheapest, peer);
            }
            if round > 0 {
                beside.fred.note(ours, floor);
                beside.rslock.note(ours, peer);
                beside.redis.note(other, floor);
                beside.peer.note(peer, floor);
                beside.plain.note(plain, peer);
            }
        }
        beside.say(sheet, tasks);
        found.push(beside);
    }
    sheet.plots.push(plot(&found));
    Ok(())
}

/// A client whose push channel is open: each `acquire` of it is ready to enter a queue.
async fn that_has_waited(server: &Server) -> Result<Client, Failure> {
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
                    let _ = lock.try_acquire().await?.acquired().ok_or("the lock is free")?.release().await?;
                }
                Self::Changing([even, odd]) => {
                    let lock = if pair % 2 == 0 { even } else { odd };
                    let _ = lock.try_acquire().await?.acquired().ok_or("the lock is free")?.release().await?;
                }
                Self::Patient(lock) => {
                    let _ = lock.acquire().await?.release().await?;
                }
                Self::Fred(fred, calls) => {
                    for call in calls {
                        call.send(fred).await?;
                    }
                }
                Self::Canned(fred, calls) => {
                    for call in calls {
                        call.send(fred).await?;
                    }
                }
                Self::Redis(connection, calls) => {
                    for call in calls {
                        call.send_by_redis(connection).await?;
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

/// What a pair takes while all run at once.
async fn timed(runners: &[Runner], pairs: u32) -> Result<Duration, Failure> {
    let each = pairs / u32::try_from(runners.len())?;
    if let [one] = runners {
        // Or whoever follows another client library, with other scripts, pays for the change.
        one.clone().pairs(each / 10).await?;
    }
    let began = Instant::now();
    if let [one] = runners {
        one.clone().pairs(each).await?;
    } else {
        let mut tasks: JoinSet<_> = runners.iter().map(|runner| runner.clone().pairs(each)).collect();
        while let Some(done) = tasks.join_next().await {
            done??;
        }
    }
    Ok(began.elapsed() / pairs)
}

impl Beside {
    fn say(&self, sheet: &mut Sheet, tasks: u32) {
        let floor = if tasks == 1 { Bound::None } else { Bound::Least(0.95, "") };
        let what = if tasks == 1 { "time, one task".into() } else { format!("throughput, {tasks} tasks") };
        self.fred.say(sheet, &format!("{what}: over its bare scripts"), floor).in_readme();
        if tasks == 1 {
            self.changing.say(sheet, "the same with another lock each time", floor);
            self.patient.say(sheet, "the same by `acquire`, in a client that has never waited", floor);
            self.listening.say(sheet, "the same in one that has", floor);
            self.canned.say(sheet, "time, one task: over its canned scripts", Bound::None);
            self.scripts.say(sheet, "the canned scripts, one task: time over rslock", Bound::None);
        }
        self.rslock.say(sheet, &format!("time, {tasks} at once: over rslock"), Bound::None);
        let what = format!("the bare scripts through redis-rs, {tasks} at once: time over fred");
        self.redis.say(sheet, &what, Bound::None);
        let what = format!("rslock's own commands through fred, {tasks} at once: time over rslock");
        self.plain.say(sheet, &what, Bound::None);
    }
}

fn plot(found: &[Beside]) -> Plot {
    let series = |name: &str, ratio: fn(&Beside) -> &Ratio| Series {
        name: name.into(),
        points: found.iter().map(|beside| ratio(beside).throughput()).collect(),
    };
    Plot {
        name: "uncontended".into(),
        title: "Acquire and release, each task a lock of its own".into(),
        values: "throughput, as a share of the bare scripts'".into(),
        scale: Scale::Linear,
        marks: vec![("floor: its bare scripts".into(), 1.0)],
        shape: Shape::Lines {
            over: "tasks at once".into(),
            steps: TASKS.iter().map(ToString::to_string).collect(),
            series: vec![
                series("leasehold", |beside| &beside.fred),
                series("rslock", |beside| &beside.peer),
                series("scripts by redis-rs", |beside| &beside.redis),
            ],
        },
    }
}
