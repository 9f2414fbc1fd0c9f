//! The URL parser. [`ConnectionInfo`](crate::ConnectionInfo) documents the syntax.
//!
//! Every part of a URL is either honoured or refused, because two clients that read one URL differently would
//! lock in different places. Errors contain no part of the URL except the name of a parameter, because any other
//! part may be a misplaced password.

use std::borrow::Cow;

use fred::types::config::{Config, ServerConfig};
use percent_encoding::percent_decode_str;
use url::{Host, ParseError, Position, Url};

use super::endpoint_error::EndpointError::{self, Malformed, Parameter};
use super::route::{Address, Route};
use crate::types::Topology;

const DEFAULT_PORT: u16 = 6379;
const SENTINEL_PORT: u16 = 26379;
const QUOTES: [char; 2] = ['"', '\''];

/// A parsed URL.
pub(super) struct Parsed {
    /// The server, credentials and database. TLS is not set up yet.
    pub(super) config: Config,
    pub(super) tls: bool,
    pub(super) route: Route,
}

pub(super) fn parse(input: &str) -> Result<Parsed, EndpointError> {
    let input = clean(input);
    if input.starts_with('/') {
        // A path is literal, so these parameters would become part of the file name.
        if input.split_once('?').is_some_and(|(_, query)| query.contains('=')) {
            return Err(Malformed("a bare socket path takes no parameters: put redis+unix:// before it"));
        }
        let config = Config { server: socket(input)?, ..Config::default() };
        return Ok(Parsed { config, tls: false, route: Route::default() });
    }
    // The `url` crate drops these, which would join two lines into one host name or password.
    if input.contains(['\t', '\r', '\n']) {
        return Err(Malformed("it contains a line break or a tab"));
    } else if input.starts_with(QUOTES) {
        return Err(Malformed("it begins with a quote that is not closed at its end"));
    }
    let has_scheme = input.contains("://");
    let input = if has_scheme { Cow::from(input) } else { format!("redis://{input}").into() };
    let (first, more_hosts) = split_hosts(&input);
    let url = Url::parse(&first).map_err(|error| match error {
        ParseError::InvalidPort if input.contains('@') => EndpointError::Unescaped,
        ParseError::InvalidPort => Malformed("invalid port"),
        ParseError::RelativeUrlWithoutBase => Malformed("unknown scheme"),
        _ if has_cut_login(&input) => EndpointError::Unescaped,
        ParseError::EmptyHost => Malformed("no host; use localhost for a socket with credentials"),
        _ => Malformed("invalid host"),
    })?;
    // A value without scheme and port may be a password in the wrong variable.
    // As a host name, it would reach DNS and the logs.
    if !has_scheme && url.port().is_none() {
        return Err(if has_stray_at_sign(&url) { EndpointError::Unescaped } else { Malformed("no scheme") });
    }
    from_url(&url, more_hosts).map_err(|error| match error {
        // An unescaped `&` ends this password early, and its rest is read as the name of a parameter.
        Parameter { .. } if url.query().is_some_and(|query| query.contains("sentinelPassword=")) => {
            Malformed("a parameter is invalid, or `sentinelPassword` has an `&` that is not written as %26")
        }
        Parameter { ref name, .. } if matches!(&**name, "username" | "user" | "password" | "pass") => error,
        // An unescaped `/`, `?` or `#` ends a password early, and its rest is read as a path or a parameter name.
        Malformed(_) | Parameter { .. } if has_stray_at_sign(&url) => EndpointError::Unescaped,
        error => error,
    })
}

/// Removes what an environment file or an editor leaves around a value: white space, a byte order mark and quotes.
fn clean(input: &str) -> &str {
    let is_padding = |c: char| c.is_whitespace() || c == '\u{feff}';
    let input = input.trim_matches(is_padding);
    let unquoted = QUOTES.iter().find_map(|quote| input.strip_prefix(*quote)?.strip_suffix(*quote));
    unquoted.map_or(input, |inner| inner.trim_matches(is_padding))
}

/// Whether a `/`, `?` or `#` ends the login before its `@`, in a URL that could not be parsed.
fn has_cut_login(url: &str) -> bool {
    let (scheme, rest) = url.split_once("://").unwrap_or_default();
    rest.split_once(['/', '?', '#']).is_some_and(|(authority, rest)| {
        // A socket's path may contain an `@`.
        rest.contains('@') && !(scheme.ends_with("unix") && authority.ends_with('@'))
    })
}

