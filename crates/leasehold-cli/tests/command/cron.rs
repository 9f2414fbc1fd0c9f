//! `cron`.

use std::process::Stdio;

use leasehold::{JobStatus, Lock, Schedule, Slot};
use leasehold_testkit::{Relay, Server, eventually};
use rustix::process::Signal;
use tokio::process::{Child, Command};

use crate::calendar::{Calendar, parse_time};
use crate::support::{
    TIMEOUT, children, client, execute, job_processes, leasehold, pid, read_until, send, temp_dir, through,
    wait_for_exit,
};

fn every_second(server: &Server, options: &[&str], job: &str) -> Command {
    let mut command = leasehold(server, &["cron", "report", "* * * * * *", "-c", job]);
    command.args(options);
    command
}

async fn wait_for_job(lock: &Lock, what: &str, is_reached: impl Fn(&JobStatus) -> bool) -> JobStatus {
    let mut job = None;
    eventually(what, TIMEOUT, async || {
        job = lock.job_status().await.unwrap().filter(&is_reached);
        job.is_some()
    })
    .await;
    job.unwrap()
}

async fn stop(replica: Child) -> crate::support::Output {
    send(pid(&replica), Signal::TERM);
    let output = wait_for_exit(replica).await;
    assert_eq!(output.code, Some(0), "{output:?}");
    output
}

#[tokio::test]
async fn replicas_share_the_occurrences_and_continue_after_a_failure() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let job = "echo $LOCK_SLOT $LOCK_ATTEMPT; [ $LOCK_ATTEMPT = 2 ]";
    let replicas = [(); 3].map(|()| every_second(&server, &["-q", "--attempts", "2"], job).spawn().unwrap());
    let mut slot = None;
    for _ in 0..3 {
        let slot_of = |job: &JobStatus| job.last_success().and_then(leasehold::Success::slot_name);
        slot = slot_of(&wait_for_job(&lock, "another success", |job| slot_of(job) != slot).await);
    }
    let mut runs = Vec::new();
    let mut log = String::new();
    for replica in replicas {
        let output = stop(replica).await;
        runs.extend(output.out.lines().map(str::to_owned));
        log += &output.err;
    }
    runs.sort();
    assert!(runs.len() >= 6 && runs.windows(2).all(|pair| pair[0] != pair[1]), "{runs:?}");
    assert!(log.contains(&format!("attempt 1 of report for {} failed", slot.unwrap())), "{log}");
}

#[tokio::test]
async fn the_first_signal_lets_the_job_finish_and_the_second_reaches_it() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    for signals in [1, 2] {
        let job = "trap 'echo usr1' USR1; echo started; until read -r line; do :; done";
        let mut cron = every_second(&server, &[], job).stdin(Stdio::piped()).spawn().unwrap();
        let mut input = cron.stdin.take().unwrap();
        read_until(&mut cron.stdout, "started\n").await;
        send(pid(&cron), Signal::TERM);
        read_until(&mut cron.stderr, "a running job may finish").await;
        if signals == 1 {
            send(pid(&cron), Signal::USR1);
            read_until(&mut cron.stdout, "usr1\n").await;
            tokio::io::AsyncWriteExt::write_all(&mut input, b"\n").await.unwrap();
        } else {
            // An earlier signal would count as a copy of the first.
            tokio::time::sleep(std::time::Duration::from_secs(1)).await;
            send(pid(&cron), Signal::TERM);
        }
        let output = wait_for_exit(cron).await;
        assert_eq!((output.code, &*output.out), (Some(0), ""));
        assert_eq!(lock.job_status().await.unwrap().unwrap().is_failed(), signals == 2);
        assert!(lock.inspect().await.unwrap().is_free());
    }
}

#[tokio::test]
async fn a_killed_worker_is_replaced_and_killing_cron_ends_its_job() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let mut cron = every_second(&server, &[], "echo $LOCK_HOLDER; exec sleep 600").spawn().unwrap();
    let first = read_until(&mut cron.stdout, "\n").await;
    send(children(pid(&cron))[0], Signal::KILL);
    let second = read_until(&mut cron.stdout, "\n").await;
    assert_eq!(job_processes(first.trim()), [0; 0]);
    send(pid(&cron), Signal::KILL);
    assert_eq!(wait_for_exit(cron).await.code, None);
    wait_for_job(&lock, "the attempt has ended", |job| job.is_failed() && job.running().is_none()).await;
    assert_eq!(job_processes(second.trim()), [0; 0]);
}

