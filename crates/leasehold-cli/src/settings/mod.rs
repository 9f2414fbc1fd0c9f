//! Which server, and the defaults: from the command line, then the environment, then a file.
//!
//! The command line and most of the environment come through clap; what is left is here.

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

/// Where a server is that nobody named.
const LOCAL: &str = "redis://127.0.0.1";

/// Everything that is known before anything is connected.
pub(crate) struct Settings {
    /// How to reach the server and log in.
    pub(crate) server: Config,
    pub(crate) prefix: String,
    /// The limit for connecting and for each command, if the user has set one.
    pub(crate) timeout: Option<Duration>,
    pub(crate) file: File,
}

impl Settings {
    /// `given`: what was on the command line, as opposed to the environment.
    pub(crate) fn new(server: &args::Server, given: &ArgMatches) -> Result<Self, Failure> {
        let mut file = File::read(server.config.as_deref())?;
        if let Some(url) = &server.url
            && given.value_source("url") == Some(ValueSource::CommandLine)
            && address::has_password(url)
        {
            return Err(Failure::usage(
                "a password on the command line can be read by everybody on this machine; give the URL in \
                 LEASEHOLD_URL, or the password in LEASEHOLD_PASSWORD or --password-file",
            ));
        }
        let url = match &server.url {
            Some(url) => Some(url.clone()),
            None => variable("REDIS_URL")?,
        };
        if url.is_some() {
            // Else another server would be sent the password of the file's.
            file = file.without_address();
        }
        let url = url.or_else(|| file.url.clone());
        if let (None, Some(path)) = (&url, &file.empty) {
            // A failed deployment leaves such a file, and a lock on this machine excludes no other.
            tracing::warn!("{} is empty, so the server is the default, {LOCAL}", path.display());
        }
        // The file's own word counts for less than the environment's.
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
        let mut config = address::parse(url.as_deref().unwrap_or(LOCAL), &tls)?;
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

    /// Where the server is, for people: without the login.
    pub(crate) fn address(&self) -> String {
        match &self.server.server {
            ServerConfig::Centralized { server } => format!("{}:{}", server.host, server.port),
            ServerConfig::Unix { path } => path.display().to_string(),
            // Refused when the address was read.
            _ => String::new(),
        }
    }

    pub(crate) fn lease(&self, want: &args::Want) -> Duration {
        want.ttl.or(self.file.ttl).unwrap_or(Duration::from_secs(30))
    }
}
