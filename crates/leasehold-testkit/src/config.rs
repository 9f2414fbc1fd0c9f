//! The settings of a test server, and its configuration file.

use std::fmt::Write as _;

use crate::clock_shim::ClockShim;
use crate::tls::Certificates;
use crate::user::{User, Users};
use crate::version::{self, Version};

/// The permissions of the client under test, as an `ACL SETUSER` rule. `<prefix>` is a placeholder for the key prefix.
///
/// This is exactly the rule that leasehold documents for Redis 7.0. The testkit adapts it to other versions. It does
/// not depend on leasehold, so an integration test checks that the two match.
pub const ACL_RULE: &str = "~<prefix>* ~{<prefix>* &<prefix>push:* \
    +evalsha +eval +ping +subscribe +client|setname +client|id +info +select \
    +client|tracking +client|caching \
    +time +exists +type +pttl +pexpire +persist +del \
    +incr +set +get \
    +hset +hget +hmget +hgetall +hexists +hlen +hdel \
    +zadd +zrem +zrange +zrank +zscore +zcard \
    +publish +pubsub|numsub \
    +cluster|slots +asking +wait \
    +strlen +getrange +hstrlen +memory|usage +unlink \
    +ssubscribe +sunsubscribe +spublish +pubsub|shardnumsub";

/// The default key prefix on a dedicated server.
const DEFAULT_PREFIX: &str = "t:";

/// The settings that a [`Builder`](crate::Builder) collects.
#[derive(Clone, Debug, Default)]
pub(crate) struct Config {
    pub(crate) dedicated: bool,
    pub(crate) source: Option<&'static str>,
    pub(crate) unix: bool,
    pub(crate) tls: Option<Certificates>,
    pub(crate) acl_rule: Option<String>,
    /// The server's version, if it is known before the server starts.
    pub(crate) version: Option<Version>,
    pub(crate) prefix: Option<String>,
    pub(crate) password: Option<String>,
    /// Set for a replica, which has the same users as its primary.
    pub(crate) users: Option<Users>,
    pub(crate) clock: Option<ClockShim>,
    pub(crate) directives: Vec<(String, String)>,
}

impl Config {
    /// Returns the configured users, or generates new ones.
    pub(crate) fn users_or_random(&self) -> Users {
        self.users.clone().unwrap_or_else(|| {
            let restricted = match &self.password {
                Some(password) => User { name: String::new(), password: password.clone() },
                None => User::with_random_password("lease"),
            };
            Users { restricted, admin: User::with_random_password("testkit") }
        })
    }

    /// Returns the key prefix for a dedicated server.
    pub(crate) fn prefix(&self) -> &str {
        self.prefix.as_deref().unwrap_or(DEFAULT_PREFIX)
    }

    /// Returns the restricted user's ACL rule for `prefix`.
    pub(crate) fn acl_rule(&self, prefix: &str) -> String {
        self.adapt(self.acl_rule.as_deref().unwrap_or(ACL_RULE)).replace("<prefix>", prefix)
    }

    /// Adapts an ACL rule for Redis 7.0 to the server's version.
    pub(crate) fn adapt(&self, rule: &str) -> String {
        version::adapt_rule(rule, self.version.unwrap_or((7, 0)))
    }

    /// Returns the configuration file for a server whose data directory is `dir`.
    pub(crate) fn render(&self, dir: &str, port: u16, tls_port: Option<u16>, users: &Users) -> String {
        let Users { restricted, admin } = users;
        let mut file = format!("port {port}\ndir {dir}\nsave \"\"\nappendonly no\n");
        let mut line = |args: std::fmt::Arguments<'_>| {
            let _ = writeln!(file, "{args}");
        };
        let everything = self.adapt("~* &* +@all");
        line(format_args!("user {} on >{} {everything}", admin.name, admin.password));
        let rule = self.acl_rule(self.prefix());
        if restricted.name.is_empty() {
            let password = quote(&format!(">{}", restricted.password));
            line(format_args!("user default reset on {password} {rule}"));
        } else {
            // The default user is disabled so that no client connects without restrictions. It keeps all permissions
            // because the server replays its append-only file as this user, and would otherwise silently skip the
            // writes that scripts made.
            line(format_args!("user default off {everything}"));
            line(format_args!("user {} on >{} {rule}", restricted.name, restricted.password));
        }
        if let Some(port) = tls_port {
            line(format_args!("tls-port {port}\ntls-auth-clients no"));
            line(format_args!("tls-cert-file {dir}/cert.pem\ntls-key-file {dir}/key.pem"));
            line(format_args!("tls-ca-cert-file {dir}/authority.pem"));
        }
        if self.unix {
            line(format_args!("unixsocket {dir}/socket"));
            line(format_args!("unixsocketperm 777"));
        }
        for (name, value) in &self.directives {
            let value = if value.is_empty() { "\"\"" } else { value };
            line(format_args!("{name} {value}"));
        }
        file
    }
}

/// Quotes and escapes an argument for the configuration file.
fn quote(arg: &str) -> String {
    let mut quoted = String::from("\"");
    for byte in arg.bytes() {
        if byte.is_ascii_alphanumeric() || byte == b'>' {
            quoted.push(char::from(byte));
        } else {
            let _ = write!(quoted, "\\x{byte:02x}");
        }
    }
    quoted + "\""
}