#[tokio::test]
async fn the_job_receives_term_after_the_shutdown_grace() {
    let server = Server::start().await;
    let mut cron =
        every_second(&server, &["--shutdown-grace=300ms"], "echo started; exec sleep 600").spawn().unwrap();
    read_until(&mut cron.stdout, "started\n").await;
    let asked = std::time::Instant::now();
    assert!(stop(cron).await.err.contains("killed by signal 15"));
    assert!(asked.elapsed().as_millis() >= 300);
}

#[tokio::test]
async fn leftovers_that_the_shutdown_ends_fail_the_job() {
    let server = Server::start().await;
    let mut cron = every_second(&server, &["--shutdown-grace=300ms"], "sleep 600 &").spawn().unwrap();
    read_until(&mut cron.stderr, "for its remaining processes").await;
    assert!(stop(cron).await.err.contains("their work may be incomplete"));
    let job = execute(&mut leasehold(&server, &["jobs", "report", "--json"])).await.json_lines().remove(0);
    assert!(job["last_failure"]["error"].as_str().unwrap().contains("processes were terminated"), "{job}");
}

#[tokio::test]
async fn a_missing_program_is_fatal_only_at_the_start() {
    let server = Server::start().await;
    let dir = temp_dir("cron-program");
    let command = |program| {
        leasehold(&server, &["cron", "a", "* * * * * *", "--chdir", dir.to_str().unwrap(), program, "ran"])
    };
    std::fs::write(dir.join("text"), "").unwrap();
    for (program, code) in [("./echo", 127), ("no-such-program", 127), ("./text", 126), ("/", 126)] {
        assert_eq!(
            execute(command(program).env("PATH", "/usr/bin:/bin")).await.code,
            Some(code),
            "{program}"
        );
    }
    std::os::unix::fs::symlink("/bin/echo", dir.join("echo")).unwrap();
    let mut cron = command("./echo").spawn().unwrap();
    read_until(&mut cron.stderr, "the next occurrence of").await;
    // The program must not vanish between the check and its start, so it goes while another client has the lock.
    let lock = client(&server).await.lock("a").unwrap();
    let guard = lock.acquire().await.unwrap();
    std::fs::rename(dir.join("echo"), dir.join("away")).unwrap();
    drop(guard);
    read_until(&mut cron.stderr, "skips a for now: cannot run ./echo").await;
    std::fs::rename(dir.join("away"), dir.join("echo")).unwrap();
    read_until(&mut cron.stderr, "has finished").await;
    stop(cron).await;
    // An occurrence that passes while the program is missing fails without an attempt.
    let job = lock.job_status().await.unwrap().unwrap();
    assert!(job.last_failure().is_none_or(|failure| failure.attempt().number() == 0), "{job:?}");
}

#[tokio::test]
async fn a_later_worker_outlasts_refused_logins() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let mut cron = every_second(&server, &[], "true").spawn().unwrap();
    read_until(&mut cron.stderr, "has finished").await;
    admin.call(&["ACL", "SETUSER", server.user(), "off"]).await;
    read_until(&mut cron.stderr, "the schedule is interrupted").await;
    admin.call(&["ACL", "SETUSER", server.user(), "on"]).await;
    read_until(&mut cron.stderr, "has finished").await;
    stop(cron).await;
}

#[tokio::test]
async fn a_run_that_an_outage_ended_is_recorded_when_the_server_returns_empty() {
    let server = Server::dedicated().await;
    let lock = client(&server).await.lock("report").unwrap();
    let relay = Relay::to(&server);
    let options = ["--ttl=5s", "-k=100ms", "--shutdown-grace=0s"];
    let mut command = every_second(&server, &options, "echo started; exec sleep 600");
    let mut cron = through(&relay, &mut command).spawn().unwrap();
    read_until(&mut cron.stdout, "started\n").await;
    relay.refuse();
    relay.cut();
    read_until(&mut cron.stderr, "the schedule is interrupted").await;
    server.admin().await.call(&["FLUSHALL"]).await;
    relay.accept();
    let job = wait_for_job(&lock, "the lost run is counted", |job| job.lost_runs() > 0).await;
    assert_eq!(job.last_failure().unwrap().error(), Some("the lock was lost"));
    stop(cron).await;
}

