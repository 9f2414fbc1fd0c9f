//! The blocking API. The tests use a runtime only to control their servers.

mod closing;
mod fork;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;
use std::{env, fs, thread};

use futures_util::FutureExt as _;
use leasehold::blocking::{Client, QuorumClient};
use leasehold::{ClientBuilder, Error, ErrorKind, HoldState, LostReason, Outcome};
use leasehold_testkit::{Direction, Relay, Server};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{COMMAND_TIMEOUT, Limited, current_thread_runtime};

use crate::support::{SEVERAL_RENEWALS, SHORT};

const SOON: Duration = Duration::from_secs(20);

fn run<T>(future: impl Future<Output = T>) -> T {
    current_thread_runtime().block_on(future)
}

/// The blocking form of [`leasehold_tests::retry_if_late`].
fn retry_if_late<T>(call: impl Fn() -> Result<T, Error>) -> Result<T, Error> {
    leasehold_tests::retry_if_late(async || call()).now_or_never().unwrap()
}

fn builder(server: &Server) -> ClientBuilder<Client> {
    Client::builder(&server.url()).prefix(server.prefix()).command_timeout(COMMAND_TIMEOUT)
}

fn two_clients() -> (Server, Client, Client) {
    let server = run(Server::dedicated());
    let one = builder(&server).connect().unwrap();
    let two = builder(&server).connect_lazy().unwrap();
    (server, one, two)
}

fn until_queued(server: &Server, name: &str) {
    run(async { Inspector::on(server).await.wait_for_queue_len(name, 1).await });
}

#[test]
fn a_job_keeps_its_lock_for_several_leases_and_then_hands_it_over() {
    let (server, one, two) = two_clients();
    let rival = two.lock("a").unwrap();
    let job = |held: leasehold::blocking::Held| {
        assert!(retry_if_late(|| rival.max_wait(SHORT / 2).acquire()).is_busy());
        run(async { Inspector::on(&server).await.wait_for_queue_len("a", 0).await });
        let rival = rival.clone();
        let waiter = thread::spawn(move || rival.acquire().unwrap());
        until_queued(&server, "a");
        thread::sleep(SEVERAL_RENEWALS);
        assert!(held.is_held() && !waiter.is_finished());
        (held.token(), waiter)
    };
    let done = one.lock("a").unwrap().renewed(SHORT).unwrap().run(job).unwrap();
    assert_eq!(done.release.unwrap(), Outcome::Released);
    let (first, waiter) = done.output;
    assert!(waiter.join().unwrap().token() > first);
}

#[test]
fn a_loss_is_reported_to_a_watching_thread_and_by_run() {
    let (_server, one, two) = two_clients();
    let rival = two.lock("a").unwrap();
    let job = |held: leasehold::blocking::Held| {
        let mut states = held.states();
        let _evicted = rival.force_release(&rival.inspect().unwrap()).unwrap();
        let reason = held.lost();
        assert_eq!((states.changed(), states.changed()), (Some(HoldState::Lost(reason)), None));
        reason
    };
    let done = one.lock("a").unwrap().renewed(SHORT).unwrap().run(job).unwrap();
    assert!(matches!(done.output, LostReason::Taken | LostReason::Gone), "{done:?}");
    assert_eq!(done.release.unwrap(), Outcome::Lost(done.output));
}

#[test]
fn a_watching_thread_ends_when_the_lock_is_released() {
    let (_server, one, _) = two_clients();
    let single = one.lock("a").unwrap().acquire().unwrap();
    let multi = one.all(["b", "c"]).unwrap().acquire().unwrap();
    let views = (single.held(), multi.held());
    let watcher = thread::spawn(move || [views.0.lost(), views.1.lost()]);
    drop((single, multi));
    assert_eq!(watcher.join().unwrap(), [LostReason::Released; 2]);
}

#[test]
fn a_hold_is_re_entered_by_scope_guard_and_owner() {
    let (_server, one, two) = two_clients();
    let lock = one.lock("a").unwrap();
    let guard = lock.acquire().unwrap();
    let scoped = guard.scope(|| lock.no_wait().acquire().unwrap());
    for inner in [scoped, guard.reenter(), lock.acquire_as(&guard.owner()).unwrap()] {
        assert_eq!(inner.token(), guard.token());
        assert_eq!(inner.release().unwrap(), Outcome::StillHeld);
    }
    assert!(lock.no_wait().acquire().is_busy(), "the scope has ended");
    let adopted = two.adopt(&guard.hand_off().unwrap()).unwrap();
    assert!(adopted.token() > guard.token());
}

