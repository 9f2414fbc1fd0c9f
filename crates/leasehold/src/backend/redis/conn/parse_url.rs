//! The URL parser. [`ConnectionInfo`](crate::ConnectionInfo) documents the syntax.
//!
//! Every part of a URL that could select a lock is either honoured or refused, because two clients could otherwise
//! lock in different places. Errors contain no part of the URL except the name of a parameter, because any other
//! part may be a misplaced password.

mod parts;
mod query;

use std::borrow::Cow;

use fred::types::config::{Config, ServerConfig};
use url::{ParseError, Position, Url};

use self::parts::{decode, seed, tcp};
use self::query::{NO_INSECURE_TLS, Options, is_login, normalize, set};
use super::endpoint_error::EndpointError::{self, Malformed, MalformedSentinel, Parameter};
use super::route::{Address, Route};
use crate::base::text::{QUOTES, clean};
use crate::types::Topology;

const DEFAULT_PORT: u16 = 6379;
const SENTINEL_PORT: u16 = 26379;

/// A parsed URL.
pub(super) struct Parsed {
    /// The server, credentials and database. TLS is not set up yet.
    pub(super) config: Config,
    pub(super) tls: bool,
    pub(super) route: Route,
}

pub(super) fn parse(input: &str) -> Result<Parsed, EndpointError> {
    let input = clean(input);
    let parsed = parse_clean(input);
    // An `@` in a password would make an option list look like a login, and the password's rest like a host.
    let is_suspect = parsed.is_err() || input.to_ascii_lowercase().contains(",password=");
    match other_syntax(input) {
        Some(error) if is_suspect => Err(error),
        _ => parsed,
    }
}

/// Recognizes the addresses of other clients that are not a single URL, or that lack a setting.
fn other_syntax(input: &str) -> Option<EndpointError> {
    let (scheme, rest) = input.split_once("://").unwrap_or(("", input));
    // StackExchange.Redis writes `host:port,name=value`.
    let has_options =
        rest.split_once('=').and_then(|(start, _)| start.rsplit_once(',')).is_some_and(|(hosts, name)| {
            hosts.split(',').all(|host| seed(host, DEFAULT_PORT).is_some())
                && name.trim().chars().all(|c| c.is_ascii_alphabetic())
        });
    if scheme.eq_ignore_ascii_case("sentinel") {
        // Celery has the name of the primary in a separate setting.
        Some(MalformedSentinel("the scheme is sentinel://"))
    } else if has_options && normalize(rest).contains("servicename=") {
        Some(MalformedSentinel("options follow the host after commas; `defaultDatabase` is the database"))
    } else if has_options {
        Some(Malformed("options follow the host after commas; `defaultDatabase` is the database"))
    } else if [",redis", ";redis", ",valkey", ";valkey"].iter().any(|next| rest.contains(next))
        && rest.contains("://")
    {
        Some(Malformed(
            "it is a list of URLs; write the nodes of a cluster as host:port,host:port in one URL",
        ))
    } else {
        None
    }
}

fn parse_clean(input: &str) -> Result<Parsed, EndpointError> {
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
    if let Some((scheme @ ("unix" | "redis+unix" | "valkey+unix"), path)) = input.split_once(":/")
        && !path.starts_with('/')
    {
        return parse_clean(&format!("{scheme}:///{path}"));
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
        Parameter { .. }
            if url.query().is_some_and(|query| normalize(query).contains("sentinelpassword=")) =>
        {
            Malformed("a parameter is invalid, or `sentinelPassword` has an `&` that is not written as %26")
        }
        Parameter { ref name, .. } if is_login(name) => error,
        Parameter { .. } if url.query_pairs().any(|(name, _)| normalize(&name) == "pass") => {
            Malformed("a parameter is invalid, or `pass` has an `&` that is not written as %26")
        }
        // An unescaped `/`, `?` or `#` ends a password early, and its rest is read as a path or a parameter name.
        Malformed(_) | MalformedSentinel(_) | Parameter { .. } if has_stray_at_sign(&url) => {
            EndpointError::Unescaped
        }
        error => error,
    })
}

