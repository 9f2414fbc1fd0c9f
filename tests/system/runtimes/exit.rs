//! A program that ends while it holds locks releases them.

use std::future::pending;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, thread};

use leasehold::Client;
use leasehold_testkit::{Direction, Relay, Server, scale_timeout};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{acquire_free, builder_via, current_thread_runtime, ms};
use tokio::runtime::Runtime;

use super::SOON;

const PROGRAM: &str = "LEASEHOLD_TEST_PROGRAM";

/// The entry point of the child process that [`assert_exit_releases`] starts. It creates and drops its
/// runtime as `#[tokio::main]` does, and does nothing in a normal test run.
#[test]
fn program() {
    let Ok(arguments) = env::var(PROGRAM) else { return };
    let [flavor, scenario, url, prefix] = arguments.split(' ').collect::<Vec<_>>()[..] else {
        panic!("{arguments}")
    };
    let new_runtime = || if flavor == "current" { current_thread_runtime() } else { Runtime::new().unwrap() };
    let runtime = new_runtime();
    let client = runtime.block_on(Client::builder(url).prefix(prefix).connect()).unwrap();
    // The client is never dropped, as if it were in a `static`.
    let client: &'static Client = Box::leak(Box::new(client));
    let hold = async |name: &str| acquire_free(&client.lock(name).unwrap()).await;
    match scenario {
        "main" => runtime.block_on(async { drop(hold("a").await) }),
        "closed" => runtime.block_on(async {
            let _guard = hold("a").await;
            client.close_within(ms(100)).await;
        }),
        "outside" => drop(runtime.block_on(hold("a"))),
        "tasks" => runtime.block_on(async {
            let mut guards = tokio::task::JoinSet::new();
            for n in 0..50 {
                guards.spawn(async move { hold(&format!("a{n}")).await });
            }
            for guard in guards.join_all().await {
                tokio::spawn(async move {
                    let _guard = guard;
                    pending::<()>().await;
                });
            }
        }),
        "dropped-work" => runtime.block_on(async {
            // This hold outlives the runtime, so its key has to expire.
            let other = client.lock("other").unwrap().renewed(Duration::from_secs(3)).unwrap();
            std::mem::forget(acquire_free(&other).await);
            for name in ["a", "b", "c", "d"] {
                let mut work = Box::pin(hold(name).await.run(|_| pending::<()>()));
                assert!(tokio::time::timeout(ms(1), &mut work).await.is_err());
                tokio::spawn(work);
            }
        }),
        "later-runtime" => {
            drop(runtime);
            new_runtime().block_on(async { drop(hold("a").await) });
            std::process::exit(0);
        }
        "outside-later-runtime" => {
            drop(runtime);
            let later = new_runtime();
            drop(later.block_on(hold("a")));
            drop(later);
            std::process::exit(0);
        }
        "blocking-task" => {
            let guards = runtime.block_on(async { [hold("a").await, hold("b").await] });
            let (started, running) = std::sync::mpsc::channel();
            runtime.spawn_blocking(move || {
                started.send(()).unwrap();
                // Both guards are dropped during shutdown, with a gap longer than the shutdown's wait for
                // releases.
                for (guard, pause) in guards.into_iter().zip([200, 2_200]) {
                    thread::sleep(ms(pause));
                    drop(guard);
                }
            });
            running.recv().unwrap();
        }
        _ => panic!("{scenario}"),
    }
    drop(runtime);
    std::process::exit(0);
}

async fn assert_exit_releases(scenario: &str) {
    for flavor in ["current", "multi"] {
        let server = Server::dedicated().await;
        let relay = Relay::to(&server);
        // The release script is not cached, so the program has to wait for a reply before it can release.
        relay.delay(Direction::ToClient, ms(30));
        let status = Command::new(env::current_exe().unwrap())
            .args(["runtimes::exit::program", "--exact", "--nocapture"])
            .env(PROGRAM, format!("{flavor} {scenario} {} {}", relay.url(), server.prefix()))
            .stdout(Stdio::null())
            .status();
        assert!(status.unwrap().success());
        let mut inspector = Inspector::on(&server).await;
        assert!(inspector.stats().await.scripts() > 0, "the program acquired no lock");
        inspector.wait_until_clean(Duration::from_secs(5)).await;
    }
}

#[tokio::test]
async fn a_guard_in_main_is_released() {
    assert_exit_releases("main").await;
}

#[tokio::test]
async fn a_guard_in_main_is_released_after_closing_has_timed_out() {
    assert_exit_releases("closed").await;
}

#[tokio::test]
async fn a_guard_dropped_outside_the_runtime_is_released() {
    assert_exit_releases("outside").await;
}

#[tokio::test]
async fn guards_in_spawned_tasks_are_released() {
    assert_exit_releases("tasks").await;
}

#[tokio::test]
async fn the_delayed_releases_of_dropped_work_are_sent() {
    assert_exit_releases("dropped-work").await;
}

#[tokio::test]
async fn a_guard_on_a_later_runtime_is_released() {
    assert_exit_releases("later-runtime").await;
    assert_exit_releases("outside-later-runtime").await;
}

#[tokio::test]
async fn guards_of_a_blocking_task_that_delays_the_shutdown_are_released() {
    assert_exit_releases("blocking-task").await;
}

#[test]
fn without_a_server_a_drop_does_not_block_and_shutdown_is_bounded() {
    let runtime = current_thread_runtime();
    let server = runtime.block_on(Server::start());
    let relay = Relay::to(&server);
    runtime.block_on(async {
        let client =
            builder_via(&relay, &server).command_timeout(Duration::from_secs(60)).connect().await.unwrap();
        let mut guards = Vec::new();
        for n in 0..40 {
            guards.push(acquire_free(&client.lock(&format!("a{n}")).unwrap()).await);
        }
        relay.pause(Direction::Both);
        let start = Instant::now();
        drop(guards.pop());
        assert!(start.elapsed() < ms(900), "the drop waited for the server");
        for guard in guards {
            tokio::spawn(async move {
                let _guard = guard;
                pending::<()>().await;
            });
        }
    });
    let start = Instant::now();
    drop(runtime);
    assert!(start.elapsed() < scale_timeout(SOON), "the shutdown timeout must cover all guards together");
}
