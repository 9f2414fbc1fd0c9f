//! Runs a test in a process of its own.

use std::process::{Command, Stdio};
use std::{env, thread};

const IS_CHILD_VAR: &str = "LEASEHOLD_TEST_OWN_PROCESS";

/// Runs the rest of the test in a new process, and returns from the test if it passes there.
///
/// This is for a test that depends on global state, and for a load test. All clients of a process share one background
/// thread, so a test with many clients, tasks or requests would delay the renewals of other tests.
#[macro_export]
macro_rules! own_process {
    ($($passed:expr)?) => {
        if $crate::own_process::rerun() {
            return $($passed)?;
        }
    };
}

/// Runs the current test in a child process and returns `true`. In that child, returns `false`.
///
/// # Panics
///
/// If the test fails in the child.
#[must_use]
pub fn rerun() -> bool {
    rerun_with(test_binary())
}

/// Like [`rerun`], but the child has a network namespace of its own, whose loopback interface is down. This needs root.
#[must_use]
pub fn rerun_in_network_namespace() -> bool {
    let binary = test_binary();
    let mut command = Command::new("unshare");
    command.arg("--net").arg(binary.get_program()).args(binary.get_args());
    rerun_with(command)
}

fn rerun_with(mut command: Command) -> bool {
    if env::var_os(IS_CHILD_VAR).is_some() {
        return false;
    }
    let output = command
        .args(["--exact", "--include-ignored", "--show-output"])
        .arg(thread::current().name().expect("the test runner names each thread after its test"))
        .env(IS_CHILD_VAR, "1")
        .stderr(Stdio::inherit())
        .output()
        .expect("cannot start the test binary");
    let report = String::from_utf8_lossy(&output.stdout);
    // Indented, so that a script does not count the child's result as well.
    for line in report.lines().filter(|line| !line.is_empty()) {
        println!("  {line}");
    }
    assert!(
        output.status.success() && report.contains("ok. 1 passed"),
        "the child failed: {}",
        output.status
    );
    true
}

/// Returns a command that runs this test binary, under the emulator in `LEASEHOLD_TEST_RUNNER` if that is set.
///
/// # Panics
///
/// If the path of the binary is unknown.
#[must_use]
pub fn test_binary() -> Command {
    let binary = env::current_exe().expect("cannot find the test binary");
    let Some(runner) = env::var_os("LEASEHOLD_TEST_RUNNER") else { return Command::new(binary) };
    let mut command = Command::new(runner);
    command.arg(binary);
    command
}