#[test]
fn the_other_primitives_work() {
    let (server, one, two) = two_clients();
    let reader = one.rw_lock("rw").unwrap().read().unwrap();
    assert!(two.rw_lock("rw").unwrap().no_wait().write().is_busy());
    assert!(reader.try_upgrade().unwrap().is_ok());
    assert!(two.rw_lock("rw").unwrap().no_wait().read().is_busy());

    let permits = two.semaphore("permits", 3).unwrap();
    let free = one.semaphore("permits", 3).unwrap().run_many(2, |_| permits.available().unwrap()).unwrap();
    assert_eq!((free.output, permits.available().unwrap()), (1, 3));

    let both = one.all(["x", "y"]).unwrap().acquire().unwrap();
    assert!(two.lock("y").unwrap().no_wait().acquire().is_busy());
    drop(both);
    assert!(!two.all(["x", "y"]).unwrap().no_wait().acquire().is_busy(), "the drop waits for the release");

    assert!(one.latch("latch").unwrap().try_close(1).unwrap().is_ok());
    thread::scope(|threads| {
        threads.spawn(|| {
            two.latch("latch").unwrap().wait().unwrap();
            two.barrier("barrier", 2).unwrap().wait().unwrap();
        });
        until_queued(&server, "latch");
        assert_eq!(one.latch("latch").unwrap().count_down().unwrap(), 0);
        assert!(one.barrier("barrier", 2).unwrap().wait_timeout(SOON).unwrap().is_ok());
    });
}

#[test]
fn a_quorum_client_works() {
    let servers = [(); 3].map(|()| run(Server::dedicated()));
    let connect = || {
        let builder = QuorumClient::builder(servers.iter().map(Server::url)).prefix(servers[0].prefix());
        builder.settle(Duration::ZERO).command_timeout(SOON).connect().unwrap().lock("a").unwrap()
    };
    let guard = connect().acquire().unwrap();
    assert!(connect().no_wait().acquire().is_busy());
    assert_eq!(guard.release().unwrap(), Outcome::Released);
}

#[test]
fn closing_the_client_ends_a_wait_on_another_thread() {
    let (server, one, two) = two_clients();
    let _guard = one.lock("a").unwrap().acquire().unwrap();
    let lock = two.lock("a").unwrap();
    let waiter = thread::spawn(move || lock.acquire().unwrap_err().kind());
    until_queued(&server, "a");
    two.close_within(SOON);
    assert_eq!(waiter.join().unwrap(), ErrorKind::Closed);
    assert_eq!(two.lock("a").unwrap().no_wait().acquire().unwrap_err().kind(), ErrorKind::Closed);
}

/// Makes more calls than a task's cooperative budget allows without yielding.
#[tokio::test]
async fn calls_from_an_async_task_neither_panic_nor_hang() {
    let server = Server::start().await;
    let lock = builder(&server).connect().unwrap().lock("a").unwrap();
    let task = tokio::spawn(async move { (0..300).all(|_| lock.acquire().unwrap().is_held()) });
    assert!(task.await.unwrap());
}

#[test]
fn a_guard_is_released_from_the_destructor_of_a_thread_local() {
    struct ReleaseOnDrop(Option<leasehold::blocking::Guard>, mpsc::Sender<Outcome>);

    impl Drop for ReleaseOnDrop {
        fn drop(&mut self) {
            self.1.send(self.0.take().unwrap().release().unwrap()).unwrap();
        }
    }

    thread_local!(static GUARD: Cell<Option<ReleaseOnDrop>> = const { Cell::new(None) });
    let (_server, one, _) = two_clients();
    let (released, outcome) = mpsc::channel();
    thread::spawn(move || {
        // Initialized before tokio's thread-local state, and so destroyed after it.
        GUARD.set(None);
        GUARD.set(Some(ReleaseOnDrop(Some(one.lock("a").unwrap().acquire().unwrap()), released)));
    });
    assert_eq!(outcome.recv().unwrap(), Outcome::Released);
}

#[test]
fn a_busy_multi_lock_has_released_the_other_locks_when_it_returns() {
    let (server, one, _) = two_clients();
    let relay = Relay::to(&server);
    relay.delay(Direction::ToServer, Duration::from_millis(40));
    let distant = Client::builder(&relay.url()).prefix(server.prefix()).connect().unwrap();
    let _second = one.lock("b").unwrap().acquire().unwrap();
    let both = distant.all(["a", "b"]).unwrap().max_wait(Duration::from_secs(2));
    assert!(retry_if_late(|| both.acquire()).is_busy());
    assert!(one.lock("a").unwrap().inspect().unwrap().is_free());
}

