//! Builds the library that shifts or freezes a server's wall clock.

use std::fs::File;
use std::process::{Command, Stdio};
use std::sync::Arc;

use crate::error::Error;
use crate::os;
use crate::temp_dir::TempDir;

/// The position of the field `frozen` in the file. `clock_shim.c` defines the layout.
const FROZEN: u64 = 24;

/// A small C library for `LD_PRELOAD`, and the file from which it reads the clock offset. Cheap to clone.
///
/// libfaketime is not an alternative: Debian's build also replaces `clock_gettime`, and the server never started with it.
#[derive(Clone, Debug)]
pub(crate) struct ClockShim(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    dir: TempDir,
    offset_file: File,
}

impl ClockShim {
    /// Compiles the library. The offset starts at zero.
    pub(crate) fn build() -> Result<Self, Error> {
        if !cfg!(target_os = "linux") {
            return Err(Error::new("this needs Linux"));
        }
        let dir = TempDir::create()?;
        dir.write("clock.c", include_str!("clock_shim.c"))?;
        let output = Command::new("cc")
            .args(["-shared", "-fPIC", "-O1", "-o", "clock.so", "clock.c"])
            .current_dir(dir.path())
            .stdin(Stdio::null())
            .output()
            .map_err(|error| Error::new(format!("cannot run cc: {error}; install a C compiler")))?;
        if !output.status.success() {
            return Err(Error::new(format!("cc failed: {}", String::from_utf8_lossy(&output.stderr))));
        }
        let path = dir.path().join("offset");
        let offset_file = File::create_new(&path).map_err(|error| Error::io(&path, &error))?;
        let shim = Self(Arc::new(Inner { dir, offset_file }));
        shim.set_offset(0);
        Ok(shim)
    }

    /// Makes `command` preload the library.
    pub(crate) fn preload(&self, command: &mut Command) {
        command.env("LD_PRELOAD", self.0.dir.path().join("clock.so"));
        command.env("LEASEHOLD_TEST_CLOCK", self.0.dir.path().join("offset"));
    }

    /// Lets the clock run, `micros` ahead of the machine's clock.
    pub(crate) fn set_offset(&self, micros: i64) {
        self.write(&micros.to_ne_bytes(), 0);
        self.write(&[0], FROZEN);
    }

    /// Stops the clock at `micros` since the Unix epoch.
    pub(crate) fn freeze(&self, micros: i64) {
        let mut current = [0];
        if let Err(error) = os::read_at(&self.0.offset_file, &mut current, FROZEN) {
            panic!("cannot read the clock: {error}");
        }
        // Fill the unused element and then switch to it, so that the server never reads a partly written time.
        let next = current[0] % 2 + 1;
        self.write(&micros.to_ne_bytes(), 8 * u64::from(next));
        self.write(&[next], FROZEN);
    }

    fn write(&self, bytes: &[u8], position: u64) {
        // Overwrite in place, because the server has the file mapped into memory.
        if let Err(error) = os::write_at(&self.0.offset_file, bytes, position) {
            panic!("cannot step the clock: {error}");
        }
    }
}
