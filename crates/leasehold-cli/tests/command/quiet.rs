//! `--quiet` hides no reason for ending a job.

use leasehold_testkit::Server;
use rustix::process::Signal;

use crate::support::{client, execute, leasehold, pid, read_until, send, wait_for_exit};

#[tokio::test]
async fn every_reason_for_ending_a_job_is_printed() {
    let server = Server::start().await;
    let client = client(&server).await;
    let check = async |name, option, reason| {
        let arguments = ["-q", "run", name, "--no-wait", "-E0", option, "-c", "echo; exec sleep 600"];
        let mut run = leasehold(&server, &arguments).spawn().unwrap();
        if name != "long" {
            read_until(&mut run.stdout, "\n").await;
        }
        match name {
            "lost" => {
                let lock = client.lock(name).unwrap();
                let evicted = lock.force_release(&lock.inspect().await.unwrap()).await.unwrap();
                assert_eq!(evicted, leasehold::Evicted::Freed);
            }
            "stopped" => assert_eq!(execute(&mut leasehold(&server, &["stop", name])).await.code, Some(0)),
            "killed" => send(pid(&run), Signal::KILL),
            _ => {}
        }
        let output = wait_for_exit(run).await;
        assert!(output.err.contains(reason), "{name}: {output:?}");
    };
    tokio::join!(
        check("long", "--max-hold=100ms", "--max-hold"),
        check("lost", "--ttl=9s", "lost was lost: "),
        check("stopped", "--ttl=9s", "sending it SIGTERM"),
        check("killed", "--ttl=9s", "its job was terminated"),
    );
}

#[tokio::test]
async fn a_lease_that_cannot_be_renewed_is_printed() {
    let server = Server::dedicated().await;
    let arguments = ["-q", "run", "a", "--ttl=4s", "-c", "echo; exec sleep 600"];
    let mut run = leasehold(&server, &arguments).spawn().unwrap();
    read_until(&mut run.stdout, "\n").await;
    server.kill().await;
    read_until(&mut run.stderr, "could not be renewed in time").await;
}
