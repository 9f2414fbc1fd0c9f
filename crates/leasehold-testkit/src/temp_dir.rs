//! Temporary directories.

use std::path::Path;
use std::{env, fs};

use crate::error::Error;
use crate::os;

/// A directory that only the current user can access. It is deleted on drop.
#[derive(Debug)]
pub(crate) struct TempDir(tempfile::TempDir);

impl TempDir {
    pub(crate) fn create() -> Result<Self, Error> {
        let created = os::create_private_temp_dir("leasehold-test-");
        created.map(Self).map_err(|error| Error::io(&env::temp_dir(), &error))
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }

    pub(crate) fn write(&self, name: &str, contents: &str) -> Result<(), Error> {
        let path = self.path().join(name);
        fs::write(&path, contents).map_err(|error| Error::io(&path, &error))
    }
}
