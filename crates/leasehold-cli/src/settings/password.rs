//! Passwords, and password files that change while the command runs.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use tracing::warn;

use super::input::{self, FileOption};
use crate::exit::Failure;
use crate::text::{is_padding, is_quoted};

#[derive(Clone)]
pub(super) enum Password {
    Fixed(String),
    File(PasswordFile),
}

impl Password {
    pub(super) fn current(&self) -> String {
        match self {
            Self::Fixed(password) => password.clone(),
            Self::File(file) => file.read(),
        }
    }
}

/// A file whose first line is a password.
#[derive(Clone)]
pub(super) struct PasswordFile {
    option: FileOption,
    path: PathBuf,
    last: Arc<Mutex<String>>,
}

impl PasswordFile {
    /// Reads the file for the first time.
    pub(super) fn open(option: FileOption, path: &Path) -> Result<Self, Failure> {
        let password = first_line(option, path)?;
        // Only warn: a `nopass` user accepts any password, and a password may contain spaces.
        if password.is_empty() {
            warn!(
                "the first line of {} {} is empty; the password belongs there",
                option.what,
                path.display()
            );
        }
        warn_if_padded(&password, path.display());
        Ok(Self { option, path: path.to_owned(), last: Arc::new(Mutex::new(password)) })
    }

    /// Reads the file again. Returns the previous password if the file is missing or empty, as it can be while it is
    /// replaced, or if it is a pipe, which can be read only once.
    pub(super) fn read(&self) -> String {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if self.path.is_file() {
            match first_line(self.option, &self.path) {
                Ok(password) if password.is_empty() => {}
                Ok(password) => *last = password,
                Err(failure) => warn!("{}; using the previous password", failure.text),
            }
        }
        last.clone()
    }
}

/// Warns about characters that are probably not meant to be part of the password. They are kept, because they can be.
pub(super) fn warn_if_padded(password: &str, source: impl Display) {
    if password.trim_matches(is_padding) != password {
        warn!("the password in {source} begins or ends with white space, which is part of it");
    } else if is_quoted(password) {
        warn!("the password in {source} is in quotes, which are part of it");
    }
}

fn first_line(option: FileOption, path: &Path) -> Result<String, Failure> {
    let text = option.decode(path, &input::read(option, path)?)?;
    Ok(text.split(['\r', '\n']).next().unwrap_or_default().to_owned())
}
