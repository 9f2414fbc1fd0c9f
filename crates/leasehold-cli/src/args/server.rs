//! Connection options, shared by all subcommands.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use super::value;
use crate::text::parse_duration;

/// Each option falls back to the environment, then to the configuration file.
#[derive(clap::Args)]
#[command(next_help_heading = "Server")]
pub(crate) struct Server {
    /// URL of a server, a cluster node or the Sentinels
    ///
    /// A URL with a password is refused on the command line; put it in the environment or the configuration file.
    /// [default: $REDIS_URL, then the url in the configuration file]
    ///
    /// The forms are `redis://[user:password@]host[:port][/database]` or just `host[:port]`,
    /// `redis-cluster://host,host`, `redis-sentinel://host,host[/database]?sentinelServiceName=NAME`, and `/path` or
    /// `unix:///path` for a Unix socket. Write rediss in place of redis for TLS, which always verifies the server. The
    /// default port is 6379, or 26379 for a Sentinel. Percent-encode /, ?, # and % in a user name or password.
    ///
    /// The main parameters are db=N, replicas=N, topology=proxy, and sentinelUsername and sentinelPassword for the
    /// Sentinels' own login. An unknown or contradictory parameter is an error with exit code 78. If REDIS_URL has
    /// parameters for another client, give the same server and database in LEASEHOLD_URL. The library's documentation
    /// of ConnectionInfo has the full syntax.
    #[arg(long, short, global = true, value_name = "URL", env = "LEASEHOLD_URL", hide_env_values = true)]
    pub(crate) url: Option<OsString>,

    /// User name
    ///
    /// If no password is given, the server must know the user as `nopass`. [default: the user in the URL]
    #[arg(
        long, global = true, value_name = "NAME", value_parser = value::word(),
        env = "LEASEHOLD_USER", hide_env_values = true
    )]
    pub(crate) user: Option<String>,

    /// File that contains the password
    ///
    /// It is read again for every new connection. [default: use $LEASEHOLD_PASSWORD, or the password in the URL]
    ///
    /// The password is the file's first line. It is used as it is, but white space or quotes around it cause a warning.
    /// Another process can replace the file while a job runs. If the file is missing or empty when a connection opens,
    /// the previous password is used. Open connections do not log in again.
    #[arg(
        long, global = true, value_name = "FILE", value_parser = value::path(),
        env = "LEASEHOLD_PASSWORD_FILE", hide_env_values = true
    )]
    pub(crate) password_file: Option<PathBuf>,

    /// File that contains the password of the Sentinels
    ///
    /// Unlike --password-file, it is not read again while a job runs. [default: sentinelPassword in the URL]
    #[arg(
        long, global = true, value_name = "FILE", value_parser = value::path(),
        env = "LEASEHOLD_SENTINEL_PASSWORD_FILE", hide_env_values = true
    )]
    pub(crate) sentinel_password_file: Option<PathBuf>,

    /// Number of replicas that must acknowledge a lock
    ///
    /// By default, each acquisition and renewal waits for all replicas that the primary has. If one fails, locks pause
    /// for about 2 s and then continue without it. `leasehold doctor` says what a failover guarantees. 0 turns the wait
    /// off, so a failover can let two jobs run at once. [default: replicas in the URL, or all working replicas]
    ///
    /// Any other N is strict. While fewer than N replicas are available, as after every failover, no job starts, and
    /// running jobs are terminated when their lease ends. A lock is certain to survive a failover only if N is the
    /// number of all replicas of its primary. The URL's replicas parameter overrides the configuration file.
    #[arg(
        long, global = true, value_name = "N", value_parser = value::count, env = "LEASEHOLD_REPLICAS",
        hide_env_values = true
    )]
    pub(crate) replicas: Option<u32>,

    /// Share tokens and wake-ups with Redisson
    ///
    /// This shares fencing tokens with Redisson's fenced locks, and wakes the waiters of its fair locks. All leasehold
    /// clients of a lock must use the same setting.
    ///
    /// `fence show` and `fence raise` then use Redisson's counter, which never expires. LEASEHOLD_REDISSON=false
    /// overrides the configuration file.
    #[arg(
        long, global = true, value_parser = value::switch, env = "LEASEHOLD_REDISSON", hide_env_values = true
    )]
    pub(crate) redisson: bool,

    /// PEM file of the CA certificates for rediss://
    ///
    /// It can also have the server's self-signed certificate. [default: the system's trust store]
    #[arg(
        long, global = true, value_name = "FILE", value_parser = value::path(),
        env = "LEASEHOLD_CA", hide_env_values = true
    )]
    pub(crate) ca: Option<PathBuf>,

    /// PEM file of the client certificate [default: none]
    #[arg(
        long, global = true, value_name = "FILE", value_parser = value::path(),
        env = "LEASEHOLD_CERT", hide_env_values = true
    )]
    pub(crate) cert: Option<PathBuf>,

    /// PEM file of the client certificate's private key
    ///
    /// The key must not be encrypted. [default: none]
    #[arg(
        long, global = true, value_name = "FILE", value_parser = value::path(),
        env = "LEASEHOLD_KEY", hide_env_values = true
    )]
    pub(crate) key: Option<PathBuf>,

    /// Prefix of all lock keys [default: none]
    ///
    /// A prefix is refused if quotes around it are part of the value. It may begin or end with a space only if it comes
    /// from the configuration file.
    #[arg(
        long, global = true, value_name = "TEXT", value_parser = value::prefix,
        env = "LEASEHOLD_PREFIX", hide_env_values = true
    )]
    pub(crate) prefix: Option<String>,

    /// Timeout for connecting and for each request
    ///
    /// It can be from 10ms to 1m. [default: 10s to connect, and 1s plus two network round trips for a lock operation]
    ///
    /// Unlike flock's --timeout, this option does not limit the wait for a lock. Use --wait for that. If --timeout is
    /// on the command line, a command that starts to wait for a busy lock without --wait logs a warning, even with
    /// --quiet.
    #[arg(
        long, global = true, value_name = "TIME", value_parser = parse_duration, env = "LEASEHOLD_TIMEOUT",
        hide_env_values = true
    )]
    pub(crate) timeout: Option<Duration>,

    /// Configuration file
    ///
    /// [default: ~/.config/leasehold.toml, then /etc/leasehold.toml]
    ///
    /// A default file is skipped if it is missing or the user may not enter its directory. Any other file that cannot
    /// be read is an error.
    ///
    /// The file's keys are url, user, password, password-file, sentinel-password-file, ca, cert, key, replicas,
    /// redisson, prefix, timeout, ttl, kill-after and label. They can be written with _ in place of -.
    ///
    /// A relative path in the file starts at the file's directory, unless the path exists only in the working
    /// directory. The file's credentials and certificates apply only to the url in that file.
    #[arg(
        long, global = true, value_name = "FILE", value_parser = value::path(),
        env = "LEASEHOLD_CONFIG", hide_env_values = true
    )]
    pub(crate) config: Option<PathBuf>,
}
