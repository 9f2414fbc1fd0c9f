//! Refuses the redirection `&>` if `sh` lacks it. dash reads `job &> log` as `job & > log`, which succeeds at once.

use std::ffi::OsStr;
use std::io::Write as _;
use std::process::{Command, Stdio};

use crate::exit::Failure;

/// Fails if `shell` would run a part of `line` in the background because of `&>`.
pub(super) fn check(shell: &OsStr, line: &str) -> Result<(), Failure> {
    if line.contains("&>") && lacks_redirection(shell) && uses_redirection(shell, line) {
        return Err(Failure::usage(
            "sh has no `&>` on this machine, so it would run the job in the background and hide its failure; write \
             `> log 2>&1` in place of `&> log`, or `>> log 2>&1` in place of `&>> log`",
        ));
    }
    Ok(())
}

/// A command can begin with a redirection, but not with `&`.
fn lacks_redirection(shell: &OsStr) -> bool {
    parses(shell, "&> /dev/null") == Some(false)
}

/// Lets the shell's own parser tell an operator from text: `&;` is a syntax error, except where it is quoted, escaped,
/// or part of a comment or a here-document.
fn uses_redirection(shell: &OsStr, line: &str) -> bool {
    let marked = line.replace("&&>", "&& >").replace("&>", "&;>");
    parses(shell, &marked) == Some(false) && parses(shell, line) == Some(true)
}

/// Checks the syntax of `script`, and runs nothing. Returns `None` if the shell cannot be asked.
///
/// The script goes to standard input, because older versions of dash ignore `-n` with `-c`, and would run it.
fn parses(shell: &OsStr, script: &str) -> Option<bool> {
    let mut command = Command::new(shell);
    command.arg("-n").stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
    let mut child = command.spawn().ok()?;
    // The shell stops reading at a syntax error.
    let _ = child.stdin.take()?.write_all(script.as_bytes());
    child.wait().ok().map(|status| status.success())
}
