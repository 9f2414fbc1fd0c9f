//! One line in the crontabs of several machines: its recipe, a missing program, and `retry`.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use leasehold_testkit::{Server, eventually};
use rustix::process::Signal;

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
        let script = format!("{line} && gunzip < backup.gz");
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
    let run = |slot| ["run", "deploy", slot, "--attempts=1", "false"];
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
    expect(&server, &[&run[..], &["/nonexistent"]].concat(), 0).await;
}

#[tokio::test]
async fn a_job_that_no_machine_can_start_is_recorded_so_that_it_becomes_overdue() {
    let server = Server::start().await;
    let client = client(&server).await;
    let is_recorded = async |name| client.lock(name).unwrap().job_status().await.unwrap().is_some();
    expect(&server, &["run", "once", YEARLY, "/nonexistent"], 127).await;
    assert!(is_recorded("once").await);

    let script = temp_dir("crontab-unstarted").join("script");
    write_file(&script, "#!/usr/bin/env nonesuch\n", 0o755);
    let mut cron =
        leasehold(&server, &["cron", "loop", "@yearly", script.to_str().unwrap()]).spawn().unwrap();
    read_until(&mut cron.stderr, "skips loop for now").await;
    eventually("the job is recorded", TIMEOUT, async || is_recorded("loop").await).await;
    send(pid(&cron), Signal::TERM);
    assert_eq!(wait_for_exit(cron).await.code, Some(0));
}

#[tokio::test]
async fn a_line_that_does_not_need_a_program_by_its_first_word_runs() {
    let server = Server::start().await;
    for line in
        ["cd / && true", "A=1 true", "./none || true", "./none; true", "./none & true", "f () (true) && f"]
    {
        expect(&server, &["run", "a", "--slot", line, "-c", line], 0).await;
    }
}
