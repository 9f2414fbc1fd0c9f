//! The sources that download a server into Cargo's target directory.

use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;
use tokio::sync::OnceCell;

use crate::error::Error;
use crate::version;
use crate::wait::scale_timeout;

const SCRIPT: &str = include_str!("download.sh");

/// The pinned wheel. `pip` rejects a download that matches none of its hashes.
const REQUIREMENTS: &str = include_str!("requirements.txt");

/// How many lines of its log a failed download quotes. The last line is not enough, because a package manager reports
/// a network error first and a missing package afterwards.
const QUOTED_LOG_LINES: usize = 12;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Package {
    Conda,
    Debian,
    Wheel,
}

impl Package {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Conda => "conda",
            Self::Debian => "debian",
            Self::Wheel => "wheel",
        }
    }

    /// Returns the path of the package's server. A process attempts each download only once.
    pub(super) async fn find(self) -> Result<PathBuf, Error> {
        static RESULTS: [OnceCell<Result<PathBuf, Error>>; 3] = [const { OnceCell::const_new() }; 3];
        let server = RESULTS[self as usize].get_or_init(|| self.install()).await.clone()?;
        match version::of_program(&server) {
            Some((7.., _)) => Ok(server),
            Some((major, minor)) => Err(Error::new(format!("version {major}.{minor} is too old"))),
            None => Err(Error::new(format!("{} does not run; delete its directory", server.display()))),
        }
    }

    async fn install(self) -> Result<PathBuf, Error> {
        // A change to the script or to the pinned version selects a new directory.
        let mut hasher = DefaultHasher::new();
        (SCRIPT, REQUIREMENTS).hash(&mut hasher);
        let cache = target_dir().join("leasehold-testkit");
        let dir = cache.join(format!("{}-{:x}", self.name(), hasher.finish()));
        let io_error = |error| Error::io(&dir, &error);

        // Several test processes may start at once.
        fs::create_dir_all(&cache).map_err(io_error)?;
        let lock = File::create(dir.with_extension("lock")).map_err(io_error)?;
        let locked = tokio::task::spawn_blocking(move || lock.lock().map(|()| lock)).await;
        let _lock = locked.unwrap_or_else(|error| Err(error.into())).map_err(io_error)?;

        let complete = dir.join("complete");
        if !complete.exists() {
            // An interrupted download may have left files.
            let _ = fs::remove_dir_all(&dir);
            fs::create_dir(&dir).map_err(io_error)?;
            self.download(&dir).await?;
            fs::write(complete, "").map_err(io_error)?;
        }
        Ok(dir.join("server"))
    }

    /// Downloads the server into `dir`. The output of the package manager is kept in a log next to `dir`.
    async fn download(self, dir: &Path) -> Result<(), Error> {
        let log_path = dir.with_extension("log");
        let io_error = |error| Error::io(&log_path, &error);
        let log = File::create(&log_path).map_err(io_error)?;

        let mut command = Command::new("sh");
        command.args(["-c", SCRIPT, "download.sh", self.name(), REQUIREMENTS]);
        command.current_dir(dir).stdin(Stdio::null()).kill_on_drop(true);
        command.stdout(log.try_clone().map_err(io_error)?).stderr(log);
        match tokio::time::timeout(scale_timeout(Duration::from_secs(300)), command.status()).await {
            Ok(Ok(status)) if status.success() => Ok(()),
            Ok(Ok(_)) => Err(error_with_log("the download failed", &log_path)),
            Ok(Err(error)) => Err(Error::new(format!("cannot run sh: {error}"))),
            Err(_) => Err(error_with_log("the download timed out", &log_path)),
        }
    }
}

/// Returns an error with `summary`, the end of the log and the path of the log.
fn error_with_log(summary: &str, log_path: &Path) -> Error {
    let log = fs::read(log_path).unwrap_or_default();
    let log = String::from_utf8_lossy(&log);
    let lines: Vec<_> = log.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    let last_lines = &lines[lines.len().saturating_sub(QUOTED_LOG_LINES)..];
    let location = format!("the full log is in {}", log_path.display());
    Error::new([&[summary], last_lines, &[location.as_str()]].concat().join("\n    "))
}

/// Returns the target directory that contains the current program, so that `cargo clean` also removes the server.
pub(crate) fn target_dir() -> PathBuf {
    let exe = std::env::current_exe().unwrap_or_default();
    // Cargo writes the tag only if it created the directory, so also accept the default name.
    let is_target = |dir: &&Path| dir.join("CACHEDIR.TAG").is_file() || dir.ends_with("target");
    exe.ancestors().find(is_target).map_or_else(std::env::temp_dir, Path::to_owned)
}