#[test]
fn a_guard_is_released_when_main_returns() {
    const SERVER: &str = "LEASEHOLD_TEST_PROGRAM";
    if let Ok(server) = env::var(SERVER) {
        let (url, prefix) = server.split_once(' ').unwrap();
        let client = Box::leak(Box::new(Client::builder(url).prefix(prefix).connect().unwrap()));
        drop(client.lock("a").unwrap().acquire().unwrap());
        std::process::exit(0);
    }
    let server = run(Server::dedicated());
    let relay = Relay::to(&server);
    relay.delay(Direction::ToClient, Duration::from_millis(30));
    let status = Command::new(env::current_exe().unwrap())
        .args(["blocking::a_guard_is_released_when_main_returns", "--exact", "--nocapture"])
        .env(SERVER, format!("{} {}", relay.url(), server.prefix()))
        .stdout(Stdio::null())
        .status();
    assert!(status.unwrap().success());
    run(async { Inspector::on(&server).await.wait_until_clean(Duration::from_secs(5)).await });
}

/// Concatenates the files below `dir`, except those in directories named `skip`.
fn read_sources(dir: &Path, skip: Option<&str>) -> String {
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let paths = paths.filter(|path| !skip.is_some_and(|name| path.ends_with(name)));
    paths
        .map(|path| if path.is_dir() { read_sources(&path, skip) } else { fs::read_to_string(path).unwrap() })
        .collect()
}

/// Returns the names of the functions in `source` whose declaration starts with one of `markers`.
fn functions(source: &str, markers: &[&str]) -> BTreeSet<String> {
    let names =
        source.lines().filter_map(|line| markers.iter().find_map(|marker| line.trim().strip_prefix(marker)));
    names.filter_map(|rest| rest.split(['(', '<']).next()).map(str::to_owned).collect()
}

#[test]
fn every_async_method_has_a_blocking_counterpart() {
    const FOR_COMMAND: [&str; 7] =
        ["check_slot", "flush", "primaries", "record_failure", "record_success", "server_time", "start"];
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/leasehold/src");
    let asynchronous = functions(&read_sources(&source, Some("blocking")), &["pub async fn "]);
    let blocking = functions(&read_sources(&source.join("blocking"), None), &["pub fn ", "wait fn ", "fn "]);
    assert!(asynchronous.len() > 30, "{asynchronous:?}");
    // `timeout` cancels a future, and the blocking `run` already accepts every closure. A blocking caller cannot be
    // dropped, so it needs no `run_spawned`.
    let missing: Vec<_> =
        asynchronous.difference(&blocking).filter(|name| !FOR_COMMAND.contains(&name.as_str())).collect();
    assert_eq!(missing, ["run_mut", "run_spawned", "timeout"]);
}

#[test]
fn work_runs_until_it_succeeds_in_a_slot() {
    use leasehold::{Once, Slot};

    let (_server, one, two) = two_clients();
    let lock = one.lock("a").unwrap();
    let rival = two.lock("a").unwrap();
    let slot = Slot::named("monday", leasehold_tests::WEEK).unwrap();
    assert!(matches!(lock.once(&slot, |_| Err::<(), _>(7)), Ok(Once::Failed(7))));
    // The output does not have to be `Send`.
    let work = |_| {
        assert!(rival.no_wait().once(&slot, |_| Ok::<_, ()>(())).is_busy());
        Ok::<_, ()>(std::rc::Rc::new(3))
    };
    let Once::Ran(ran) = lock.no_wait().once(&slot, work).unwrap() else { panic!("the work did not run") };
    let token = ran.record.unwrap().token();
    assert_eq!((*ran.output, ran.release.unwrap()), (3, Outcome::Released));

    let late = rival.once(&slot, |_| Err::<(), _>("the work ran again")).unwrap();
    assert!(matches!(&late, Once::AlreadyDone(success) if success.token() == token), "{late:?}");
    assert_eq!(rival.last_success().unwrap().unwrap().token(), token);
}

#[test]
fn a_quorum_lock_has_no_slots() {
    let servers = [(); 3].map(|()| run(Server::dedicated()));
    let client = QuorumClient::builder(servers.iter().map(Server::url)).prefix(servers[0].prefix());
    let lock = client.connect().unwrap().lock("a").unwrap();
    let slot = leasehold::Slot::named("monday", leasehold_tests::WEEK).unwrap();
    for error in [lock.once(&slot, |_| Ok::<_, ()>(())).unwrap_err(), lock.last_success().unwrap_err()] {
        assert!(error.kind() == ErrorKind::Invalid && error.to_string().contains("quorum"), "{error}");
    }
    for server in &servers {
        assert_eq!(run(async { server.admin().await.call(&["DBSIZE"]).await.int() }), 0);
    }
}

