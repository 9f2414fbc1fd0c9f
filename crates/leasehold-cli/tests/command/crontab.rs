//! One line in the crontabs of several machines: its recipe, a missing program, and `retry`.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use leasehold_testkit::{Server, eventually};
use rustix::process::Signal;

use crate::calendar::parse_time;
use crate::support::{
    Output, TIMEOUT, client, execute, leasehold, pid, read_until, send, temp_dir, unconfigured,
    wait_for_exit, wrapper,
};

const YEARLY: &str = "--cron=@yearly";

async fn expect(server: &Server, arguments: &[&str], code: i32) -> Output {
    let output = execute(&mut leasehold(server, arguments)).await;
    assert_eq!(output.code, Some(code), "{arguments:?}: {output:?}");
    output
}

fn write_file(path: &Path, text: &str, mode: u32) {
    std::fs::write(path, text).unwrap();
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode)).unwrap();
}

#[tokio::test]
async fn with_the_example_of_the_help_a_host_that_skips_leaves_the_backup_alone() {
    let server = Server::start().await;
    let help = execute(&mut unconfigured(&["run", "-h"])).await.out;
    let example = help.lines().find(|line| line.contains("leasehold run backup --cron")).unwrap();
    // A yearly occurrence does not change between the two hosts.
    let line = example.replace("leasehold", r#""$LEASEHOLD""#).replace("0 2 * * *", "@yearly");
    let dir = temp_dir("crontab-recipe");
    write_file(&dir.join("dump"), "#!/bin/sh\necho data\n", 0o755);
    for _host in 0..2 {
        let script = format!("{line} && cat backup.sql");
        let output = execute(wrapper(&server, &["sh", "-c", &script]).current_dir(&dir)).await;
        assert_eq!((output.code, &*output.out), (Some(0), "data\n"), "{output:?}");
    }
}

#[tokio::test]
async fn after_retry_the_unchanged_line_runs_once_on_three_hosts() {
    let server = Server::start().await;
    let line = ["run", "report", YEARLY, "--attempts=2", "-c", "echo $LOCK_ATTEMPT; exit 3"];
    expect(&server, &["retry", "report"], 1).await;
    for code in [3, 3, 76] {
        expect(&server, &line, code).await;
    }
    expect(&server, &["retry", "report"], 0).await;
    let mut results = Vec::new();
    for host in [(); 3].map(|()| leasehold(&server, &line).spawn().unwrap()) {
        let output = wait_for_exit(host).await;
        results.push((output.code.unwrap(), output.out));
    }
    results.sort();
    assert_eq!(results, [(3, "3\n".to_owned()), (76, String::new()), (76, String::new())]);

    expect(&server, &["retry", "report"], 0).await;
    expect(&server, &["run", "report", YEARLY, "true"], 0).await;
    expect(&server, &["jobs", "report"], 0).await;
    assert!(expect(&server, &["retry", "report"], 1).await.err.contains("no failed slot"));
}

#[tokio::test]
async fn the_message_of_76_names_the_retry_of_its_own_named_slot() {
    let server = Server::start().await;
    let run = |slot| ["run", "deploy", slot, "--retention=1d", "--attempts=1", "false"];
    for slot in ["--slot=v 1", "--slot=v2"] {
        expect(&server, &run(slot), 1).await;
    }
    let refused = expect(&server, &run("--slot=v 1"), 76).await;
    assert!(refused.err.contains("`leasehold retry --slot='v 1' deploy`"), "{refused:?}");
    expect(&server, &["retry", "--slot=v 1", "deploy"], 0).await;
    expect(&server, &run("--slot=v2"), 76).await;
    expect(&server, &run("--slot=v 1"), 1).await;
}

#[tokio::test]
async fn a_job_that_cannot_start_uses_no_attempt_and_says_what_to_type() {
    let server = Server::start().await;
    let dir = temp_dir("crontab-program");
    write_file(&dir.join("report"), "#!/bin/sh\n", 0o755);
    write_file(&dir.join("text"), "", 0o644);
    write_file(&dir.join("crlf"), "#!/bin/sh\r\n", 0o755);
    write_file(&dir.join("script"), "#!/usr/bin/env nonesuch\n", 0o755);
    let run = ["run", "report", YEARLY, "--chdir", dir.to_str().unwrap()];
    for (job, code, advice) in [
        (&["/nonexistent"][..], 127, "install it on this machine"),
        (&["report"], 127, "write ./report"),
        (&["./report | gzip"], 127, "-c 'LINE'"),
        (&["./text"], 126, "`chmod +x ./text`"),
        (&["./crlf"], 127, r#"interpreter "/bin/sh\r""#),
        (&["./script"], 127, r#"interpreter "nonesuch""#),
        (&["-c", "./dump | gzip > backup.gz 2>&1 && echo done"], 127, "cannot run ./dump"),
        (&["-c", "nonesuch"], 127, "PATH is "),
    ] {
        let output = expect(&server, &[&run, job].concat(), code).await;
        assert!(output.err.contains(advice), "{output:?}");
    }
    let path = format!("{}:/usr/bin:/bin", dir.display());
    let output = execute(leasehold(&server, &[&run[..], &["-c", "script"]].concat()).env("PATH", path)).await;
    assert!(output.err.contains(r#"interpreter "nonesuch""#), "{output:?}");
    assert!(!dir.join("backup.gz").exists());
    assert_eq!(expect(&server, &[&run[..], &["-c", "echo $LOCK_ATTEMPT"]].concat(), 0).await.out, "1\n");
    // A host that has nothing to do needs no program.
    expect(&server, &[&run[..], &["--polling", "/nonexistent"]].concat(), 0).await;
}

#[tokio::test]
async fn a_new_line_that_cannot_start_is_failed_with_its_latest_cause() {
    let server = Server::start().await;
    let dir = temp_dir("crontab-typo");
    write_file(&dir.join("report"), "#!/bin/sh\necho $LOCK_ATTEMPT\n", 0o644);
    let options = ["run", "a", YEARLY, "--attempts=2", "--retry-after=1h", "--no-wait", "--chdir"];
    let run = |line| [&options[..], &[dir.to_str().unwrap(), "-c", line]].concat();
    for (line, code, cause) in [
        ("./reprot", 127, "sh could not find it"),
        ("shopt -s extglob && ./report", 127, "sh could not find it"),
        ("./report", 126, "chmod +x"),
    ] {
        // Where `sh` is bash, it has the built-in command.
        if line.starts_with("shopt")
            && execute(&mut wrapper(&server, &["sh", "-c", "shopt"])).await.code == Some(0)
        {
            continue;
        }
        let output = expect(&server, &run(line), code).await;
        assert!(output.err.contains(cause) && !output.err.contains("install"), "{output:?}");
        let job = expect(&server, &["jobs", "a", "--json"], 1).await.json_lines().remove(0);
        assert!(job["state"] == "failed" && job["schedule"].is_string() && job["lost_runs"] == 0, "{job}");
        assert!(job["last_failure"]["exit_code"] == code, "{job}");
        assert!(job["last_failure"]["error"].as_str().unwrap().contains(cause), "{job}");
    }
    write_file(&dir.join("report"), "#!/bin/sh\necho $LOCK_ATTEMPT\n", 0o755);
    assert_eq!(expect(&server, &run("./report"), 0).await.out, "1\n");
    expect(&server, &["jobs", "a"], 0).await;
}

#[tokio::test]
async fn a_nightly_job_whose_script_is_removed_is_failed_and_can_be_retried() {
    let Some((server, clock)) = Server::builder().with_clock().await else { return };
    let night = |day: u8| parse_time(&format!("2031-05-{day}T02:05:00Z"));
    let script = temp_dir("crontab-removed").join("report");
    let line = ["-q", "run", "a", "--cron=0 2 * * *", "--tz=UTC", script.to_str().unwrap()];
    let install = || write_file(&script, "#!/bin/sh\necho $LOCK_ATTEMPT\n", 0o755);
    install();
    clock.set(&server, night(10)).await;
    expect(&server, &line, 0).await;
    std::fs::remove_file(&script).unwrap();
    for day in [11, 12] {
        clock.set(&server, night(day)).await;
        expect(&server, &line, 127).await;
        let job = expect(&server, &["jobs", "a", "--json"], 1).await.json_lines().remove(0);
        assert!(job["state"] == "failed" && job["lost_runs"] == day - 11, "{job}");
    }
    let show = async || execute(&mut leasehold(&server, &["show", "a"])).await.out;
    let shown = show().await;
    assert!(shown.contains("cannot run") && shown.contains("no attempt used"), "{shown}");
    assert!(!shown.contains("waiting to start"), "{shown}");

    assert!(expect(&server, &["retry", "a"], 0).await.err.contains("as usual"));
    assert!(show().await.contains("retry       2031-05-12T02:00:00Z, waiting to start"));
    install();
    assert_eq!(expect(&server, &line, 0).await.out, "1\n");
    assert!(!show().await.contains("waiting to start"));
    assert_eq!(expect(&server, &["jobs", "a", "--json"], 0).await.json_lines()[0]["lost_runs"], 1);
}

#[tokio::test]
async fn a_host_without_the_program_keeps_the_failure_of_an_attempt() {
    let server = Server::start().await;
    let run = |job| ["run", "a", YEARLY, "--attempts=2", "-c", job];
    expect(&server, &run("exit 3"), 3).await;
    expect(&server, &run("/nonexistent"), 127).await;
    assert_eq!(
        expect(&server, &["jobs", "a", "--json"], 1).await.json_lines()[0]["last_failure"]["exit_code"],
        3
    );
    assert_eq!(expect(&server, &run("echo $LOCK_ATTEMPT"), 0).await.out, "2\n");
}

#[tokio::test]
async fn a_job_that_one_host_cannot_start_is_running_while_another_host_runs_that_slot() {
    let server = Server::start().await;
    for (name, failing_job, code, running_slot, state) in [
        ("same-slot", "/nonexistent", 127, "monday", "running"),
        ("other-slot", "/nonexistent", 127, "tuesday", "failed"),
        ("failed-attempt", "exit 3", 3, "monday", "failed"),
    ] {
        expect(&server, &["run", name, "--slot", "monday", "--retention=1d", "-c", failing_job], code).await;
        let arguments =
            ["run", name, "--slot", running_slot, "--retention=1d", "-c", "echo started; exec sleep 600"];
        let mut other_host = leasehold(&server, &arguments).spawn().unwrap();
        read_until(&mut other_host.stdout, "started").await;

        let is_failed = state == "failed";
        let job = expect(&server, &["jobs", name, "--json"], is_failed.into()).await.json_lines().remove(0);
        assert!(job["state"] == state && job["failed"] == is_failed, "{job}");
        assert_eq!(job["last_failure"]["exit_code"], code);
        let metrics = execute(&mut leasehold(&server, &["jobs", name, "--prometheus"])).await.out;
        let failed = metrics.lines().find(|line| line.starts_with("leasehold_job_failed{")).unwrap();
        assert_eq!(failed.ends_with(" 1"), is_failed, "{metrics}");
        let status = client(&server).await.lock(name).unwrap().job_status().await.unwrap().unwrap();
        assert_eq!(status.is_failed(), is_failed);

        send(pid(&other_host), Signal::TERM);
        wait_for_exit(other_host).await;
        expect(&server, &["jobs", name], 1).await;
    }
}

#[tokio::test]
async fn cron_records_an_occurrence_that_cannot_start_and_does_not_run_it_too_late() {
    let Some((server, clock)) = Server::builder().with_clock().await else { return };
    let lock = client(&server).await.lock("a").unwrap();
    let script = temp_dir("crontab-unstarted").join("script");
    write_file(&script, "#!/usr/bin/env nonesuch\n", 0o755);
    clock.set(&server, parse_time("2031-05-10T01:00:00Z")).await;
    let arguments = ["cron", "a", "0 2 * * *", "--tz=UTC", script.to_str().unwrap()];
    let mut cron = leasehold(&server, &arguments).spawn().unwrap();
    read_until(&mut cron.stderr, "skips a for now").await;
    eventually("the job is recorded", TIMEOUT, async || lock.job_status().await.unwrap().is_some()).await;
    expect(&server, &["jobs", "a"], 0).await;

    clock.set(&server, parse_time("2031-05-10T14:00:00Z")).await;
    eventually("the job is failed, and not overdue", TIMEOUT, async || {
        lock.job_status().await.unwrap().is_some_and(|job| job.is_failed() && !job.is_overdue())
    })
    .await;
    let job = lock.job_status().await.unwrap().unwrap();
    assert!(job.last_failure().unwrap().error().unwrap().contains("nonesuch"), "{job:?}");
    write_file(&script, "#!/bin/sh\necho ran\n", 0o755);
    read_until(&mut cron.stderr, "a run may start at most").await;
    send(pid(&cron), Signal::TERM);
    let output = wait_for_exit(cron).await;
    assert_eq!((output.code, &*output.out), (Some(0), ""));
}

#[tokio::test]
async fn retry_of_an_earlier_occurrence_names_force() {
    let Some((server, clock)) = Server::builder().with_clock().await else { return };
    for time in ["2031-05-10T02:00:00Z", "2031-05-11T02:00:00Z"] {
        clock.set(&server, parse_time(time)).await;
        expect(&server, &["run", "a", "--cron=0 2 * * *", "--tz=UTC", "false"], 1).await;
    }
    let slot = "--slot=2031-05-10T02:00:00Z";
    let output = expect(&server, &["retry", "a", slot], 0).await;
    assert!(output.err.contains(&format!("{slot} --force")), "{output:?}");
    expect(&server, &["run", "a", slot, "--force", "true"], 0).await;
}

#[tokio::test]
async fn no_example_of_the_help_hides_a_failed_dump() {
    let server = Server::start().await;
    let dir = temp_dir("crontab-failed-dump");
    write_file(&dir.join("dump"), "#!/bin/sh\nexit 3\n", 0o755);
    for command in [&["-h"][..], &["run", "-h"], &["cron", "-h"]] {
        let help = execute(&mut unconfigured(command)).await.out;
        let (_, job) = help.lines().find(|line| line.contains("./dump")).unwrap().split_once(" -c ").unwrap();
        let script = format!(r#""$LEASEHOLD" run a -c {job}"#);
        let output = execute(wrapper(&server, &["sh", "-c", &script]).current_dir(&dir)).await;
        assert_eq!(output.code, Some(3), "{job}: {output:?}");
    }
}

#[tokio::test]
async fn a_line_that_does_not_need_a_program_by_its_first_word_runs() {
    let server = Server::start().await;
    for line in
        ["cd / && true", "A=1 true", "./none || true", "./none; true", "./none & true", "f () (true) && f"]
    {
        expect(&server, &["run", "a", "--slot", line, "--retention=1d", "-c", line], 0).await;
    }
}