#[tokio::test]
async fn an_outage_is_reported_and_outlasted_but_a_wrong_password_is_fatal() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    relay.refuse();
    let mut cron = through(&relay, &mut every_second(&server, &["-q"], "echo ran")).spawn().unwrap();
    read_until(&mut cron.stderr, "the schedule is interrupted").await;
    relay.accept();
    read_until(&mut cron.stdout, "ran\n").await;
    stop(cron).await;

    let denied = execute(every_second(&server, &[], "true").env("LEASEHOLD_PASSWORD", "wrong")).await;
    assert_eq!(denied.code, Some(77), "{denied:?}");
    assert_eq!(denied.err.matches("rejected the user name or password").count(), 1, "{denied:?}");
}

#[tokio::test]
async fn only_a_job_with_a_record_catches_up() {
    let Some(calendar) = Calendar::start().await else { return };
    let lock = client(&calendar.server).await.lock("report").unwrap();
    let arguments = ["-q", "cron", "report", "0 2 * * *", "--tz", "UTC", "-c", "echo $LOCK_SLOT"];
    let start = || leasehold(&calendar.server, &arguments).spawn().unwrap();
    calendar.set("2027-03-01T02:10:00Z").await;
    let new = start();
    wait_for_job(&lock, "the job is registered", |_| true).await;
    // An idle loop ignores the signals that are meant for a job.
    send(pid(&new), Signal::USR1);
    assert_eq!(stop(new).await.out, "");
    assert_eq!(calendar.job("report").await["next_occurrence"], "2027-03-02T02:00:00.000Z");

    calendar.set("2027-03-03T03:10:00Z").await;
    let mut too_late = start();
    read_until(&mut too_late.stderr, "missed 2 occurrences").await;
    assert_eq!(stop(too_late).await.out, "");
    assert_eq!(calendar.job("report").await["state"], "overdue");

    calendar.set("2027-03-04T02:50:00Z").await;
    let mut late = start();
    read_until(&mut late.stdout, "2027-03-04T02:00:00Z\n").await;
    assert_eq!(stop(late).await.out, "");
    let job = calendar.job("report").await;
    assert_eq!((&job["state"], &job["missed"]["count"]), (&"ok".into(), &2.into()));
}

#[tokio::test]
async fn a_failure_is_retried_after_the_default_delay_unless_a_shutdown_has_caused_it() {
    let Some(calendar) = Calendar::start().await else { return };
    let lock = client(&calendar.server).await.lock("report").unwrap();
    let job = "echo $LOCK_ATTEMPT; [ $LOCK_ATTEMPT = 1 ] && exec sleep 600; exit 3";
    let start = || {
        let options = ["--tz=UTC", "--attempts=3", "--shutdown-grace=0s", "-c", job];
        leasehold(&calendar.server, &["cron", "report", "0 2 * * *"]).args(options).spawn().unwrap()
    };
    calendar.set("2027-03-01T01:00:00Z").await;
    lock.register_job(&Slot::cron(Schedule::new("0 2 * * *", "UTC").unwrap())).await.unwrap();
    calendar.set("2027-03-01T02:00:00Z").await;
    let mut first = start();
    read_until(&mut first.stdout, "1\n").await;
    stop(first).await;

    let second = start();
    let has_failed = |job: &JobStatus| job.last_failure().unwrap().attempt().number() >= 2;
    let job = wait_for_job(&lock, "the second attempt fails", has_failed).await;
    stop(second).await;
    assert!(job.last_failure().unwrap().failed_at() < parse_time("2027-03-01T02:00:30Z"));
    // A retry counts as due until a minute after its delay.
    calendar.set("2027-03-01T02:01:15Z").await;
    assert!(lock.job_status().await.unwrap().unwrap().is_retry_due());
}
