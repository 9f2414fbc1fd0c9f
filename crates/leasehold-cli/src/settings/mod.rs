//! Resolves settings from the command line, the environment and the configuration file, in that order.
//!
//! clap reads the command line and most environment variables. This module reads the rest.

mod address;
mod file;
mod input;
mod location;
mod password;

use std::convert::Infallible;
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::Duration;

use clap::ArgMatches;
use clap::parser::ValueSource;
use fred::types::config::Config;
use leasehold::{Ack, ClientBuilder, ConnectionInfo, Credentials, Topology};

use self::address::Address;
pub(crate) use self::file::File;
use self::input::{FileOption, variable};
pub(crate) use self::location::Location;
use self::password::{Password, PasswordFile};
use crate::args;
use crate::exit::{self, Failure};

/// The library's limits for the timeouts of a client.
const TIMEOUTS: RangeInclusive<Duration> = Duration::from_millis(10)..=Duration::from_mins(1);

/// Which replicas must acknowledge a hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Acknowledgement {
    /// Those that the primary has. This is the default.
    Automatic,
    /// None, as with `--replicas 0`.
    Off,
    /// This many, even if the primary has fewer.
    Strict(u32),
}

impl Acknowledgement {
    pub(crate) fn is_strict(self) -> bool {
        matches!(self, Self::Strict(_))
    }
}

/// The resolved settings.
pub(crate) struct Settings {
    address: Address,
    /// The login for the servers that hold the locks, from the options or the URL.
    user: Option<String>,
    password: Option<Password>,
    sentinel_password: Option<PasswordFile>,
    pub(crate) acknowledgement: Acknowledgement,
    /// Whether tokens come from Redisson's counters.
    pub(crate) redisson: bool,
    pub(crate) prefix: String,
    /// The timeout for connecting and for each command, if the user has set one.
    pub(crate) timeout: Option<Duration>,
    /// Whether `timeout` is from the command line.
    pub(crate) has_timeout_option: bool,
    pub(crate) file: File,
}

impl Settings {
    /// Resolves the settings. `matches` shows whether a value came from the command line or the environment.
    pub(crate) fn new(server: &args::Server, matches: &ArgMatches) -> Result<Self, Failure> {
        let mut file = File::read(server.config.as_deref())?;
        let not_text = || Failure::new(exit::CONFIG, "the URL in --url or LEASEHOLD_URL is not valid UTF-8");
        let url = server.url.as_ref().map(|url| url.to_str().ok_or_else(not_text)).transpose()?;
        if let Some(url) = url
            && matches.value_source("url") == Some(ValueSource::CommandLine)
            && address::has_password(url)
        {
            return Err(Failure::usage(
                "a password on the command line is visible to all users of this machine; give the URL in \
                 LEASEHOLD_URL, or the password in LEASEHOLD_PASSWORD or --password-file",
            ));
        }
        let url = match url {
            Some(url) => Some(url.to_owned()),
            None if input::is_empty("REDIS_URL") => return Err(empty_url("REDIS_URL")),
            None => {
                let url = variable("REDIS_URL")?;
                if let Some(url) = &url {
                    location::check_agreement(&file, url)?;
                }
                url
            }
        };
        if url.is_some() {
            // The file's password must not be sent to a different server.
            file = file.without_address();
        }
        let url = url.or_else(|| file.url.clone()).ok_or_else(|| missing_url(&file))?;
        // The command line and the environment take precedence over the file.
        let password_file = |path| PasswordFile::open(FileOption::PASSWORD, path).map(Password::File);
        let password = match (&server.password_file, variable("LEASEHOLD_PASSWORD").transpose()) {
            (Some(path), _) => Some(password_file(path)?),
            (None, Some(password)) => {
                let password = password?;
                password::warn_if_padded(&password, "LEASEHOLD_PASSWORD");
                Some(Password::Fixed(password))
            }
            (None, None) => match &file.password_file {
                Some(path) => Some(password_file(path)?),
                None => file.password.clone().map(Password::Fixed),
            },
        };
        let tls = address::Tls {
            ca: server.ca.clone().or_else(|| file.ca.clone()),
            cert: server.cert.clone().or_else(|| file.cert.clone()),
            key: server.key.clone().or_else(|| file.key.clone()),
        };
        let address = address::parse(&url, &tls)?;
        let Config { username: url_user, password: url_password, .. } = address.info.to_fred_node_config()?;
        // The environment may be shared by commands that use different servers, so other URLs ignore this file.
        let sentinel_password =
            (server.sentinel_password_file.as_ref().or(file.sentinel_password_file.as_ref()))
                .filter(|_| address.info.topology() == Topology::Sentinel)
                .map(|path| PasswordFile::open(FileOption::SENTINEL_PASSWORD, path))
                .transpose()?;
        if matches.value_source("sentinel_password_file") == Some(ValueSource::CommandLine)
            && sentinel_password.is_none()
        {
            let message = "--sentinel-password-file needs a URL that starts with redis-sentinel://";
            return Err(Failure::new(exit::CONFIG, message));
        }
        if server.replicas == Some(0) && address.info.replicas().is_some_and(|count| count > 0) {
            let message = "--replicas 0 contradicts `replicas` in the URL; remove one of them";
            return Err(Failure::new(exit::CONFIG, message));
        }
        let timeout = server.timeout.or(file.timeout);
        if timeout.is_some_and(|timeout| !TIMEOUTS.contains(&timeout)) {
            return Err(Failure::usage(format!(
                "the timeout must be from {:?} to {:?}; correct --timeout, LEASEHOLD_TIMEOUT or `timeout` in the \
                 configuration file",
                TIMEOUTS.start(),
                TIMEOUTS.end()
            )));
        }
        let user = server.user.clone().or_else(|| file.user.clone()).or(url_user);
        let user = user.filter(|user| !user.is_empty());
        // Without a password there would be no login. A `nopass` user accepts an empty one.
        let no_password = user.as_ref().filter(|user| *user != "default").map(|_| String::new());
        Ok(Self {
            user,
            password: password.or(url_password.or(no_password).map(Password::Fixed)),
            sentinel_password,
            acknowledgement: match server.replicas.or(address.info.replicas()).or(file.replicas) {
                None => Acknowledgement::Automatic,
                Some(0) => Acknowledgement::Off,
                Some(count) => Acknowledgement::Strict(count),
            },
            redisson: match matches.value_source("redisson") {
                Some(ValueSource::CommandLine | ValueSource::EnvVariable) => server.redisson,
                _ => file.redisson,
            },
            address,
            prefix: server.prefix.clone().or_else(|| file.prefix.clone()).unwrap_or_default(),
            timeout,
            has_timeout_option: matches.value_source("timeout") == Some(ValueSource::CommandLine),
            file,
        })
    }

