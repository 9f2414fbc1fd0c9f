//! Finds an S3 server's program, and runs it until the test process exits.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Runs a command in the directory `$1` until standard input closes. Then kills it, and removes that directory and the
/// files in `$2`.
const SUPERVISOR: &str = r#"
directory=$1 files=$2; shift 2
cd "$directory" || exit
trap '' INT
"$@" >log 2>&1 &
read -r _
kill -9 $!; wait
rm -rf "$directory" $files
"#;

/// Returns the program whose path is in `variable`, or else the program `name` on the `PATH`.
pub(super) fn find_program(variable: &str, name: &str) -> Option<PathBuf> {
    if let Some(program) = std::env::var_os(variable) {
        return std::fs::canonicalize(program).ok();
    }
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|directory| directory.join(name)).find(|file| file.is_file())
}

/// Returns a command that runs `program` in `directory`, and writes its output to the file `log` there.
///
/// Dropping the child stops the program, and removes `directory` and `other_files`.
pub(super) fn supervised(program: &Path, directory: &Path, other_files: &[String]) -> Command {
    let mut command = Command::new("sh");
    // The servers read credentials, proxies and configuration from the environment.
    command.env_clear().env("PATH", "/usr/bin:/bin").env("HOME", directory);
    command.args(["-c", SUPERVISOR, "sh"]).arg(directory).arg(other_files.join(" ")).arg(program);
    command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
    command
}
