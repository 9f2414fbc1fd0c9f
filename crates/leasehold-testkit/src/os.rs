//! The calls that only Unix has. Other systems cannot start a server, and [`require_unix`] reports that first.

use crate::error::Error;

#[cfg(not(unix))]
pub(crate) use self::other::*;
#[cfg(unix)]
pub(crate) use self::unix::*;

const NEEDS_UNIX: &str = "starting a temporary server needs Linux or macOS; \
    run a server yourself, and pass its URL to the example, as in `-- redis://127.0.0.1`";

pub(crate) fn require_unix() -> Result<(), Error> {
    if cfg!(unix) { Ok(()) } else { Err(Error::new(NEEDS_UNIX)) }
}

#[cfg(unix)]
mod unix {
    use std::os::unix::fs::{FileExt, PermissionsExt};
    use std::os::unix::process::CommandExt;
    use std::path::Path;
    use std::process::{Child, Command};
    use std::{fs, io};

    use rustix::process::{Pid, Signal, kill_process};

    pub(crate) fn spawn_in_own_group(command: &mut Command) -> io::Result<Child> {
        command.process_group(0).spawn()
    }

    pub(crate) fn set_paused(child: &Child, paused: bool) -> io::Result<()> {
        Ok(kill_process(Pid::from_child(child), if paused { Signal::STOP } else { Signal::CONT })?)
    }

    pub(crate) fn create_private_temp_dir(prefix: &str) -> io::Result<tempfile::TempDir> {
        tempfile::Builder::new().prefix(prefix).permissions(fs::Permissions::from_mode(0o700)).tempdir()
    }

    pub(crate) fn is_executable(path: &Path) -> bool {
        fs::metadata(path)
            .is_ok_and(|metadata| metadata.is_file() && metadata.permissions().mode() & 0o111 != 0)
    }

    pub(crate) fn read_at(file: &fs::File, bytes: &mut [u8], position: u64) -> io::Result<()> {
        file.read_exact_at(bytes, position)
    }

    pub(crate) fn write_at(file: &fs::File, bytes: &[u8], position: u64) -> io::Result<()> {
        file.write_all_at(bytes, position)
    }

    /// Reads a clock that all processes of this machine share.
    #[cfg(feature = "history")]
    pub(crate) fn monotonic_micros() -> u64 {
        let at = rustix::time::clock_gettime(rustix::time::ClockId::Monotonic);
        let part = |count: i64| u64::try_from(count).unwrap_or(0);
        part(at.tv_sec) * 1_000_000 + part(at.tv_nsec) / 1_000
    }
}

#[cfg(not(unix))]
mod other {
    use std::path::Path;
    use std::process::{Child, Command};
    use std::{fs, io};

    fn unsupported<T>() -> io::Result<T> {
        Err(io::Error::new(io::ErrorKind::Unsupported, super::NEEDS_UNIX))
    }

    pub(crate) fn spawn_in_own_group(_: &mut Command) -> io::Result<Child> {
        unsupported()
    }

    pub(crate) fn set_paused(_: &Child, _: bool) -> io::Result<()> {
        unsupported()
    }

    pub(crate) fn create_private_temp_dir(_: &str) -> io::Result<tempfile::TempDir> {
        unsupported()
    }

    pub(crate) fn is_executable(path: &Path) -> bool {
        path.is_file()
    }

    pub(crate) fn read_at(_: &fs::File, _: &mut [u8], _: u64) -> io::Result<()> {
        unsupported()
    }

    pub(crate) fn write_at(_: &fs::File, _: &[u8], _: u64) -> io::Result<()> {
        unsupported()
    }

    /// Counts from the first call, so the histories of different processes cannot be merged.
    #[cfg(feature = "history")]
    pub(crate) fn monotonic_micros() -> u64 {
        static START: std::sync::LazyLock<std::time::Instant> =
            std::sync::LazyLock::new(std::time::Instant::now);
        u64::try_from(START.elapsed().as_micros()).unwrap_or(u64::MAX)
    }
}
