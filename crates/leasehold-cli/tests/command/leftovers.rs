//! Processes that outlive the job's main process, and the signals that a job's workers receive.

use leasehold_testkit::Server;
use rustix::process::{Pid, Signal};
use serde_json::Value;

use crate::support::{
    client, execute, job_processes, leasehold, pid, read_until, send, temp_dir, wait_for_exit,
    wait_for_owner, wait_for_processes,
};

/// Prints a line for each `TERM`, and exits when the file `done` exists.
const WORKER: &str =
    "trap 'echo term' TERM; echo ready; until [ -e done ]; do sleep 0.1 & wait $!; done; echo drained";

#[tokio::test]
async fn process_substitution_finishes_under_the_lock() {
    let server = Server::start().await;
    let job = r#"seq 2000 > >(sleep 0.3; sort -rn | sed -n 1p; "$0" check; echo "held: $?")"#;
    let arguments = ["run", "a", "--", "bash", "-c", job, env!("CARGO_BIN_EXE_leasehold")];
    let output = execute(&mut leasehold(&server, &arguments)).await;
    assert_eq!((output.code, &*output.out), (Some(0), "2000\nheld: 0\n"), "{output:?}");
}

#[tokio::test]
async fn leftovers_are_terminated_with_a_warning_after_the_linger_time() {
    let server = Server::start().await;
    let job = "echo $LOCK_HOLDER; setsid sleep 600 & exit 3";
    let arguments = ["--log", "json", "run", "a", "--linger", "200ms", "--summary-fd", "1", "--command", job];
    let output = execute(&mut leasehold(&server, &arguments)).await;
    assert_eq!(output.code, Some(3), "{output:?}");
    let warning: Value = serde_json::from_str(&output.err).unwrap();
    assert_eq!(warning["level"], "WARN");
    assert!(warning["message"].as_str().unwrap().contains("--linger"), "{warning}");
    let (owner, summary) = output.out.split_once('\n').unwrap();
    assert_eq!(serde_json::from_str::<Value>(summary).unwrap()["leftovers_terminated"], true);
    assert!(job_processes(owner).is_empty());
}

#[tokio::test]
async fn leftovers_are_terminated_silently_without_a_linger_time() {
    let server = Server::start().await;
    let arguments = ["-q", "run", "a", "--linger", "0s", "-c", "echo $LOCK_HOLDER; sleep 600 &"];
    let output = execute(&mut leasehold(&server, &arguments)).await;
    assert_eq!((output.code, &*output.err), (Some(0), ""), "{output:?}");
    assert!(job_processes(output.out.trim()).is_empty());
}

