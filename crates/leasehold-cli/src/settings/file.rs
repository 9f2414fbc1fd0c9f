//! The configuration file.

use std::io::ErrorKind;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Deserializer, de};

use super::input::{self, FileOption};
use crate::exit::{self, Failure};
use crate::text::{clean, is_padding, parse_duration, parse_hold_time};
use crate::{args, redact};

/// The contents of the configuration file. Keys are the long option names, with `-` or `_`.
#[expect(clippy::struct_field_names, reason = "fields are named after the options")]
#[derive(Default, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub(crate) struct File {
    pub(super) url: Option<String>,
    pub(super) user: Option<String>,
    pub(super) password: Option<String>,
    #[serde(alias = "password_file")]
    pub(super) password_file: Option<PathBuf>,
    #[serde(alias = "sentinel_password_file")]
    pub(super) sentinel_password_file: Option<PathBuf>,
    #[serde(deserialize_with = "count")]
    pub(super) replicas: Option<u32>,
    pub(super) redisson: bool,
    pub(super) ca: Option<PathBuf>,
    pub(super) cert: Option<PathBuf>,
    pub(super) key: Option<PathBuf>,
    #[serde(deserialize_with = "prefix")]
    pub(super) prefix: Option<String>,
    #[serde(deserialize_with = "duration")]
    pub(super) timeout: Option<Duration>,
    #[serde(deserialize_with = "hold_time")]
    pub(crate) ttl: Option<Duration>,
    #[serde(deserialize_with = "duration", alias = "kill_after")]
    pub(crate) kill_after: Option<Duration>,
    pub(crate) label: Option<String>,
    /// The file that was read, if any.
    #[serde(skip)]
    pub(super) path: Option<PathBuf>,
    /// A default file that was skipped because the user may not enter its directory.
    #[serde(skip)]
    pub(super) inaccessible: Option<PathBuf>,
}

impl File {
    /// Reads `explicit`, which must exist, or else the first default file that is known to exist.
    pub(super) fn read(explicit: Option<&Path>) -> Result<Self, Failure> {
        if let Some(path) = explicit {
            return Self::parse(path, input::read_limited(path));
        }
        let dir = |name| std::env::var_os(name).filter(|dir| !dir.is_empty()).map(PathBuf::from);
        let home = dir("XDG_CONFIG_HOME").or_else(|| Some(dir("HOME")?.join(".config")));
        let dirs = home.into_iter().chain([PathBuf::from("/etc")]);
        let mut inaccessible = None;
        for path in dirs.map(|dir| dir.join("leasehold.toml")) {
            match input::read_limited(&path) {
                Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {}
                // A process manager that changes the user often leaves `HOME` as it was.
                Err(_) if is_in_inaccessible_directory(&path) => {
                    tracing::debug!("skipping {}: permission to look for it is denied", path.display());
                    inaccessible.get_or_insert(path);
                }
                read => return Ok(Self { inaccessible, ..Self::parse(&path, read)? }),
            }
        }
        Ok(Self { inaccessible, ..Self::default() })
    }

    /// Removes the URL and the credentials and certificates that belong to it.
    pub(super) fn without_address(self) -> Self {
        Self {
            url: None,
            user: None,
            password: None,
            password_file: None,
            sentinel_password_file: None,
            ca: None,
            cert: None,
            key: None,
            ..self
        }
    }

    fn parse(path: &Path, read: std::io::Result<Vec<u8>>) -> Result<Self, Failure> {
        let bytes = read.map_err(|error| FileOption::CONFIG.unreadable(path, &error))?;
        let text = FileOption::CONFIG.decode(path, &bytes)?;
        // toml's own message quotes the offending line, which may contain a password.
        let mut file: Self = toml::from_str(&text).map_err(|error| {
            let start = error.span().map_or(0, |span| span.start);
            let index = text.bytes().take(start).filter(|byte| *byte == b'\n').count();
            let cause = redact::config_error(&error);
            Failure::new(exit::CONFIG, format!("{}: line {}: {cause}", path.display(), index + 1))
        })?;
        let Self { password_file, sentinel_password_file, ca, cert, key, .. } = &mut file;
        for value in [password_file, sentinel_password_file, ca, cert, key] {
            *value = value.take().map(|value| resolve(path, value));
        }
        file.user = file.user.map(|user| clean(&user).to_owned());
        file.label = file.label.as_deref().map(args::label);
        file.path = Some(path.to_owned());
        let secret = file.password.is_some() || file.url.as_deref().is_some_and(super::address::has_password);
        if secret && std::fs::metadata(path).is_ok_and(|metadata| metadata.permissions().mode() & 0o044 != 0)
        {
            tracing::warn!(
                "{} contains a password and is readable by other users; run chmod 600 on it",
                path.display()
            );
        }
        Ok(file)
    }
}

/// Whether the user may not even find out if `path` exists. That needs no permission on the file itself.
fn is_in_inaccessible_directory(path: &Path) -> bool {
    path.symlink_metadata().is_err_and(|error| error.kind() == ErrorKind::PermissionDenied)
}

/// Resolves a path in the configuration file `config`. A relative path starts at that file's directory, unless it
/// exists only in the working directory.
fn resolve(config: &Path, value: PathBuf) -> PathBuf {
    let value = args::expand_path(value);
    let beside = config.parent().unwrap_or(config).join(&value);
    // Joined to a directory, a misplaced secret would look like a path, and errors would show it.
    if beside.exists() || (!value.exists() && redact::is_path(&value)) { beside } else { value }
}

/// Deserializes a prefix. A space in a TOML string is visible, so unlike other padding it is taken as meant.
fn prefix<'de, D: Deserializer<'de>>(value: D) -> Result<Option<String>, D::Error> {
    let prefix = String::deserialize(value)?;
    let is_stray = |c| c != ' ' && is_padding(c);
    if prefix.starts_with(is_stray) || prefix.ends_with(is_stray) {
        let message = "the prefix begins or ends with a line break or invisible white space; remove it";
        return Err(de::Error::custom(message));
    }
    Ok(Some(prefix))
}

fn duration<'de, D: Deserializer<'de>>(value: D) -> Result<Option<Duration>, D::Error> {
    parse_duration(&time_text(value)?).map(Some).map_err(de::Error::custom)
}

fn hold_time<'de, D: Deserializer<'de>>(value: D) -> Result<Option<Duration>, D::Error> {
    parse_hold_time(&time_text(value)?).map(Some).map_err(de::Error::custom)
}

/// Deserializes a time in command-line syntax, or a number of seconds, as text.
fn time_text<'de, D: Deserializer<'de>>(value: D) -> Result<String, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum Value {
        Text(String),
        Seconds(f64),
    }
    Ok(match Value::deserialize(value)? {
        Value::Text(text) => text,
        Value::Seconds(seconds) => seconds.to_string(),
    })
}

/// Deserializes a whole number, with or without quotes.
fn count<'de, D: Deserializer<'de>>(value: D) -> Result<Option<u32>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum Value {
        Text(String),
        Number(u32),
    }
    let parsed = Value::deserialize(value).ok().and_then(|value| match value {
        Value::Text(text) => clean(&text).parse().ok(),
        Value::Number(number) => Some(number),
    });
    parsed.map(Some).ok_or_else(|| de::Error::custom("expected a whole number, for example 1"))
}
