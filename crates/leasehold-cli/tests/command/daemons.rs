//! Runs the recipes of `docs/reference/daemons.md`, with a stand-in for systemd and for the kubelet.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use leasehold_testkit::Server;
use rustix::process::{Pid, Signal};
use tokio::process::{Child, Command};

use crate::support::{
    execute, job_processes, leasehold, pid, read_until, send, temp_dir, wait_for_exit, wrapper,
};

const PAGE: &str = include_str!("../../../../docs/reference/daemons.md");

/// A daemon with a worker process, which outlives it.
const DAEMON: &str = "#!/bin/sh\nsleep 600 &\necho $$ $LOCK_HOLDER\nexec sleep 600\n";

/// Like a real health check, it fails on a standby. The tests create and remove the file.
const HEALTH_CHECK: &str = "#!/bin/sh\ntest -e healthy\n";

/// What a supervisor reads from its recipe.
struct Recipe {
    name: &'static str,
    command: Vec<String>,
    probes: Vec<Vec<String>>,
    /// The exit codes that do not leave a stopped instance marked as failed. `None` if there is no such mark.
    clean_codes: Option<Vec<i32>>,
    restarts_after_clean_exit: bool,
}

fn block(language: &str) -> &'static str {
    PAGE.split("```").find_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).unwrap()
}

impl Recipe {
    fn systemd() -> Self {
        let setting = |key| block("ini").lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('='));
        // The stand-in waits for no notification, signals only the main process, and has no start limit.
        assert_eq!((setting("Type"), setting("KillMode")), (Some("exec"), Some("mixed")));
        let delay: u32 = setting("RestartSec").unwrap().parse().unwrap();
        assert!(delay * 5 > 10, "by default, systemd gives up after five starts in 10 s");
        assert!(matches!(setting("Restart"), Some("always" | "on-failure")));
        let script = format!("SYSTEMD_EXEC_PID=$$ exec {}", setting("ExecStart").unwrap());
        let listed_codes = setting("SuccessExitStatus").unwrap_or_default().split_whitespace();
        Self {
            name: "systemd",
            command: vec!["sh".to_owned(), "-c".to_owned(), script],
            probes: Vec::new(),
            clean_codes: Some(listed_codes.map(|code| code.parse().unwrap()).chain([0]).collect()),
            restarts_after_clean_exit: setting("Restart") == Some("always"),
        }
    }

    fn kubernetes() -> Self {
        let after = |key: &str| block("yaml").split_once(key).unwrap().1;
        let command_of = |key| -> Vec<String> {
            let list = after(key).lines().find_map(|line| line.trim().strip_prefix("command: "));
            serde_json::from_str(list.unwrap()).unwrap()
        };
        let mut command = command_of("containers:");
        command.push(after("- |\n").split_once(" env:").unwrap().0.to_owned());
        Self {
            name: "kubernetes",
            command,
            probes: ["readinessProbe:", "livenessProbe:"].map(command_of).into(),
            clean_codes: None,
            restarts_after_clean_exit: true,
        }
    }
}

/// A machine or a pod. Its directory outlives a restart, as an `emptyDir` volume does.
struct Instance<'a> {
    server: &'a Server,
    recipe: &'a Recipe,
    lease: &'static str,
    dir: PathBuf,
    process: Option<Child>,
}

struct Daemon {
    pid: Pid,
    owner: String,
}

impl<'a> Instance<'a> {
    fn start(server: &'a Server, recipe: &'a Recipe, name: &str, lease: &'static str) -> Self {
        let dir = temp_dir(&format!("daemons-{}-{name}", recipe.name));
        for (file, text) in [("relay", DAEMON), ("relay-health", HEALTH_CHECK)] {
            std::fs::write(dir.join(file), text).unwrap();
            std::fs::set_permissions(dir.join(file), std::fs::Permissions::from_mode(0o755)).unwrap();
        }
        let mut instance = Self { server, recipe, lease, dir, process: None };
        instance.spawn();
        instance
    }

    fn command(&self, words: &[String]) -> Command {
        let binaries = Path::new(env!("CARGO_BIN_EXE_leasehold")).parent().unwrap();
        let mut command = wrapper(self.server, &["setsid"]);
        command.args(words.iter().map(|word| word.replace("/opt/", "./").replace("/run/relay/", "./")));
        command.env("PATH", format!("{}:{}", binaries.display(), std::env::var("PATH").unwrap()));
        command.env("LEASEHOLD_TTL", self.lease).env_remove("NOTIFY_SOCKET").current_dir(&self.dir);
        command
    }