#[tokio::test]
async fn leftovers_that_reach_max_hold_fail_the_job_but_close_its_slot() {
    let server = Server::start().await;
    let call = async |arguments: &[&str]| execute(&mut leasehold(&server, arguments)).await;
    let run = ["-q", "run", "a", "--cron=@yearly", "--tz=UTC", "--attempts=2", "--max-hold=2s"];
    let line = [&run[..], &["-c", "echo $LOCK_HOLDER; sleep 600 &"]].concat();
    let output = call(&line).await;
    assert!(output.code == Some(124) && output.err.contains("--linger"), "{output:?}");
    assert!(job_processes(output.out.trim()).is_empty());

    let other_host = call(&line).await;
    assert_eq!((other_host.code, &*other_host.out), (Some(0), ""), "{other_host:?}");
    let jobs = call(&["jobs", "a", "--json"]).await;
    let job = jobs.json_lines().remove(0);
    assert!(jobs.code == Some(1) && job["state"] == "failed", "{job}");
    assert!(job["last_failure"]["error"].as_str().unwrap().contains("processes were terminated"), "{job}");
    assert!(client(&server).await.lock("a").unwrap().job_status().await.unwrap().unwrap().is_failed());
    let metrics = call(&["jobs", "a", "--prometheus"]).await.out;
    assert!(metrics.contains(r#"leasehold_job_failed{name="a"} 1"#), "{metrics}");

    assert_eq!(call(&[&run[..], &["--force", "true"]].concat()).await.code, Some(0));
    assert_eq!(call(&["jobs", "a"]).await.code, Some(0));
}

#[tokio::test]
async fn leftovers_of_a_failed_job_leave_its_slot_open() {
    let server = Server::start().await;
    let job = "echo $LOCK_ATTEMPT; [ $LOCK_ATTEMPT = 2 ] || { sleep 600 & exit 3; }";
    let line = ["run", "a", "--cron=@yearly", "--tz=UTC", "--attempts=2", "--max-hold=2s", "-c", job];
    for (code, attempt) in [(124, "1\n"), (0, "2\n")] {
        let output = execute(&mut leasehold(&server, &line)).await;
        assert_eq!((output.code, &*output.out), (Some(code), attempt), "{output:?}");
    }
}

#[tokio::test]
async fn terminating_a_job_that_sh_started_in_the_background_is_reported_with_quiet() {
    let server = Server::start().await;
    let arguments = ["-q", "run", "a", "--cron=@yearly", "--linger=200ms", "-c", "sleep 600 &"];
    let output = execute(&mut leasehold(&server, &arguments)).await;
    assert!(output.err.contains("left processes behind"), "{output:?}");
}

#[tokio::test]
async fn leftovers_end_at_once_on_a_lost_lock_or_an_interrupt() {
    let server = Server::start().await;
    let client = client(&server).await;
    let check = async |name, code| {
        let lock = client.lock(name).unwrap();
        let arguments = ["run", name, "--ttl", "20s", "--linger", "1h", "-c", "sleep 600 &"];
        let mut run = leasehold(&server, &arguments).spawn().unwrap();
        read_until(&mut run.stderr, "for its remaining processes").await;
        let owner = wait_for_owner(&lock).await;
        if name == "lost" {
            assert_eq!(
                lock.force_release(&lock.inspect().await.unwrap()).await.unwrap(),
                leasehold::Evicted::Freed
            );
        } else {
            send(pid(&run), Signal::INT);
        }
        assert_eq!(wait_for_exit(run).await.code, code, "{name}");
        assert!(job_processes(&owner).is_empty(), "{name}");
    };
    tokio::join!(check("lost", Some(74)), check("interrupted", None));
}

#[tokio::test]
async fn worker_gets_one_term_and_its_time_under_the_lock() {
    let server = Server::start().await;
    let client = client(&server).await;
    let check = async |name, job, options: &[&str], code| {
        let dir = temp_dir(&format!("drain-{name}"));
        std::fs::write(dir.join("worker"), WORKER).unwrap();
        let mut command = leasehold(&server, &["run", name, "-k", "50ms", "-c", job]);
        let mut run = command.args(options).current_dir(&dir).spawn().unwrap();
        read_until(&mut run.stdout, "ready\n").await;
        if name == "left" {
            read_until(&mut run.stderr, "for its remaining processes").await;
        }
        send(pid(&run), Signal::TERM);
        read_until(&mut run.stdout, "term\n").await;
        // Longer than --kill-after.
        tokio::time::sleep(std::time::Duration::from_millis(500)).await;
        assert!(!client.lock(name).unwrap().inspect().await.unwrap().is_free(), "{name}");
        std::fs::write(dir.join("done"), "").unwrap();
        let output = wait_for_exit(run).await;
        assert_eq!((output.code, &*output.out), (Some(code), "drained\n"), "{name}: {output:?}");
    };
    tokio::join!(
        check("plain", "sh worker; true", &[], 143),
        check("nested", "sh -c 'sh worker; true'; true", &[], 143),
        check("forwards", "trap 'sleep 0.2; kill $!; wait' TERM; sh worker & wait; exit 4", &[], 4),
        check("cleans-up", "trap 'exit 143' TERM; sh worker & wait", &[], 143),
        check("left", "sh worker &", &[], 0),
        check("group", "trap : TERM; sh worker; exit 4", &["--signal-group"], 4),
    );
}

#[tokio::test]
async fn worker_that_outlasts_the_linger_time_gets_no_second_term() {
    let server = Server::start().await;
    let dir = temp_dir("drain-never");
    std::fs::write(dir.join("worker"), WORKER).unwrap();
    let mut command =
        leasehold(&server, &["run", "a", "--linger", "500ms", "-k", "3s", "-c", "sh worker; true"]);
    let mut run = command.current_dir(&dir).spawn().unwrap();
    read_until(&mut run.stdout, "ready\n").await;
    send(pid(&run), Signal::TERM);
    let output = wait_for_exit(run).await;
    assert_eq!((output.code, &*output.out), (Some(143), "term\n"), "{output:?}");
    assert!(output.err.contains("left processes behind"), "{output:?}");
}

#[tokio::test]
async fn the_close_option_of_flock_leaves_a_daemon_running_and_releases_the_lock() {
    let server = Server::start().await;
    let job = "echo $LOCK_HOLDER; sleep 600 >/dev/null 2>&1 & exit 3";
    let output = execute(&mut leasehold(&server, &["run", "-o", "a", "-c", job])).await;
    assert_eq!((output.code, &*output.err), (Some(3), ""));
    assert!(client(&server).await.lock("a").unwrap().inspect().await.unwrap().is_free());
    let owner = output.out.trim();
    wait_for_processes(owner, 1).await;
    for daemon in job_processes(owner) {
        send(Pid::from_raw(daemon).unwrap(), Signal::KILL);
    }
}

#[tokio::test]
async fn the_close_option_leaves_nothing_of_a_job_that_is_terminated() {
    let server = Server::start().await;
    let job = "echo $LOCK_HOLDER; (trap '' TERM; exec sleep 600) & wait";
    let output = execute(&mut leasehold(&server, &["run", "-o", "a", "--max-hold=500ms", "-c", job])).await;
    assert_eq!((output.code, job_processes(output.out.trim())), (Some(124), vec![]), "{output:?}");

    let job = "sh -c 'echo $LOCK_HOLDER; exec sleep 600'; true";
    let mut run = leasehold(&server, &["run", "-o", "a", "-c", job]).spawn().unwrap();
    let owner = read_until(&mut run.stdout, "\n").await;
    send(pid(&run), Signal::TERM);
    assert_eq!((wait_for_exit(run).await.code, job_processes(owner.trim())), (Some(143), vec![]));
}
