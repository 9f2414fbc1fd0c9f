//! The URL parser. [`ConnectionInfo`](crate::ConnectionInfo) documents the syntax.
//!
//! Every part of a URL is either honoured or refused, because two clients that read one URL differently would
//! lock in different places. Errors contain no part of the URL except the name of a parameter, because any other
//! part may be a misplaced password.

use std::borrow::Cow;

use fred::types::config::{Config, ServerConfig};
use percent_encoding::percent_decode_str;
use url::{Host, ParseError, Position, Url};

use super::endpoint_error::EndpointError::{self, Malformed, Parameter, Unsupported};

const DEFAULT_PORT: u16 = 6379;

/// A parsed URL.
pub(super) struct Parsed {
    /// The server, credentials and database. TLS is not set up yet.
    pub(super) config: Config,
    pub(super) tls: bool,
}

pub(super) fn parse(input: &str) -> Result<Parsed, EndpointError> {
    if input.starts_with('/') {
        // A path is literal, so these parameters would become part of the file name.
        if input.split_once('?').is_some_and(|(_, query)| query.contains('=')) {
            return Err(Malformed("a bare socket path takes no parameters: put redis+unix:// before it"));
        }
        return Ok(Parsed { config: Config { server: socket(input)?, ..Config::default() }, tls: false });
    }
    let has_scheme = input.contains("://");
    let input = if has_scheme { Cow::from(input) } else { format!("redis://{input}").into() };
    let url = Url::parse(&input).map_err(|error| match error {
        ParseError::InvalidPort if input.contains('@') => EndpointError::Unescaped,
        ParseError::InvalidPort => Malformed("invalid port"),
        ParseError::EmptyHost => Malformed("no host; use localhost for a socket with credentials"),
        ParseError::RelativeUrlWithoutBase => Malformed("unknown scheme"),
        _ => Malformed("invalid host"),
    })?;
    // A value without scheme and port may be a password in the wrong variable.
    // As a host name, it would reach DNS and the logs.
    if !has_scheme && url.port().is_none() {
        return Err(Malformed("no scheme"));
    }
    from_url(&url).map_err(|error| match error {
        Parameter { ref name, .. } if matches!(&**name, "username" | "user" | "password" | "pass") => error,
        // An unescaped `/`, `?` or `#` ends a password early, and its rest is read as a path or a parameter name.
        Malformed(_) | Parameter { .. } if has_stray_at_sign(&url) => EndpointError::Unescaped,
        error => error,
    })
}

/// Whether an `@` follows the host, other than in a socket path, where it is common.
fn has_stray_at_sign(url: &Url) -> bool {
    let start = if url.scheme().ends_with("unix") { Position::AfterPath } else { Position::BeforePath };
    url[start..].contains('@')
}

fn from_url(url: &Url) -> Result<Parsed, EndpointError> {
    let scheme = if url.scheme() == "unix" { "redis+unix" } else { url.scheme() };
    let (family, kind) = scheme.split_once(['+', '-']).unwrap_or((scheme, ""));
    let tls_scheme = match family {
        "redis" | "valkey" => false,
        "rediss" | "valkeys" => true,
        _ => return Err(Malformed("unknown scheme")),
    };
    let (server, database) = match kind {
        "" => (tcp(url)?, path_database(url)?),
        "unix" => (socket(&socket_path(url)?)?, None),
        "cluster" => return Err(Unsupported("cluster")),
        "sentinel" => return Err(Unsupported("Sentinel")),
        _ => return Err(Malformed("unknown scheme")),
    };
    if url.fragment().is_some_and(|fragment| !fragment.is_empty()) {
        return Err(Malformed("nothing may follow `#`: remove it, or write it as %23"));
    }
    let mut options = Options { database, tls: tls_scheme.then_some(true), requires_tls: None };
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
    Ok(Parsed { config, tls })
}

/// The settings that query parameters can affect. `None` means not specified so far.
struct Options {
    database: Option<u8>,
    tls: Option<bool>,
    /// The name of a parameter that is meaningless without TLS.
    requires_tls: Option<String>,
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
            "protocol" if matches!(&*value, "2" | "resp2") => Ok(()),
            "protocol" => Err("can only be 2: remove it"),
            "username" | "user" | "password" | "pass" => {
                Err("is not supported: write user:password@ before the host (localhost for a socket)")
            }
            _ => Err("is not supported: remove it (`db` and `ssl` are supported)"),
        };
        result.map_err(|problem| Parameter { name, problem })
    }
}

/// Sets an option, unless another part of the URL gave it a different value.
fn set<T: Copy + PartialEq>(option: &mut Option<T>, value: T) -> Result<(), &'static str> {
    if *option.get_or_insert(value) == value {
        Ok(())
    } else {
        Err("contradicts the scheme, the path or an earlier parameter: remove one of them")
    }
}

fn boolean(value: &str) -> Result<bool, &'static str> {
    match value {
        "true" | "yes" | "1" => Ok(true),
        "false" | "no" | "0" => Ok(false),
        _ => Err("must be true or false"),
    }
}

fn tcp(url: &Url) -> Result<ServerConfig, EndpointError> {
    let host = match url.host() {
        None => return Err(Malformed("no host")),
        // The `url` crate allows nearly anything here, such as `host,password=secret`.
        Some(Host::Domain(name)) if !name.chars().all(is_name_char) => return Err(Malformed("invalid host")),
        Some(host) => host.to_string(),
    };
    Ok(ServerConfig::new_centralized(host, url.port().unwrap_or(DEFAULT_PORT)))
}

fn path_database(url: &Url) -> Result<Option<u8>, EndpointError> {
    match url.path().strip_prefix('/').unwrap_or_default() {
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
