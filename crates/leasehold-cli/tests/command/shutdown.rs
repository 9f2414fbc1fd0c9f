//! A shutdown is the same however its signal arrives.

use std::process::Stdio;
use std::time::Duration;

use leasehold_testkit::{Server, eventually};
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::AsyncWriteExt as _;
use tokio::process::Child;

use crate::support::{
    TIMEOUT, children, client, is_stopped, leasehold, pid, read_until, send, wait_for_exit, wrapper,
};

/// Prints the signals that it receives, and exits with 0 on `USR2`, which the tests use as `--signal`.
const JOB: &str = r#"for s in TERM INT HUP USR1; do trap "echo got-$s" $s; done; trap "echo got-USR2; exit 0" USR2
    echo started; while :; do sleep 0.05; done"#;

async fn start_cron(server: &Server, grace: &str) -> Child {
    let arguments = ["cron", "a", "* * * * * *", "--signal=USR2", "--shutdown-grace", grace, "-c", JOB];
    let mut cron = leasehold(server, &arguments).spawn().unwrap();
    read_until(&mut cron.stdout, "started\n").await;
    cron
}

/// Runs `cron` in a terminal, after the shell commands in `setup`. Standard input acts as the keyboard.
async fn start_cron_in_terminal(server: &Server, setup: &str, job: &str) -> Child {
    let line = format!(r#"{setup} "$LEASEHOLD" cron a '* * * * * *' -s USR2 --shutdown-grace 1s -c "$JOB""#);
    let mut script = wrapper(server, &["script", "-qec", &line, "/dev/null"]);
    let mut terminal = script.env("JOB", job).env("SHELL", "/bin/sh").stdin(Stdio::piped()).spawn().unwrap();
    read_until(&mut terminal.stdout, "started").await;
    terminal
}

async fn press(terminal: &mut Child, keys: &[u8]) {
    terminal.stdin.as_mut().unwrap().write_all(keys).await.unwrap();
}

fn only_child(parent: Pid) -> Pid {
    let [child] = children(parent)[..] else { panic!("{:?}", children(parent)) };
    child
}

async fn last_error(server: &Server) -> Option<String> {
    let job = client(server).await.lock("a").unwrap().job_status().await.unwrap().unwrap();
    job.last_failure()?.error().map(str::to_owned)
}

/// Checks that the job receives only its `--signal`, and that its exit code 0 is then not taken for a success.
async fn assert_grace_is_kept(server: &Server, cron: Child) {
    let output = wait_for_exit(cron).await;
    assert_eq!((output.code, &*output.out), (Some(0), "got-USR2\n"), "{output:?}");
    assert!(last_error(server).await.unwrap().contains("asked it to stop"));
}

#[tokio::test]
async fn the_grace_ends_with_the_signal_of_the_job() {
    let server = Server::start().await;
    let cron = start_cron(&server, "0s").await;
    send(pid(&cron), Signal::TERM);
    assert_grace_is_kept(&server, cron).await;
}

/// dumb-init and `tini -g` signal the process group.
#[tokio::test]
async fn a_signal_to_the_process_group_keeps_the_grace() {
    let server = Server::start().await;
    let cron = start_cron(&server, "1s").await;
    kill_process_group(pid(&cron), Signal::TERM).unwrap();
    assert_grace_is_kept(&server, cron).await;
}

/// systemd does this with `SendSIGHUP=yes`. Unlike two copies of one signal, the kernel cannot merge these.
#[tokio::test]
async fn two_signals_at_once_are_one_request() {
    let server = Server::start().await;
    let cron = start_cron(&server, "1s").await;
    send(pid(&cron), Signal::TERM);
    send(pid(&cron), Signal::HUP);
    assert_grace_is_kept(&server, cron).await;
}

#[tokio::test]
async fn a_signal_from_the_terminal_or_to_its_group_keeps_the_grace() {
    for is_typed in [true, false] {
        let server = Server::start().await;
        let mut terminal = start_cron_in_terminal(&server, "exec", JOB).await;
        if is_typed {
            press(&mut terminal, b"\x03").await;
        } else {
            kill_process_group(only_child(pid(&terminal)), Signal::TERM).unwrap();
        }
        let _keyboard = terminal.stdin.take();
        let output = wait_for_exit(terminal).await;
        assert_eq!((output.code, output.out.matches("got-").count()), (Some(0), 1), "{output:?}");
        assert!(output.out.contains("got-USR2"), "{output:?}");
    }
}

#[tokio::test]
async fn the_job_of_cron_reads_the_terminal_and_is_suspended_with_cron() {
    let server = Server::start().await;
    let job = "echo started; read -r line; echo got-$line; exec sleep 600";
    // The shell has job control, and stays alive while `cron` is suspended.
    let setup = r#"set -m; run() { "$@"; read -r line; fg; }; run"#;
    let mut terminal = start_cron_in_terminal(&server, setup, job).await;
    press(&mut terminal, b"input\n").await;
    read_until(&mut terminal.stdout, "got-input").await;
    let cron = only_child(only_child(pid(&terminal)));
    let worker = only_child(cron);
    let processes = [cron, worker, only_child(children(worker)[0])];
    press(&mut terminal, b"\x1a").await;
    eventually("all are suspended", TIMEOUT, async || processes.into_iter().all(is_stopped)).await;
    press(&mut terminal, b"\n").await;
    eventually("all are resumed", TIMEOUT, async || !processes.into_iter().any(is_stopped)).await;
    press(&mut terminal, b"\x03").await;
    let _keyboard = terminal.stdin.take();
    let output = wait_for_exit(terminal).await;
    assert!(output.out.contains("killed by signal 12"), "{output:?}");
}

/// systemd does this unless the unit has `KillMode=mixed`.
#[tokio::test]
async fn a_signal_to_every_process_reaches_the_job_once_and_is_reported() {
    let server = Server::start().await;
    let mut cron = start_cron(&server, "1h").await;
    let worker = only_child(pid(&cron));
    let [watchdog, witness] = children(worker)[..] else { panic!("{:?}", children(worker)) };
    let job = only_child(watchdog);
    // The job is first, so that a forwarded copy cannot merge with its own.
    send(job, Signal::TERM);
    read_until(&mut cron.stdout, "got-TERM\n").await;
    for process in [pid(&cron), worker, watchdog, witness] {
        send(process, Signal::TERM);
    }
    read_until(&mut cron.stderr, "a running job may finish").await;
    send(pid(&cron), Signal::USR2);
    read_until(&mut cron.stderr, "KillMode=mixed").await;
    assert_grace_is_kept(&server, cron).await;
}

/// `pkill leasehold` and `killall leasehold` do this.
#[tokio::test]
async fn a_job_that_finishes_after_a_signal_to_every_leasehold_process_has_succeeded() {
    let server = Server::start().await;
    let mut cron = start_cron(&server, "1h").await;
    let worker = only_child(pid(&cron));
    for process in [pid(&cron), worker, children(worker)[0]] {
        send(process, Signal::TERM);
    }
    read_until(&mut cron.stderr, "a running job may finish").await;
    // This is no request to stop. It only makes the test's job finish.
    send(pid(&cron), Signal::USR2);
    let output = wait_for_exit(cron).await;
    assert_eq!((output.code, &*output.out), (Some(0), "got-USR2\n"), "{output:?}");
    assert_eq!(last_error(&server).await, None);
    assert!(client(&server).await.lock("a").unwrap().last_success().await.unwrap().is_some());
}

#[tokio::test]
async fn a_second_ctrl_c_interrupts_a_bash_script() {
    let server = Server::start().await;
    let line = r#"exec "$LEASEHOLD" cron a '* * * * * *' -- bash -c "$JOB""#;
    let mut script = wrapper(&server, &["script", "-qec", line, "/dev/null"]);
    script.env("JOB", "sh -c 'echo started; exec sleep 600'; echo continued").env("SHELL", "/bin/sh");
    let mut terminal = script.stdin(Stdio::piped()).spawn().unwrap();
    read_until(&mut terminal.stdout, "started").await;
    press(&mut terminal, b"\x03").await;
    read_until(&mut terminal.stdout, "a running job may finish").await;
    press(&mut terminal, b"\x03").await;
    let _keyboard = terminal.stdin.take();
    let output = wait_for_exit(terminal).await;
    assert!(output.out.contains("killed by signal 2") && !output.out.contains("continued"), "{output:?}");
}

#[tokio::test]
async fn a_second_ctrl_c_reaches_a_child_in_another_process_group() {
    let server = Server::start().await;
    let line = r#"exec "$LEASEHOLD" cron a '* * * * * *' --linger 10m -- sh -c "$JOB""#;
    let mut script = wrapper(&server, &["script", "-qec", line, "/dev/null"]);
    let child = r#"trap "echo got-INT; exit" INT; echo started; while :; do sleep 0.1; done"#;
    script.env("JOB", format!("env --default-signal setsid sh -c '{child}' & wait")).env("SHELL", "/bin/sh");
    let mut terminal = script.stdin(Stdio::piped()).spawn().unwrap();
    read_until(&mut terminal.stdout, "started").await;
    press(&mut terminal, b"\x03").await;
    read_until(&mut terminal.stdout, "a running job may finish").await;
    press(&mut terminal, b"\x03").await;
    let _keyboard = terminal.stdin.take();
    assert!(wait_for_exit(terminal).await.out.contains("got-INT"));
}

#[tokio::test]
async fn a_later_second_signal_is_forwarded_once() {
    let server = Server::start().await;
    let mut cron = start_cron(&server, "1h").await;
    kill_process_group(pid(&cron), Signal::TERM).unwrap();
    read_until(&mut cron.stderr, "a running job may finish").await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    kill_process_group(pid(&cron), Signal::INT).unwrap();
    assert_eq!(read_until(&mut cron.stdout, "\n").await, "got-INT\n");
    send(pid(&cron), Signal::USR2);
    assert_grace_is_kept(&server, cron).await;
}

#[tokio::test]
async fn a_job_that_exits_before_run_reads_the_same_signal_has_not_succeeded() {
    let server = Server::start().await;
    let job = "trap 'exit 0' TERM; echo started; while :; do sleep 0.05; done";
    let mut run =
        leasehold(&server, &["run", "a", "--slot", "one", "--retention=1d", "-c", job]).spawn().unwrap();
    read_until(&mut run.stdout, "started\n").await;
    let watchdog = only_child(pid(&run));
    send(pid(&run), Signal::STOP);
    eventually("the supervisor is stopped", TIMEOUT, async || is_stopped(pid(&run))).await;
    for process in [pid(&run), watchdog, only_child(watchdog)] {
        send(process, Signal::TERM);
    }
    eventually("the job is reaped", TIMEOUT, async || children(watchdog).is_empty()).await;
    send(pid(&run), Signal::CONT);
    let output = wait_for_exit(run).await;
    assert!(last_error(&server).await.is_some_and(|error| error.contains("asked it to stop")), "{output:?}");
}
