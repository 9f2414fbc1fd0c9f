//! Resolves settings from the command line, the environment and the configuration file, in that order.
//!
//! clap reads the command line and most environment variables. This module reads the rest.

mod address;
mod file;
mod input;

use std::time::Duration;

use clap::ArgMatches;
use clap::parser::ValueSource;
use fred::types::config::{Config, ServerConfig};

pub(crate) use self::file::File;
use self::input::{read_password, variable};
use crate::args;
use crate::exit::Failure;

const DEFAULT_URL: &str = "redis://127.0.0.1";

/// The resolved settings.
pub(crate) struct Settings {
    /// The server's address, credentials and TLS configuration.
    pub(crate) server: Config,
    pub(crate) prefix: String,
    /// The timeout for connecting and for each command, if the user has set one.
    pub(crate) timeout: Option<Duration>,
    pub(crate) file: File,
}

impl Settings {
    /// Resolves the settings. `matches` shows whether a value came from the command line or the environment.
    pub(crate) fn new(server: &args::Server, matches: &ArgMatches) -> Result<Self, Failure> {
        let mut file = File::read(server.config.as_deref())?;
        if let Some(url) = &server.url
            && matches.value_source("url") == Some(ValueSource::CommandLine)
            && address::has_password(url)
        {
            return Err(Failure::usage(
                "a password on the command line is visible to all users of this machine; give the URL in \
                 LEASEHOLD_URL, or the password in LEASEHOLD_PASSWORD or --password-file",
            ));
        }
        let url = match &server.url {
            Some(url) => Some(url.clone()),
            None => variable("REDIS_URL")?,
        };
        if url.is_some() {
            // The file's password must not be sent to a different server.
            file = file.without_address();
        }
        let url = url.or_else(|| file.url.clone());
        if let (None, Some(path)) = (&url, &file.empty) {
            // A failed deployment can leave an empty file, and a lock on localhost excludes no other machine.
            tracing::warn!("{} is empty, so the server is the default, {DEFAULT_URL}", path.display());
        }
        // The command line and the environment take precedence over the file.
        let password = match (&server.password_file, variable("LEASEHOLD_PASSWORD").transpose()) {
            (Some(path), _) => Some(read_password(path)?),
            (None, Some(password)) => Some(password?),
            (None, None) => match &file.password_file {
                Some(path) => Some(read_password(path)?),
                None => file.password.clone(),
            },
        };
        let tls = address::Tls {
            ca: server.ca.clone().or_else(|| file.ca.clone()),
            cert: server.cert.clone().or_else(|| file.cert.clone()),
            key: server.key.clone().or_else(|| file.key.clone()),
        };
        let mut config = address::parse(url.as_deref().unwrap_or(DEFAULT_URL), &tls)?;
        if let Some(user) = server.user.clone().or_else(|| file.user.clone()) {
            config.username = Some(user);
        }
        if password.is_some() {
            config.password = password;
        }
        let timeout = server.timeout.or(file.timeout);
        Ok(Self {
            server: config,
            prefix: server.prefix.clone().or_else(|| file.prefix.clone()).unwrap_or_default(),
            timeout,
            file,
        })
    }

    /// Returns the server's address for display, without credentials.
    pub(crate) fn address(&self) -> String {
        match &self.server.server {
            ServerConfig::Centralized { server } => format!("{}:{}", server.host, server.port),
            ServerConfig::Unix { path } => path.display().to_string(),
            // Other topologies are rejected when the URL is parsed.
            _ => String::new(),
        }
    }

    pub(crate) fn lease(&self, lock_options: &args::LockOptions) -> Duration {
        lock_options.ttl.or(self.file.ttl).unwrap_or(Duration::from_secs(30))
    }
}