/// Whether a `/`, `?` or `#` ends the login before its `@`, in a URL that could not be parsed.
fn has_cut_login(url: &str) -> bool {
    let (scheme, rest) = url.split_once("://").unwrap_or_default();
    rest.split_once(['/', '?', '#']).is_some_and(|(authority, rest)| {
        // A socket's path may contain an `@`.
        rest.contains('@') && !(is_socket(scheme) && authority.ends_with('@'))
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
    let start = if is_socket(url.scheme()) { Position::AfterPath } else { Position::BeforePath };
    url[start..].contains('@')
}

fn is_socket(scheme: &str) -> bool {
    scheme.ends_with("unix") || scheme.ends_with("socket")
}

fn from_url(url: &Url, more_hosts: Option<&str>) -> Result<Parsed, EndpointError> {
    let scheme = if matches!(url.scheme(), "unix" | "socket") { "redis+unix" } else { url.scheme() };
    let (family, kind) = scheme.split_once(['+', '-']).unwrap_or((scheme, ""));
    let tls_scheme = match family {
        "redis" | "valkey" => matches!(kind, "ssl" | "tls"),
        "rediss" | "valkeys" => true,
        _ => return Err(Malformed("unknown scheme")),
    };
    let (topology, port) = match kind {
        "" | "ssl" | "tls" | "unix" | "socket" => (None, DEFAULT_PORT),
        "cluster" => (Some(Topology::Cluster), DEFAULT_PORT),
        "sentinel" => (Some(Topology::Sentinel), SENTINEL_PORT),
        _ => return Err(Malformed("unknown scheme")),
    };
    let mut route = Route::default();
    let (server, database) = if is_socket(kind) {
        (socket(&socket_path(url)?)?, None)
    } else {
        let first = tcp(url, port)?;
        route.seeds.push(Address::new(&first.host, first.port));
        let path = url.path().trim_matches('/');
        let database = if kind == "sentinel" {
            sentinel_path(path, &mut route)?
        } else {
            database(path).map_err(Malformed)?
        };
        (ServerConfig::new_centralized(first.host, first.port), database)
    };
    for host in more_hosts.into_iter().flat_map(|hosts| hosts.split(',')) {
        route.seeds.push(seed(host, port).ok_or(Malformed("invalid host"))?);
    }
    match url.fragment().filter(|fragment| !fragment.is_empty()) {
        Some(name) if kind == "sentinel" && !name.contains('@') => {
            set(&mut route.service, decode(name)?)
                .map_err(|_| MalformedSentinel("the path and `#` name different primaries"))?;
        }
        Some("insecure") => return Err(Parameter { name: "#insecure".to_owned(), problem: NO_INSECURE_TLS }),
        Some(_) => {
            return Err(Malformed(
                "only a Sentinel URL may end in `#` and a name; write any other `#` as %23",
            ));
        }
        None => {}
    }
    let credential = |encoded| decode(encoded).map(|value| (!value.is_empty()).then_some(value));
    let mut options = Options {
        database,
        tls: tls_scheme.then_some(true),
        requires_tls: None,
        topology,
        port,
        is_socket: is_socket(kind),
        username: credential(url.username())?,
        password: credential(url.password().unwrap_or_default())?,
        route,
    };
    for parameter in url.query().unwrap_or_default().split('&').filter(|parameter| !parameter.is_empty()) {
        options.apply(parameter)?;
    }
    let tls = options.tls.unwrap_or(false);
    if let (Some(name), false) = (options.requires_tls, tls) {
        return Err(Parameter { name, problem: "needs TLS: begin the URL with rediss://" });
    } else if tls && is_socket(kind) {
        return Err(Malformed("TLS through a Unix socket: use neither rediss:// nor `ssl` with it"));
    }
    let Options { username, password, database, topology, route, .. } = options;
    let config = Config { server, username, password, database, ..Config::default() };
    Ok(Parsed { config, tls, route: Route { topology: topology.unwrap_or_default(), ..route } })
}

fn database(path: &str) -> Result<Option<u8>, &'static str> {
    match path {
        "" => Ok(None),
        number => number.parse().map(Some).map_err(|_| "the path must be a database, /0 to /255"),
    }
}

/// Parses `database`, `name` or `name/database`. A number alone is a database.
fn sentinel_path(path: &str, route: &mut Route) -> Result<Option<u8>, EndpointError> {
    // With an `@`, the path is the rest of a password, and a name would appear in errors.
    if path.contains('@') || path.chars().all(|c| c.is_ascii_digit() || matches!(c, '+' | '-')) {
        return database(path).map_err(MalformedSentinel);
    }
    let (name, number) = path.split_once('/').unwrap_or((path, ""));
    route.service = Some(decode(name)?);
    database(number).map_err(|_| MalformedSentinel("the path must be /NAME, /database or /NAME/database"))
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
    Err(EndpointError::NeedsFeature { what: "Unix sockets", feature: "`unix-sockets`" })
}

#[cfg(test)]
mod tests;
