//! Reads files and environment variables that may hold secrets, without quoting them in errors.

use std::env::VarError;
use std::io::{self, Read as _};
use std::path::Path;

use crate::exit::{self, Failure};
use crate::redact;
use crate::text::clean;

/// The size limit of every file. A bundle of all public CAs is about a tenth of this.
const MAX_MIB: u64 = 4;

/// An option that names a file.
#[derive(Clone, Copy)]
pub(super) struct FileOption {
    pub(super) what: &'static str,
    /// Where the user may have set it.
    sources: &'static str,
}

impl FileOption {
    pub(super) const CA: Self = Self { what: "the CA file", sources: "--ca, LEASEHOLD_CA or `ca`" };
    pub(super) const CERT: Self =
        Self { what: "the certificate file", sources: "--cert, LEASEHOLD_CERT or `cert`" };
    pub(super) const KEY: Self = Self { what: "the key file", sources: "--key, LEASEHOLD_KEY or `key`" };
    pub(super) const CONFIG: Self =
        Self { what: "the configuration file", sources: "--config or LEASEHOLD_CONFIG" };
    pub(super) const PASSWORD: Self = Self {
        what: "the password file",
        sources: "--password-file, LEASEHOLD_PASSWORD_FILE or `password-file`",
    };
    pub(super) const SENTINEL_PASSWORD: Self = Self {
        what: "the Sentinel password file",
        sources: "--sentinel-password-file, LEASEHOLD_SENTINEL_PASSWORD_FILE or `sentinel-password-file`",
    };

    /// Returns the error for an unreadable file. `path` may be a secret that was given in place of a path.
    pub(super) fn unreadable(self, path: &Path, error: &io::Error) -> Failure {
        let Self { what, sources } = self;
        let message = if redact::is_pem(&path.to_string_lossy()) {
            format!("{sources} takes a path, not PEM text: save the text to a file and give its path")
        } else if redact::is_path(path) {
            format!("{what} {}: {error}", path.display())
        } else {
            format!(
                "{what}: {error}; {sources} must be a path (the value is not shown in case it is a secret)"
            )
        };
        Failure::new(exit::CONFIG, message)
    }

    /// Decodes a text file and drops its byte order mark.
    pub(super) fn decode(self, path: &Path, bytes: &[u8]) -> Result<String, Failure> {
        match str::from_utf8(bytes) {
            Ok(text) => Ok(text.strip_prefix('\u{feff}').unwrap_or(text).to_owned()),
            Err(_) => Err(Failure::new(
                exit::CONFIG,
                format!("{} {} is not UTF-8 text: save it as UTF-8", self.what, path.display()),
            )),
        }
    }
}

pub(super) fn read(option: FileOption, path: &Path) -> Result<Vec<u8>, Failure> {
    read_limited(path).map_err(|error| option.unreadable(path, &error))
}

/// Reads a file, a pipe or a device, up to the size limit.
pub(super) fn read_limited(path: &Path) -> io::Result<Vec<u8>> {
    let mut reader = std::fs::File::open(path)?.take((MAX_MIB << 20) + 1);
    let mut bytes = Vec::new();
    reader.read_to_end(&mut bytes)?;
    if reader.limit() == 0 {
        return Err(io::Error::other(format!("it is larger than the limit of {MAX_MIB} MiB")));
    }
    Ok(bytes)
}

/// Whether an environment variable is set, but has no content.
pub(super) fn is_empty(name: &str) -> bool {
    std::env::var(name).is_ok_and(|value| clean(&value).is_empty())
}

/// Returns an environment variable, or `None` if it is unset or empty.
pub(super) fn variable(name: &str) -> Result<Option<String>, Failure> {
    match std::env::var(name) {
        Ok(value) => Ok(Some(value).filter(|value| !clean(value).is_empty())),
        Err(VarError::NotPresent) => Ok(None),
        // Skipping it would silently select another server or password.
        Err(VarError::NotUnicode(_)) => Err(Failure::new(exit::CONFIG, format!("{name} is not valid UTF-8"))),
    }
}