    fn spawn(&mut self) {
        self.process = Some(self.command(&self.recipe.command).spawn().unwrap());
    }

    async fn expect_probes(&self, pass: bool) {
        for probe in &self.recipe.probes {
            let output = execute(&mut self.command(probe)).await;
            assert_eq!(output.code == Some(0), pass, "{probe:?}: {output:?}");
        }
    }

    async fn expect_standby(&mut self) {
        let log = read_until(&mut self.process.as_mut().unwrap().stderr, "waiting for lock:relay").await;
        assert!(!log.contains("systemd"), "{log}");
        self.expect_probes(true).await;
    }

    /// Waits for the daemon to start, and checks that the probes now follow its health.
    async fn expect_active(&mut self) -> Daemon {
        let line = read_until(&mut self.process.as_mut().unwrap().stdout, "\n").await;
        let (pid, owner) = line.trim().split_once(' ').unwrap();
        let healthy = self.dir.join("healthy");
        std::fs::write(&healthy, "").unwrap();
        self.expect_probes(true).await;
        std::fs::remove_file(healthy).unwrap();
        self.expect_probes(false).await;
        Daemon { pid: Pid::from_raw(pid.parse().unwrap()).unwrap(), owner: owner.to_owned() }
    }

    async fn take_over_from(&mut self, previous: &Daemon) -> Daemon {
        let daemon = self.expect_active().await;
        assert_eq!(job_processes(&previous.owner), [0; 0]);
        daemon
    }

    async fn expect_exit(&mut self, code: i32) {
        let output = wait_for_exit(self.process.take().unwrap()).await;
        assert_eq!((output.code, &*output.out), (Some(code), ""), "{output:?}");
    }

    async fn expect_restart_after(&mut self, code: i32) {
        self.expect_exit(code).await;
        let is_clean = self.recipe.clean_codes.as_ref().is_some_and(|codes| codes.contains(&code));
        assert!(!is_clean || self.recipe.restarts_after_clean_exit, "no restart after {code}");
        self.spawn();
    }

    async fn stop(&mut self) {
        send(pid(self.process.as_ref().unwrap()), Signal::TERM);
        self.expect_exit(143).await;
        assert!(
            self.recipe.clean_codes.as_ref().is_none_or(|codes| codes.contains(&143)),
            "marked as failed"
        );
    }
}

async fn hands_over(recipe: &Recipe) {
    // The lease outlasts the test, so each hand-over needs a release.
    let server = Server::start().await;
    let mut first = Instance::start(&server, recipe, "first", "10m");
    let daemon = first.expect_active().await;
    let mut second = Instance::start(&server, recipe, "second", "10m");
    second.expect_standby().await;

    send(daemon.pid, Signal::KILL);
    let daemon = second.take_over_from(&daemon).await;
    first.expect_restart_after(137).await;
    first.expect_standby().await;

    assert_eq!(execute(&mut leasehold(&server, &["stop", "lock:relay"])).await.code, Some(0));
    let daemon = first.take_over_from(&daemon).await;
    second.expect_restart_after(143).await;
    second.expect_standby().await;

    // A rolling update replaces the standby, and then the active instance.
    let mut updated = Instance::start(&server, recipe, "updated", "10m");
    updated.expect_standby().await;
    second.stop().await;
    first.stop().await;
    updated.take_over_from(&daemon).await;
    updated.stop().await;
}

async fn recovers_from_an_outage(recipe: &Recipe) {
    let server = Server::dedicated().await;
    let mut active = Instance::start(&server, recipe, "cut-off", "9s");
    let daemon = active.expect_active().await;
    let mut standby = Instance::start(&server, recipe, "patient", "10m");
    standby.expect_standby().await;

    server.kill().await;
    active.expect_restart_after(74).await;
    active.expect_exit(69).await;
    server.restart().await;
    standby.take_over_from(&daemon).await;
    active.spawn();
    active.expect_standby().await;
    active.stop().await;
    standby.stop().await;
}

#[tokio::test]
async fn the_unit_hands_over_after_a_crash_and_a_stop() {
    hands_over(&Recipe::systemd()).await;
}

#[tokio::test]
async fn the_deployment_hands_over_after_a_crash_and_a_stop() {
    hands_over(&Recipe::kubernetes()).await;
}

#[tokio::test]
async fn the_unit_recovers_from_a_lost_lock() {
    recovers_from_an_outage(&Recipe::systemd()).await;
}

#[tokio::test]
async fn the_deployment_recovers_from_a_lost_lock() {
    recovers_from_an_outage(&Recipe::kubernetes()).await;
}
