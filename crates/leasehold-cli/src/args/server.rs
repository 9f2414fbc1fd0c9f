//! Options that every command has: which server, and how to log in.

use std::path::PathBuf;
use std::time::Duration;

use crate::text::parse_span;

/// Each is also read from the environment, then from the configuration file.
#[derive(clap::Args)]
#[command(next_help_heading = "Server")]
pub(crate) struct Server {
    /// Where the server is; a password in it only by the environment or the file
    /// [default: redis://127.0.0.1]
    #[arg(long, short, global = true, value_name = "URL", env = "LEASEHOLD_URL", hide_env_values = true)]
    pub(crate) url: Option<String>,

    /// The user to log in as [default: the URL's]
    #[arg(long, global = true, value_name = "NAME", env = "LEASEHOLD_USER", hide_env_values = true)]
    pub(crate) user: Option<String>,

    /// A file that holds the password [default: LEASEHOLD_PASSWORD, or the URL's password]
    #[arg(long, global = true, value_name = "FILE", env = "LEASEHOLD_PASSWORD_FILE", hide_env_values = true)]
    pub(crate) password_file: Option<PathBuf>,

    /// Authorities to trust with rediss://, as PEM [default: the system's]
    #[arg(long, global = true, value_name = "FILE", env = "LEASEHOLD_CA", hide_env_values = true)]
    pub(crate) ca: Option<PathBuf>,

    /// This client's certificate, as PEM [default: none]
    #[arg(long, global = true, value_name = "FILE", env = "LEASEHOLD_CERT", hide_env_values = true)]
    pub(crate) cert: Option<PathBuf>,

    /// The certificate's key, as PEM [default: none]
    #[arg(long, global = true, value_name = "FILE", env = "LEASEHOLD_KEY", hide_env_values = true)]
    pub(crate) key: Option<PathBuf>,

    /// What all locks' keys begin with [default: nothing]
    #[arg(long, global = true, value_name = "TEXT", env = "LEASEHOLD_PREFIX", hide_env_values = true)]
    pub(crate) prefix: Option<String>,

    /// How long the server may take to answer [default: 10s to connect; for a lock command 1s, or more on a slow link]
    #[arg(
        long, global = true, value_name = "TIME", value_parser = parse_span, env = "LEASEHOLD_TIMEOUT",
        hide_env_values = true
    )]
    pub(crate) timeout: Option<Duration>,

    /// The configuration file
    /// [default: leasehold.toml in ~/.config, else in /etc]
    #[arg(long, global = true, value_name = "FILE", env = "LEASEHOLD_CONFIG", hide_env_values = true)]
    pub(crate) config: Option<PathBuf>,
}
