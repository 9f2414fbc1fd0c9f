//! A random workload under random faults. The seed decides the deployment, the options, the calls and the faults.

mod calls;
mod faults;
mod fence_recovery;
mod fenced;
mod fleet;
mod plan;
mod planned;
mod protection;
mod rush;
mod slots;
mod standbys;
mod steps;
mod stops;
mod surge;
mod traffic;
mod tries;
mod work;
mod workload;

use std::fmt;
use std::time::Duration;

use futures_util::future::join_all;
use leasehold_testkit::Event;
use leasehold_testkit::checkers::Rule;
use tokio::time::{sleep, timeout};

use self::fleet::{Fleet, Member};
pub(super) use self::plan::PLAN_CYCLE;
use self::plan::{Plan, Severity};
use super::contenders::{self, Contenders, GiveUp, HOLD_TIME, Primitive};
use super::history::History;
use super::world::{Deployment, Layout, Trace, World};

/// How long faults are injected.
const FAULT_TIME: Duration = Duration::from_secs(40);

/// The pause before each client is closed and replaced in a run without faults.
const CLOSE_INTERVAL: Duration = Duration::from_secs(2);

/// The time after the last fault in which a client must have recovered. It notices a dead connection at its next ping,
/// after at most 30 s, and may then wait for up to 15 s before it connects.
const RECOVERY_TIME: Duration = Duration::from_secs(50);

/// The time in which the keys of finished holds and waits expire, and idle connections close.
const IDLE_TIME: Duration = Duration::from_secs(200);

pub(super) struct Report {
    pub(super) digest: String,
    pub(super) simulated: Duration,
    plan: Plan,
    holds: usize,
    failovers: usize,
    hand_overs: usize,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { holds, failovers, hand_overs, plan, .. } = self;
        write!(f, "{holds} holds, {failovers} failovers and {hand_overs} hand-overs of runs with {plan:?}")
    }
}

/// Runs one seed, and panics if a check fails.
pub(super) fn run(seed: u64) -> Report {
    World::run(seed, async |world| {
        let plan = Plan::new(seed, &mut world.rng());
        simulate(&world, plan, Deployment::start(&world, plan.layout)).await
    })
}

async fn simulate(world: &World, plan: Plan, mut deployment: Deployment) -> Report {
    let history = History::new(world);
    history.note(Event::Note { text: format!("{plan:?}") });
    world.network().latency = 1..=plan.max_latency;
    let mut fleet = Fleet::start(world, plan, &deployment, &history).await;
    if plan.severity == Severity::None {
        while world.now() < FAULT_TIME {
            sleep(CLOSE_INTERVAL).await;
            fleet.close_and_replace().await;
        }
    } else {
        // A failover of default clients must often wait for 10 s.
        let duration = if plan.severity == Severity::Replication { FAULT_TIME * 2 } else { FAULT_TIME };
        faults::inject(world, &history, &mut fleet, &mut deployment, duration).await;
    }
    fleet.finish_shutdowns().await;
    if plan.severity == Severity::Replication {
        assert!(failovers() > 0, "no failover has happened among the faults");
        planned::fail_over(world, &history, &fleet, &mut deployment).await;
    }
    history.note(Event::FaultsEnded);
    let faults_ended = world.now();

    // The work goes on for a while, and then each task finishes its last call.
    sleep(Duration::from_secs(12)).await;
    fleet.check_schedule(faults_ended).await;
    let finished = timeout(plan.progress_limit() * 2, fleet.finish_work()).await;
    let recorded = history.check(&plan.rules());
    // A scheduler catches the panics of its work, which include those of the checks.
    assert_eq!(Trace::current().count("the work panicked"), 0, "a check has failed in a scheduled run");
    assert!(finished.is_ok(), "a call did not return after the faults had ended");
    if plan.severity == Severity::None {
        let losses: Vec<_> =
            recorded.lines().iter().filter(|line| matches!(line.event, Event::Lost { .. })).collect();
        assert!(losses.is_empty(), "holds were lost without any fault: {losses:?}");
    }

    sleep((faults_ended + RECOVERY_TIME).saturating_sub(world.now())).await;
    for member in &fleet.members {
        fence_recovery::check_recovered(&fleet, member).await;
        check_recovered(member).await;
    }
    // This also drains the queue that `check_progress` uses. A failover can bring back waiters that had left it, and
    // each of those can block a busy lock for one claim time.
    for name in workload::LOCKS.into_iter().chain([contenders::NAME]) {
        let lock = fleet.members[0].client.lock(name).unwrap();
        let attempt = lock.max_wait(plan.progress_limit()).acquire().await;
        let guard = attempt.unwrap_or_else(|error| panic!("{name} is blocked: {error:?}"));
        let _ = guard.release().await.unwrap();
    }
    fleet.ensure_one_receives_push().await;
    fleet.without_slow_links(check_progress(world, &history, &fleet)).await;
    join_all(fleet.members.iter().map(|member| fence_recovery::check_reconnection(world, &fleet, member)))
        .await;
    sleep(IDLE_TIME).await;
    fleet.shared.fenced.check_executions();
    if plan.rules().contains(&Rule::Exclusion) {
        fleet.shared.fenced.check_none_is_lost(&deployment.primaries());
    }
    history.check_leftovers(leftovers(world, &deployment));
    for member in &fleet.members {
        check_idle(world, &deployment, member);
        let replicas = member.client.health().await.replicas();
        assert_eq!(replicas, u32::from(plan.acknowledges()), "the count of {}", member.process.name);
        member.client.close_within(Duration::from_secs(5)).await;
    }
    sleep(Duration::from_secs(15)).await;
    for Member { process, .. } in &fleet.members {
        let left = (process.task_count(), world.network().connections_of(process.host).len());
        assert_eq!(left, (0, 0), "the tasks and connections of {} after closing", process.name);
    }

    let mut digest = world.network().digest();
    recorded.lines().iter().for_each(|line| digest.update(line.to_string().as_bytes()));
    Report {
        digest: digest.digest().to_string(),
        simulated: world.now(),
        plan,
        holds: recorded.holds().len(),
        failovers: failovers(),
        hand_overs: Trace::current().count("is handed over"),
    }
}

