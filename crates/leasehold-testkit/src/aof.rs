//! Simulates a power failure by truncating the append-only file (AOF).

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use crate::error::Error;

/// A position in a server's append-only file. See [`Server::lose_power`](crate::Server::lose_power).
///
/// Killing the process does not simulate a power failure, because the server has already passed acknowledged writes to
/// the operating system. A kill loses nothing with `appendfsync always`. With `everysec` it loses only writes that were
/// waiting for an fsync in progress (observed on Redis 7.0.15).
#[derive(Clone, Debug)]
pub struct AofPosition {
    file: PathBuf,
    length: u64,
}

impl AofPosition {
    /// Returns the current end of the file of the server whose data directory is `dir`.
    pub(crate) fn current(dir: &Path) -> Result<Self, Error> {
        let io_error = |error: std::io::Error| Error::new(format!("no append-only file: {error}"));
        let entries = fs::read_dir(dir.join("appendonlydir")).map_err(io_error)?;
        let files = entries.filter_map(|entry| entry.ok().map(|entry| entry.path()));
        // Two files can exist briefly after a rewrite. The server appends to the newer one.
        let file = files.filter(|path| path.to_string_lossy().ends_with(".incr.aof")).max();
        let file = file.ok_or_else(|| Error::new("no append-only file"))?;
        let length = fs::metadata(&file).map_err(io_error)?.len();
        Ok(Self { file, length })
    }

    /// Discards everything after this position.
    pub(crate) fn truncate(&self) -> Result<(), Error> {
        let file = File::options().write(true).open(&self.file);
        file.and_then(|file| file.set_len(self.length)).map_err(|error| Error::io(&self.file, &error))
    }
}