    /// Adds the likely cause to a refused login.
    pub(crate) fn explain(&self, mut failure: Failure) -> Failure {
        let has_none = matches!(&self.password, Some(Password::Fixed(password)) if password.is_empty());
        if has_none && failure.code == exit::DENIED && failure.text.contains("password") {
            failure
                .text
                .push_str("; no password was given: give it with --password-file or LEASEHOLD_PASSWORD");
        }
        failure
    }

    /// Returns a builder for a library client.
    pub(crate) fn builder(&self) -> ClientBuilder {
        let builder = self.builder_for_reading().__for_command();
        let builder = if self.redisson { builder.redisson() } else { builder };
        match self.acknowledgement {
            Acknowledgement::Automatic => builder,
            Acknowledgement::Off => builder.acknowledge(Ack::none()),
            Acknowledgement::Strict(count) => builder.acknowledge(Ack::replicas(count)),
        }
    }

    /// Returns a builder for a client that acquires no locks, and so needs no acknowledgement.
    pub(crate) fn builder_for_reading(&self) -> ClientBuilder {
        let builder = self.address.builder().prefix(&self.prefix);
        let user = self.user.clone().unwrap_or_default();
        let mut builder = match self.password.clone() {
            None => builder,
            Some(Password::Fixed(password)) => builder.credentials(&user, &password),
            Some(Password::File(file)) => builder.credentials_provider(async move || {
                Ok::<_, Infallible>(Credentials::new(&user, &file.read()))
            }),
        };
        if let (user, Some(password)) = self.sentinel_login() {
            builder = builder.sentinel_credentials(&user.unwrap_or_default(), &password);
        }
        match self.timeout {
            Some(timeout) => builder.connect_timeout(timeout).command_timeout(timeout),
            None => builder,
        }
    }

    /// Returns the fred configuration for `server`, with the current password.
    pub(crate) fn config(&self, server: &ConnectionInfo) -> Result<Config, Failure> {
        let password = self.password.as_ref().map(Password::current);
        Ok(Config { username: self.user.clone(), password, ..server.to_fred_config()? })
    }

    /// Returns the user name and password for the Sentinels.
    pub(crate) fn sentinel_login(&self) -> (Option<String>, Option<String>) {
        let (user, password) = self.url().sentinel_credentials();
        let from_file = self.sentinel_password.as_ref().map(PasswordFile::read);
        (user.map(str::to_owned), from_file.or(password.map(str::to_owned)))
    }

    /// Returns the parsed URL. Its `address` is safe to display.
    pub(crate) fn url(&self) -> &ConnectionInfo {
        &self.address.info
    }

    /// Returns the path of the configuration file that was read, if any.
    pub(crate) fn config_path(&self) -> Option<&Path> {
        self.file.path.as_deref()
    }

    /// Returns the label of a hold, if the options or the file have one.
    pub(crate) fn label<'a>(&'a self, options: &'a args::HoldOptions) -> Option<&'a str> {
        options.label.as_deref().or(self.file.label.as_deref())
    }

    /// Returns the lease that the user has chosen, given the value of `--ttl`.
    pub(crate) fn chosen_lease(&self, ttl: Option<Duration>) -> Option<Duration> {
        ttl.or(self.file.ttl)
    }
}

/// There is no default server, because a lock on each machine's own server would exclude no other machine.
fn missing_url(file: &File) -> Failure {
    if input::is_empty("LEASEHOLD_URL") {
        return empty_url("LEASEHOLD_URL");
    }
    let detail = match (&file.inaccessible, &file.path) {
        (Some(path), _) => format!(" (permission to look for {} is denied)", path.display()),
        (None, Some(path)) => format!(" ({} has no url)", path.display()),
        (None, None) => String::new(),
    };
    let path = file.path.as_deref().unwrap_or(Path::new("/etc/leasehold.toml"));
    let message = format!(
        "no server is set{detail}; put `LEASEHOLD_URL=redis://HOST` into the environment or the crontab, or \
         `url = \"redis://HOST\"` into {}, with the same HOST on every machine",
        path.display()
    );
    Failure::new(exit::CONFIG, message)
}

/// An empty URL is usually a missing secret, and a lock on any other server would exclude no other job.
fn empty_url(variable: &str) -> Failure {
    Failure::new(exit::CONFIG, format!("{variable} is empty; set it to the server's URL, or unset it"))
}