fn failovers() -> usize {
    Trace::current().count("Failover(")
}

async fn check_recovered(Member { client, process, .. }: &Member) {
    let health = client.health().await;
    assert!(health.is_ready() && health.holds() == 0, "{} has not recovered: {health}", process.name);
    let attempt = client.lock(&process.name).unwrap().no_wait().acquire().await;
    assert!(attempt.is_ok(), "{} has not recovered: {attempt:?}", process.name);
}

/// While callers wait for a lock on a healthy deployment, holds keep starting, although most callers give up. Clients
/// that poll take no part, because their hand-overs are slow by design.
async fn check_progress(world: &World, history: &History, fleet: &Fleet) {
    let members = fleet.members.iter().filter(|member| !member.polls);
    let instances: Vec<_> =
        members.map(|member| (member.process.clone(), member.client.clone(), None)).collect();
    let round_trip = Duration::from_millis(fleet.plan.max_latency * 2);
    let give_up = if world.rng().bool() { GiveUp::MaxWait } else { GiveUp::DropFuture };
    let limit = round_trip * 15;
    // Dropped calls form a crowd only once they waste grants, which can be late in the second limit. The calls that have
    // joined the server's queue by then keep wasting grants for one more limit.
    let transition = if give_up == GiveUp::DropFuture { limit } else { Duration::ZERO };
    let duration = transition + round_trip * 30;
    let contenders = Contenders { primitive: Primitive::Lock, callers: 60, limit, give_up, duration };
    let holds = contenders.run(history, &instances).await;
    let starts = holds.iter().map(|hold| hold.0).filter(|start| *start >= transition);
    let mut previous = transition;
    for start in starts.chain([duration.saturating_sub(HOLD_TIME)]) {
        let is_in_time = start <= previous + HOLD_TIME + round_trip * 8;
        assert!(is_in_time, "no hold started from {previous:?} to {start:?} with {contenders:?}");
        previous = start;
    }
}

/// Only the records of slots and jobs, the order of numbered permits, the start time of a quorum's server, fenced data
/// and a mark without `keep_marks` may outlast the idle time.
fn leftovers(world: &World, deployment: &Deployment) -> Vec<String> {
    let mut leftovers = Vec::new();
    for primary in deployment.primaries() {
        let entries = world.network().with_server(primary, |server| server.entries().clone()).unwrap();
        for (key, entry) in entries {
            let key = String::from_utf8(key).unwrap();
            let is_job_record = workload::JOBS.iter().any(|job| key.starts_with(&format!("{{{job}}}:")))
                && entry.expires_at().is_some();
            let is_order =
                key == format!("{{{}}}:permits", workload::NUMBERS) && entry.expires_at().is_some();
            if !is_job_record && !is_order && !key.ends_with(":born") && !fenced::is_permanent(&key) {
                leftovers.push(key);
            }
        }
    }
    leftovers
}

fn check_idle(world: &World, deployment: &Deployment, Member { process, single, .. }: &Member) {
    let primaries = deployment.primaries().len();
    let sentinels = deployment.sentinels().len();
    // The fence has a connection and a task for each primary.
    let fences = if single.is_some() { primaries } else { 0 };
    // Each primary has two command connections and one for acknowledgements, and each Sentinel has two.
    let most_connections =
        primaries * 3 + fences + sentinels * 2 + usize::from(deployment.layout == Layout::Cluster);
    let connections = world.network().connections_of(process.host).len();
    assert!(connections <= most_connections, "{} has {connections} connections while idle", process.name);
    // One task follows the host name of a client of one address.
    let lookups = usize::from(matches!(deployment.layout, Layout::Standalone | Layout::OneAddress));
    // The engine has five tasks, the router one, each primary twelve, and each connection one.
    let tasks = process.task_count();
    assert!(
        tasks <= 6 + primaries * 12 + fences + lookups + connections,
        "{} has {tasks} tasks while idle",
        process.name
    );
}
