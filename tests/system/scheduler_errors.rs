//! The errors that end a scheduler's loop.

use std::time::Duration;

use leasehold::memory::Store;
use leasehold::{CancellationToken, Client, Error, ErrorKind, Schedule, Scheduler, Slot, blocking};
use leasehold_testkit::Server;
use leasehold_tests::log::Log;
use leasehold_tests::{client, client_builder};
use tokio::task::JoinSet;

use crate::support::finish;

fn every_second() -> Slot {
    Slot::cron(Schedule::new("* * * * * *", "UTC").unwrap())
}

fn scheduler(client: &Client) -> Scheduler {
    client.lock("report").unwrap().scheduler(every_second()).unwrap()
}

fn client_with_wrong_password(server: &Server) -> Client {
    client_builder(server).credentials(server.user(), "wrong").connect_lazy().unwrap()
}

#[derive(Debug, Clone, Copy)]
enum Loop {
    Run,
    RunMut,
    Blocking,
}

impl Loop {
    const ALL: [Self; 3] = [Self::Run, Self::RunMut, Self::Blocking];

    /// Runs the loop until it fails. Returns its error, and the log of the thread that has run it.
    async fn run_to_error(self, client: Client) -> (Error, Log) {
        let log = Log::capture();
        let result = match self {
            Self::Run => scheduler(&client).run(async |_, _| anyhow::Ok(())).await,
            Self::RunMut => scheduler(&client).run_mut(async |_, _| anyhow::Ok(())).await,
            Self::Blocking => {
                return tokio::task::spawn_blocking(|| run_blocking_to_error(client)).await.unwrap();
            }
        };
        (result.unwrap_err(), log)
    }
}

fn run_blocking_to_error(client: Client) -> (Error, Log) {
    let log = Log::capture();
    let scheduler = blocking::Client::from(client).lock("report").unwrap().scheduler(every_second()).unwrap();
    (scheduler.run(|_, _| anyhow::Ok(())).unwrap_err(), log)
}

#[tokio::test]
async fn a_loop_logs_and_returns_the_error_that_ends_it() {
    let server = Server::dedicated().await;
    for kind in Loop::ALL {
        let running = Box::pin(kind.run_to_error(client_with_wrong_password(&server)));
        let (error, log) = finish("the loop", running).await;
        assert_eq!(error.kind(), ErrorKind::Denied, "{kind:?}");
        let lines = log.errors_of("leasehold::schedule");
        assert!(matches!(&lines[..], [line] if line.contains(&error.to_string())), "{kind:?}: {lines:?}");
    }
}

#[tokio::test]
async fn a_loop_of_a_closed_client_logs_no_error() {
    for kind in Loop::ALL {
        let client = Store::new().client();
        client.close_within(Duration::ZERO).await;
        let (error, log) = finish("the loop", Box::pin(kind.run_to_error(client))).await;
        assert_eq!((error.kind(), log.errors()), (ErrorKind::Closed, Vec::new()), "{kind:?}");
    }
}

#[tokio::test]
async fn a_loop_that_fails_shuts_the_others_down_after_their_runs() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let shutdown = CancellationToken::new();
    let started = CancellationToken::new();
    let mut loops = JoinSet::new();
    let mut spawn_loop = |scheduler: Scheduler| {
        let shutdown = shutdown.clone();
        let started = started.clone();
        loops.spawn(async move {
            let work = |_, _| async {
                started.cancel();
                shutdown.cancelled().await;
                // The run is still in progress when the other loop has returned.
                tokio::time::sleep(Duration::from_millis(100)).await;
                anyhow::Ok(())
            };
            let result = scheduler.until(shutdown.clone()).run(work).await;
            shutdown.cancel();
            result.map_err(|error| error.kind())
        });
    };
    spawn_loop(scheduler(&client));
    finish("the start of the run", started.cancelled()).await;
    spawn_loop(scheduler(&client_with_wrong_password(&server)));

    let results = finish("the loops", loops.join_all()).await;
    client.close_within(Duration::from_secs(10)).await;
    assert_eq!(results, [Err(ErrorKind::Denied), Ok(())]);
    let observer = leasehold_tests::client(&server).await.lock("report").unwrap();
    assert!(observer.last_success().await.unwrap().is_some());
}