/// Returns the URL with only its first host, and the other hosts of a list such as `a:1,b:2`.
fn split_hosts(url: &str) -> (String, Option<&str>) {
    let start = url.find("://").map_or(0, |scheme| scheme + 3);
    let end = url[start..].find(['/', '?', '#']).map_or(url.len(), |length| start + length);
    let hosts = url[start..end].rfind('@').map_or(start, |login| start + login + 1);
    match url[hosts..end].split_once(',') {
        Some((first, more)) => (format!("{}{first}{}", &url[..hosts], &url[end..]), Some(more)),
        None => (url.to_owned(), None),
    }
}

/// Whether an `@` follows the host, other than in a socket path, where it is common.
fn has_stray_at_sign(url: &Url) -> bool {
    let start = if url.scheme().ends_with("unix") { Position::AfterPath } else { Position::BeforePath };
    url[start..].contains('@')
}

fn from_url(url: &Url, more_hosts: Option<&str>) -> Result<Parsed, EndpointError> {
    let scheme = if url.scheme() == "unix" { "redis+unix" } else { url.scheme() };
    let (family, kind) = scheme.split_once(['+', '-']).unwrap_or((scheme, ""));
    let tls_scheme = match family {
        "redis" | "valkey" => false,
        "rediss" | "valkeys" => true,
        _ => return Err(Malformed("unknown scheme")),
    };
    let (topology, port) = match kind {
        "" | "unix" => (None, DEFAULT_PORT),
        "cluster" => (Some(Topology::Cluster), DEFAULT_PORT),
        "sentinel" => (Some(Topology::Sentinel), SENTINEL_PORT),
        _ => return Err(Malformed("unknown scheme")),
    };
    let mut route = Route::default();
    let (server, database) = if kind == "unix" {
        (socket(&socket_path(url)?)?, None)
    } else {
        let first = tcp(url, port)?;
        route.seeds.push(Address::new(&first.host, first.port));
        (ServerConfig::new_centralized(first.host, first.port), path_database(url)?)
    };
    for host in more_hosts.into_iter().flat_map(|hosts| hosts.split(',')) {
        route.seeds.push(seed(host, port).ok_or(Malformed("invalid host"))?);
    }
    match url.fragment().filter(|fragment| !fragment.is_empty()) {
        Some(name) if kind == "sentinel" && !name.contains('@') => route.service = Some(decode(name)?),
        Some(_) => return Err(Malformed("nothing may follow `#`: remove it, or write it as %23")),
        None => {}
    }
    let mut options =
        Options { database, tls: tls_scheme.then_some(true), requires_tls: None, topology, port, route };
    for parameter in url.query().unwrap_or_default().split('&').filter(|parameter| !parameter.is_empty()) {
        options.apply(parameter)?;
    }
    let tls = options.tls.unwrap_or(false);
    if let (Some(name), false) = (options.requires_tls, tls) {
        return Err(Parameter { name, problem: "needs TLS: begin the URL with rediss://" });
    } else if tls && kind == "unix" {
        return Err(Malformed("TLS through a Unix socket: use neither rediss:// nor `ssl` with it"));
    }
    let credential = |encoded| decode(encoded).map(|value| (!value.is_empty()).then_some(value));
    let config = Config {
        server,
        username: credential(url.username())?,
        password: credential(url.password().unwrap_or_default())?,
        database: options.database,
        ..Config::default()
    };
    Ok(Parsed {
        config,
        tls,
        route: Route { topology: options.topology.unwrap_or_default(), ..options.route },
    })
}

/// The settings that query parameters can affect. `None` means not specified so far.
struct Options {
    database: Option<u8>,
    tls: Option<bool>,
    /// The name of a parameter that is meaningless without TLS.
    requires_tls: Option<String>,
    topology: Option<Topology>,
    /// The port of a seed that has none.
    port: u16,
    route: Route,
}

