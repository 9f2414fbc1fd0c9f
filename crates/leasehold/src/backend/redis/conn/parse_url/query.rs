//! The parameters of a URL, under the names that this and other clients give them.

use percent_encoding::percent_decode_str;

use super::parts::{decode, is_name_char, seed};
use crate::backend::redis::conn::endpoint_error::EndpointError::{self, Malformed, Parameter};
use crate::backend::redis::conn::route::Route;
use crate::types::Topology;

pub(super) const NO_INSECURE_TLS: &str = "cannot turn verification off: trust the server's authority instead";

/// Parts of the names of other clients' settings that are known not to select where keys are stored.
const TUNING: [&str; 10] = [
    "timeout",
    "retr",
    "pool",
    "conns",
    "connections",
    "keepalive",
    "healthcheck",
    "clientname",
    "family",
    "decode",
];

/// The settings that query parameters can affect. `None` means not specified so far.
pub(super) struct Options {
    pub(super) database: Option<u8>,
    pub(super) tls: Option<bool>,
    /// The name of a parameter that is meaningless without TLS.
    pub(super) requires_tls: Option<String>,
    pub(super) topology: Option<Topology>,
    /// The port of a seed that has none.
    pub(super) port: u16,
    pub(super) is_socket: bool,
    pub(super) username: Option<String>,
    pub(super) password: Option<String>,
    pub(super) route: Route,
}

impl Options {
    /// Applies one `name=value` pair.
    pub(super) fn apply(&mut self, parameter: &str) -> Result<(), EndpointError> {
        let Some((name, value)) = parameter.split_once('=') else {
            return Err(match parameter {
                "db" | "ssl" | "tls" => Parameter { name: parameter.to_owned(), problem: "needs a value" },
                _ => Malformed("a parameter is not of the form name=value"),
            });
        };
        let name = decode(name)?;
        if !(1..=40).contains(&name.len()) || !name.chars().all(is_name_char) {
            return Err(Malformed("invalid parameter name"));
        }
        let not_utf8 = |_| "has a percent-escape that is not UTF-8: write `%` as %25";
        let exact = || decode(value).map_err(not_utf8);
        // redis-rs reads the login for a socket as form data, in which `+` is a space.
        let set_login = |part| set(part, decode(&value.replace('+', " ")).map_err(not_utf8)?);
        let value = percent_decode_str(value).decode_utf8_lossy().to_ascii_lowercase();
        let result = match normalize(&name).as_str() {
            "db" | "database" | "defaultdatabase" | "virtualhost" => match value.parse() {
                Ok(database) => set(&mut self.database, database),
                Err(_) => Err("must be a number from 0 to 255"),
            },
            "ssl" | "tls" => boolean(&value).and_then(|tls| set(&mut self.tls, tls)),
            // Other clients have these options. They are accepted where they describe what this one always does.
            "sslcertreqs" | "sslcheckhostname" | "verifypeer" => {
                self.requires_tls = Some(name.clone());
                let verify =
                    matches!(&*value, "required" | "cert_required" | "full") || boolean(&value) == Ok(true);
                verify.then_some(()).ok_or(NO_INSECURE_TLS)
            }
            "skipverify" => (boolean(&value) == Ok(false)).then_some(()).ok_or(NO_INSECURE_TLS),
            "topology" => topology(&value).and_then(|topology| set(&mut self.topology, topology)),
            "replicas" => value
                .parse()
                .map_err(|_| "must be a number")
                .and_then(|count| set(&mut self.route.replicas, count)),
            "node" | "addr" => {
                seed(&value, self.port).map(|seed| self.route.seeds.push(seed)).ok_or("must be host:port")
            }
            // go-redis writes a Sentinel URL with the plain scheme, and sends its login to the Sentinels.
            "mastername"
                if self.topology.is_none() && (self.username.is_some() || self.password.is_some()) =>
            {
                Err("leaves open whose login precedes the host: use \
                     redis[s]-sentinel://[user:password@]host:port[/database]?sentinelServiceName=NAME, with the \
                     primary's login there and the Sentinels' in `sentinelUsername` and `sentinelPassword`")
            }
            "mastername" => set(&mut self.topology, Topology::Sentinel)
                .and_then(|()| set(&mut self.route.service, exact()?)),
            "sentinelservicename" | "sentinelmasterid" | "sentinelmastername" | "servicename" => {
                exact().and_then(|name| set(&mut self.route.service, name))
            }
            "sentinelusername" => exact().and_then(|user| set(&mut self.route.sentinel_user, user)),
            "sentinelpassword" => {
                exact().and_then(|password| set(&mut self.route.sentinel_password, password))
            }
            "user" | "pass" if self.is_socket && value.is_empty() => Ok(()),
            "user" if self.is_socket => set_login(&mut self.username),
            "pass" if self.is_socket => set_login(&mut self.password),
            // Connections use RESP2 regardless. The protocol does not affect what is stored.
            "protocol" if matches!(&*value, "2" | "resp2" | "3" | "resp3") => Ok(()),
            "protocol" => Err("must be 2, 3, resp2 or resp3"),
            other => match TUNING.iter().find(|kind| other.contains(*kind)) {
                // These characters suggest an unescaped password, or a second parameter after a wrong separator.
                Some(kind) if !value.contains(['@', '=']) && self.route.sentinel_password.is_none() => {
                    tracing::info!(parameter = %format_args!("*{kind}*"), "ignoring another client's URL parameter");
                    Ok(())
                }
                _ => Err(advice(other)),
            },
        };
        result.map_err(|problem| Parameter { name, problem })
    }
}

/// Removes the differences between `sentinel_password`, `sentinel-password` and `sentinelPassword`.
pub(super) fn normalize(name: &str) -> String {
    name.replace(['_', '-'], "").to_ascii_lowercase()
}

pub(super) fn is_login(name: &str) -> bool {
    matches!(&*normalize(name), "username" | "user" | "password" | "pass")
}

/// Says what to do about an unsupported parameter, given its normalized name. It never advises removal, which could
/// move the lock.
fn advice(name: &str) -> &'static str {
    let has = |words: &[&str]| words.iter().any(|word| name.contains(word));
    if is_login(name) {
        "is not supported: write user:password@ before the host (localhost for a socket)"
    } else if has(&["prefix", "namespace"]) {
        "is not supported: set it as the key prefix, outside the URL"
    } else if has(&["cert", "keyfile"]) || name.starts_with("sslca") {
        "is not supported: give certificates and keys as options, outside the URL"
    } else {
        "is not supported: if it selects the server or the database, write that as \
         redis[s]://[user:password@]host[:port][/database]; other parameters are `topology` and `replicas`"
    }
}

/// Sets an option, unless another part of the URL gave it a different value.
pub(super) fn set<T: PartialEq>(option: &mut Option<T>, value: T) -> Result<(), &'static str> {
    if option.as_ref().is_some_and(|earlier| *earlier != value) {
        return Err(
            "contradicts the scheme, the path or an earlier parameter: keep the value that the lock's other \
                    clients use",
        );
    }
    *option = Some(value);
    Ok(())
}

fn topology(value: &str) -> Result<Topology, &'static str> {
    let all = [Topology::Auto, Topology::Standalone, Topology::Sentinel, Topology::Cluster, Topology::Proxy];
    let found = all.into_iter().find(|topology| topology.to_string() == value);
    found.ok_or("must be auto, standalone, sentinel, cluster or proxy")
}

fn boolean(value: &str) -> Result<bool, &'static str> {
    match value {
        "true" | "yes" | "1" => Ok(true),
        "false" | "no" | "0" => Ok(false),
        _ => Err("must be true or false"),
    }
}
