//! Kills and reaps all descendants of this process, whatever their process group or session.
//!
//! This process is a subreaper, so orphaned descendants become its children. Killing children until none
//! remain therefore reaches every descendant. Only direct children are signalled by PID, because their PIDs
//! cannot be reused until this process reaps them. For the same reason the job's main process is reaped last,
//! which keeps its process group ID reserved.

use nix::errno::Errno;
use nix::libc;
use nix::sys::signal::{Signal, kill, killpg};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{Pid, getpid};

use super::ipc::Status;
use super::sys;

/// Returns the children of this process, including zombies.
pub(super) fn children() -> Vec<Pid> {
    listed_children().into_iter().map(|(pid, _)| pid).collect()
}

/// Returns the children of this process, and the names of their programs.
pub(super) fn named_children() -> Vec<(Pid, String)> {
    let name = |listed_pid| std::fs::read(format!("/proc/{listed_pid}/comm")).unwrap_or_default();
    let named = |(pid, listed_pid)| (pid, String::from_utf8_lossy(&name(listed_pid)).trim_end().to_owned());
    listed_children().into_iter().map(named).collect()
}

/// Returns the PID of each child, and the number under which `/proc` lists it.
fn listed_children() -> Vec<(Pid, Pid)> {
    let listed_pid = pid_in_proc();
    // Some kernels are built without this file.
    let children = match std::fs::read_to_string(format!("/proc/self/task/{listed_pid}/children")) {
        Ok(list) => {
            list.split_ascii_whitespace().filter_map(|pid| pid.parse().ok()).map(Pid::from_raw).collect()
        }
        Err(_) => children_from_proc(listed_pid),
    };
    if listed_pid == getpid() {
        return children.into_iter().map(|child| (child, child)).collect();
    }
    let depth = namespace_pids(listed_pid).len().saturating_sub(1);
    children.into_iter().filter_map(|child| Some((*namespace_pids(child).get(depth)?, child))).collect()
}

/// Returns the number under which `/proc` lists this process. It differs from the PID if `/proc` belongs to an
/// outer PID namespace.
pub(super) fn pid_in_proc() -> Pid {
    let link = std::fs::read_link("/proc/self").ok();
    link.and_then(|link| link.to_str()?.parse().ok()).map_or_else(getpid, Pid::from_raw)
}

/// Returns the PIDs of a process in each of its namespaces, starting with that of `/proc`.
fn namespace_pids(listed_pid: Pid) -> Vec<Pid> {
    let status = std::fs::read(format!("/proc/{listed_pid}/status")).unwrap_or_default();
    let status = String::from_utf8_lossy(&status);
    let pids = status.lines().find_map(|line| line.strip_prefix("NSpid:")).unwrap_or_default();
    pids.split_ascii_whitespace().filter_map(|pid| pid.parse().ok()).map(Pid::from_raw).collect()
}

fn children_from_proc(parent: Pid) -> Vec<Pid> {
    let Ok(processes) = std::fs::read_dir("/proc") else { return Vec::new() };
    let processes = processes.flatten().filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok());
    let is_child = |pid: &i32| {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        // The command name in parentheses can contain any character. "<state> <ppid> …" follows the last one.
        let ppid = stat.rsplit_once(") ").and_then(|(_, rest)| rest.split(' ').nth(1)?.parse().ok());
        ppid == Some(parent.as_raw())
    };
    processes.filter(is_child).map(Pid::from_raw).collect()
}

/// Sends `SIGKILL` to every child, and to `group` if given.
pub(super) fn kill_all(group: Option<Pid>) {
    if let Some(group) = group {
        let _ = killpg(group, Signal::SIGKILL);
    }
    for child in children() {
        let _ = kill(child, Signal::SIGKILL);
    }
}

/// Returns the status of a child that has exited, without reaping it.
pub(super) fn exit_status(child: Pid) -> Option<Status> {
    match sys::exit_status(child)? {
        (libc::CLD_EXITED, code) => Some(Status::Code(code)),
        (_, signal) => Some(Status::Signal(signal)),
    }
}

/// Reaps all exited children other than `except`. Returns how many of the others are still running.
pub(super) fn reap_except(except: Pid) -> usize {
    let is_alive = |child: &Pid| waitpid(*child, Some(WaitPidFlag::WNOHANG)) == Ok(WaitStatus::StillAlive);
    children().into_iter().filter(|child| *child != except).filter(is_alive).count()
}

/// Reaps all exited children. Returns `true` if no children remain.
pub(super) fn reap_all() -> bool {
    loop {
        match waitpid(None, Some(WaitPidFlag::WNOHANG)) {
            Ok(WaitStatus::StillAlive) => return false,
            Err(Errno::ECHILD) => return true,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_children_by_scanning_proc() {
        let mut child = std::process::Command::new("sleep").arg("60").spawn().unwrap();
        let pid = Pid::from_raw(i32::try_from(child.id()).unwrap());
        assert!(children_from_proc(getpid()).contains(&pid));
        assert_eq!(exit_status(pid), None);
        child.kill().unwrap();
        child.wait().unwrap();
    }
}
