//! `run --shared`, `--write` and `--permits`.

use std::process::Stdio;

use leasehold_testkit::{Server, eventually};
use rustix::process::Signal;
use tokio::process::Child;

use crate::support::{
    TIMEOUT, client, execute, execute_with_short_wait, job_processes, leasehold, pid, read_until, send,
    start_stubborn_job, wait_for_exit,
};

/// Starts a job on the lock `a` that runs until its standard input closes.
fn spawn(server: &Server, options: &[&str]) -> Child {
    let mut command = leasehold(server, &["run", "a", "-c", "echo started; cat"]);
    command.args(options).stdin(Stdio::piped()).spawn().unwrap()
}

async fn running(server: &Server, options: &[&str]) -> Child {
    let mut run = spawn(server, options);
    read_until(&mut run.stdout, "started").await;
    run
}

async fn waiting(server: &Server, options: &[&str]) -> Child {
    let mut run = spawn(server, options);
    read_until(&mut run.stderr, "waiting for a").await;
    run
}

async fn finish(run: Child) {
    let output = wait_for_exit(run).await;
    assert_eq!(output.code, Some(0), "{output:?}");
}

async fn exit_code(server: &Server, options: &[&str]) -> Option<i32> {
    execute_with_short_wait(leasehold(server, &["run", "a", "-c", "true"]).args(options)).await.code
}

#[tokio::test]
async fn readers_run_together_and_a_plain_run_queues_as_their_writer() {
    let server = Server::start().await;
    let readers = [running(&server, &["--shared"]).await, running(&server, &["--shared"]).await];
    for options in [&["-n"][..], &["--wait=50ms"], &["--write", "-n"], &["--min-hold", "1s", "-n"]] {
        assert_eq!(exit_code(&server, options).await, Some(75), "{options:?}");
    }
    assert_eq!(execute(&mut leasehold(&server, &["acquire", "a", "-n"])).await.code, Some(75));
    let mut writer = waiting(&server, &[]).await;
    let mut late_reader = waiting(&server, &["--shared"]).await;
    for reader in readers {
        finish(reader).await;
    }
    read_until(&mut writer.stdout, "started").await;
    let seen = client(&server).await.rw_lock("a").unwrap().inspect().await.unwrap();
    assert_eq!((seen.is_written(), seen.waiters()), (true, 1));
    finish(writer).await;
    read_until(&mut late_reader.stdout, "started").await;
    finish(late_reader).await;
}

#[tokio::test]
async fn run_with_a_slot_queues_behind_readers() {
    let server = Server::start().await;
    let reader = running(&server, &["--shared"]).await;
    let mut job = waiting(&server, &["--slot", "monday", "--retention=1d"]).await;
    let mut late_reader = waiting(&server, &["--shared"]).await;
    finish(reader).await;
    read_until(&mut job.stdout, "started").await;
    assert!(execute(&mut leasehold(&server, &["show", "a"])).await.out.contains("running"));
    finish(job).await;
    read_until(&mut late_reader.stdout, "started").await;
    let again = execute(&mut leasehold(
        &server,
        &["run", "a", "--slot", "monday", "--retention=1d", "echo", "again"],
    ))
    .await;
    assert_eq!((again.code, again.out.as_str()), (Some(0), ""));
    finish(late_reader).await;
}

#[tokio::test]
async fn reader_is_stopped_long_before_its_renewal_when_its_record_is_deleted() {
    let server = Server::start().await;
    let mut reader = running(&server, &["--shared"]).await;
    let _input = reader.stdin.take();
    assert_eq!(server.admin().await.call(&["DEL", &format!("{}a", server.prefix())]).await.int(), 1);
    assert_eq!(wait_for_exit(reader).await.code, Some(74));
}

#[tokio::test]
async fn each_kind_of_lock_waits_for_the_other() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("a").unwrap();
    let exclusive = running(&server, &[]).await;
    assert!(lock.inspect().await.unwrap().held().is_some(), "without readers, it is an exclusive lock");
    for options in [["--shared", "-n"], ["--shared", "--wait=50ms"], ["--write", "-n"]] {
        assert_eq!(exit_code(&server, &options).await, Some(75), "{options:?}");
    }
    let mut reader = waiting(&server, &["--shared"]).await;
    finish(exclusive).await;
    read_until(&mut reader.stdout, "started").await;
    let mut exclusive = waiting(&server, &["--min-hold", "1h"]).await;
    finish(reader).await;
    read_until(&mut exclusive.stdout, "started").await;
    finish(exclusive).await;
    assert_eq!(exit_code(&server, &["--shared", "-n"]).await, Some(75), "the minimum hold time applies");
}

#[tokio::test]
async fn permits_limit_the_number_of_jobs() {
    const TWO: &[&str] = &["--permits", "2"];
    let server = Server::start().await;
    let first = running(&server, TWO).await;
    let second = running(&server, TWO).await;
    assert_eq!(exit_code(&server, &["--permits", "2", "-n"]).await, Some(75));
    for options in [&[][..], &["--shared"]] {
        assert_eq!(exit_code(&server, options).await, Some(73), "{options:?}");
    }
    let mut third = waiting(&server, TWO).await;
    finish(first).await;
    read_until(&mut third.stdout, "started").await;
    finish(second).await;
    finish(third).await;
    for options in [
        &["--permits", "0"][..],
        &["--permits", "2", "--shared"],
        &["--shared", "--min-hold", "1s"],
        &["--one-of", "0"],
        &["--one-of", "4097"],
        &["--one-of", "2", "--permits", "2"],
    ] {
        assert_eq!(exit_code(&server, options).await, Some(64), "{options:?}");
    }
}

#[tokio::test]
async fn killed_supervisor_frees_only_its_own_share_after_the_job_is_dead() {
    let server = Server::start().await;
    let client = client(&server).await;
    for (options, has_neighbour) in
        [(&["--shared"][..], true), (&["--permits", "2"], true), (&["--write"], false)]
    {
        let neighbour = if has_neighbour { Some(running(&server, options).await) } else { None };
        let (run, owner) =
            start_stubborn_job(leasehold(&server, &["run", "a", "-k", "100ms"]).args(options)).await;
        send(pid(&run), Signal::KILL);
        eventually("the share is released", TIMEOUT, async || {
            let seen = match options[0] {
                "--permits" => client.semaphore("a", 2).unwrap().inspect().await,
                _ => client.rw_lock("a").unwrap().inspect().await,
            };
            seen.unwrap().holds().len() == usize::from(has_neighbour)
        })
        .await;
        assert!(job_processes(&owner).is_empty(), "{options:?}");
        if let Some(neighbour) = neighbour {
            finish(neighbour).await;
        }
    }
}