#[test]
fn an_election_is_observed_and_run_again_after_a_loss() {
    let (_server, one, two) = two_clients();
    let lock = two.lock("a").unwrap();
    let mut leaders = two.election("a").unwrap().observe();
    assert!(leaders.next().unwrap().unwrap().is_none());
    assert!(leaders.next_within(Duration::from_millis(20)).is_none());
    let election = one.election("a").unwrap().renewed(SHORT).unwrap();
    let leadership = election.campaign("one").unwrap();
    let leader = leaders.next_within(SOON).unwrap().unwrap().unwrap();
    assert_eq!((leader.term(), leader.value()), (leadership.term(), leadership.value()));
    assert!(lock.watch().next_within(Duration::MAX).unwrap().unwrap().held().is_some());
    assert_eq!(leadership.resign().unwrap(), Outcome::Released);

    let mut calls = 0;
    let result = election.run("two", |held| {
        calls += 1;
        assert_eq!(election.leader().unwrap().unwrap().value(), "two");
        if calls == 1 {
            assert_eq!(lock.force_release(&lock.inspect().unwrap()).unwrap(), leasehold::Evicted::Freed);
            assert!(held.confirm().is_err());
        }
        anyhow::Ok(())
    });
    result.unwrap();
    assert_eq!(calls, 2);
    assert!(election.leader().unwrap().is_none());
}

#[test]
fn a_scheduler_repeats_a_failure_and_finishes_its_run_at_shutdown() {
    use leasehold::{CancellationToken, Schedule, Slot};

    let (_server, client, _) = two_clients();
    let lock = client.lock("a").unwrap();
    let shutdown = CancellationToken::new();
    let slot = Slot::cron(Schedule::new("* * * * * *", "UTC").unwrap()).attempts(2).unwrap();
    let work = |_, attempt: leasehold::SlotAttempt| {
        if attempt.number() == 1 {
            return Err("no mail");
        }
        shutdown.cancel();
        Ok(())
    };
    lock.scheduler(slot).unwrap().until(shutdown.clone()).run(work).unwrap();
    let job = lock.job_status().unwrap().unwrap();
    assert_eq!(
        (job.last_success().unwrap().attempt(), job.last_failure().unwrap().error()),
        (2, Some("no mail"))
    );
}

#[test]
fn the_in_memory_store_works_inside_an_async_task() {
    let (finished, results) = std::sync::mpsc::channel();
    for mut runtime in
        [tokio::runtime::Builder::new_current_thread(), tokio::runtime::Builder::new_multi_thread()]
    {
        let runtime = runtime.enable_all().build().unwrap();
        let finished = finished.clone();
        let task = async move {
            let lock =
                leasehold::memory::Store::new().blocking_builder().connect().unwrap().lock("a").unwrap();
            let guard = lock.acquire().unwrap();
            assert!(lock.max_wait(Duration::from_millis(20)).acquire().is_busy());
            finished.send(guard.release().unwrap()).unwrap();
        };
        std::thread::spawn(move || runtime.block_on(runtime.spawn(task)));
        assert_eq!(results.recv_timeout(SOON), Ok(Outcome::Released));
    }
}

#[test]
fn a_limited_campaign_and_a_new_value_work_without_async() {
    let (_server, one, two) = two_clients();
    let one = one.election("a").unwrap();
    let two = two.election("a").unwrap();
    let mut leadership = one.no_wait().campaign("starting").unwrap();
    assert!(retry_if_late(|| two.max_wait(Duration::from_millis(1_500)).campaign("two")).is_busy());
    leadership.set_value("ready").unwrap();
    assert_eq!((two.leader().unwrap().unwrap().value(), leadership.value()), ("ready", "ready"));
}

#[test]
fn a_numbered_permit_is_listed_and_stopped_without_async() {
    let store = leasehold::memory::Store::new();
    let one = store.blocking_builder().connect().unwrap();
    let two = store.blocking_builder().connect().unwrap();
    let permit = one.numbered_permits("a", 2).unwrap().acquire().unwrap();
    let worker = thread::spawn(move || permit.run(|number, held| (number, held.stop_requested())).output);
    let listed: Vec<_> = two.list(None).map(Result::unwrap).collect();
    let permits = two.numbered_permits(listed[0].name(), 2).unwrap();
    assert_eq!(
        permits.request_stop(&listed[0].holds()[0], "why").unwrap(),
        leasehold::StopOutcome::Requested
    );
    assert_eq!(worker.join().unwrap(), (0, Some("why".to_owned())));
    assert!(two.inspect("a").unwrap().is_free());

    let guard = one.lock("b").unwrap().fixed(Duration::from_millis(200)).unwrap().acquire().unwrap();
    assert_eq!(guard.stop_requested(), None, "the wait ends with the hold");
}