impl Options {
    /// Applies one `name=value` pair.
    fn apply(&mut self, parameter: &str) -> Result<(), EndpointError> {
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
        let exact = || decode(value).map_err(|_| "has a percent-escape that is not UTF-8: write `%` as %25");
        let value = percent_decode_str(value).decode_utf8_lossy().to_ascii_lowercase();
        let result = match name.as_str() {
            "db" => match value.parse() {
                Ok(database) => set(&mut self.database, database),
                Err(_) => Err("must be a number from 0 to 255"),
            },
            "ssl" | "tls" => boolean(&value).and_then(|tls| set(&mut self.tls, tls)),
            // Other clients have these options. They are accepted where they describe what this one always does.
            "ssl_cert_reqs" | "ssl_check_hostname" => {
                self.requires_tls = Some(name.clone());
                let verify = matches!(&*value, "required" | "cert_required") || boolean(&value) == Ok(true);
                verify
                    .then_some(())
                    .ok_or("cannot turn verification off: trust the server's authority instead")
            }
            "topology" => topology(&value).and_then(|topology| set(&mut self.topology, topology)),
            "replicas" => match value.parse() {
                Ok(count @ 1..) => set(&mut self.route.replicas, count),
                _ => Err("must be a number, at least 1"),
            },
            "node" => {
                seed(&value, self.port).map(|seed| self.route.seeds.push(seed)).ok_or("must be host:port")
            }
            "sentinelServiceName" | "sentinelMasterId" => {
                exact().and_then(|name| set(&mut self.route.service, name))
            }
            "sentinelUsername" => exact().and_then(|user| set(&mut self.route.sentinel_user, user)),
            "sentinelPassword" => {
                exact().and_then(|password| set(&mut self.route.sentinel_password, password))
            }
            "protocol" if matches!(&*value, "2" | "resp2") => Ok(()),
            "protocol" => Err("can only be 2: remove it"),
            "username" | "user" | "password" | "pass" => {
                Err("is not supported: write user:password@ before the host (localhost for a socket)")
            }
            _ => Err("is not supported: remove it (`db`, `ssl`, `topology` and `replicas` are supported)"),
        };
        result.map_err(|problem| Parameter { name, problem })
    }
}

/// Sets an option, unless another part of the URL gave it a different value.
fn set<T: PartialEq>(option: &mut Option<T>, value: T) -> Result<(), &'static str> {
    if option.as_ref().is_some_and(|earlier| *earlier != value) {
        return Err("contradicts the scheme, the path or an earlier parameter: remove one of them");
    }
    *option = Some(value);
    Ok(())
}

fn topology(value: &str) -> Result<Topology, &'static str> {
    let all = [Topology::Auto, Topology::Standalone, Topology::Sentinel, Topology::Cluster, Topology::Proxy];
    let found = all.into_iter().find(|topology| topology.to_string() == value);
    found.ok_or("must be auto, standalone, sentinel, cluster or proxy")
}

/// Parses `host[:port]`.
fn seed(text: &str, port: u16) -> Option<Address> {
    let text = Some(text.trim()).filter(|text| !text.contains(['/', '?', '#', '@']))?;
    let Address { host, port } = tcp(&Url::parse(&format!("redis://{text}")).ok()?, port).ok()?;
    Some(Address::new(&host, port))
}

fn boolean(value: &str) -> Result<bool, &'static str> {
    match value {
        "true" | "yes" | "1" => Ok(true),
        "false" | "no" | "0" => Ok(false),
        _ => Err("must be true or false"),
    }
}

fn tcp(url: &Url, default_port: u16) -> Result<Address, EndpointError> {
    let host = match url.host() {
        None => return Err(Malformed("no host")),
        // The `url` crate allows nearly anything here, such as `host,password=secret`.
        Some(Host::Domain(name)) if !name.chars().all(is_name_char) => return Err(Malformed("invalid host")),
        Some(host) => host.to_string(),
    };
    Ok(Address { host, port: url.port().unwrap_or(default_port) })
}

fn path_database(url: &Url) -> Result<Option<u8>, EndpointError> {
    match url.path().trim_matches('/') {
        "" => Ok(None),
        number => number.parse().map(Some).map_err(|_| Malformed("the path must be a database, /0 to /255")),
    }
}

/// The host of a socket URL is ignored: the URL syntax requires one after credentials.
fn socket_path(url: &Url) -> Result<String, EndpointError> {
    let path = url.path();
    if path.contains("@localhost/") || (path.contains('@') && url.port().is_some()) {
        Err(EndpointError::Unescaped)
    } else if path.starts_with('/') {
        decode(path)
    } else {
        Err(Malformed("no socket path"))
    }
}

#[cfg(feature = "unix-sockets")]
#[expect(clippy::unnecessary_wraps, reason = "fails without the feature")]
fn socket(path: &str) -> Result<ServerConfig, EndpointError> {
    Ok(ServerConfig::Unix { path: path.into() })
}

#[cfg(not(feature = "unix-sockets"))]
fn socket(_path: &str) -> Result<ServerConfig, EndpointError> {
    Err(EndpointError::NeedsFeature { what: "Unix sockets", feature: "unix-sockets" })
}

fn decode(encoded: &str) -> Result<String, EndpointError> {
    let decoded = percent_decode_str(encoded).decode_utf8();
    decoded.map(Cow::into_owned).map_err(|_| Malformed("a percent-escape is not UTF-8: write `%` as %25"))
}

fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_')
}

#[cfg(test)]
mod tests;
