//! Parses a URL with fred's parser, and refuses it if the lock client would reach other data or use more encryption.
//!
//! No error quotes a part of the URL, because any part may be a misplaced password.

mod hosts;
mod parameters;

use fred::error::{Error, ErrorKind};
use fred::types::config::Config;
use url::Url;

use self::parameters::{SENTINEL_FORM, database_advice};

const USUAL_FORM: &str = "write redis[s]://[user:password@]host:port[/database], \
                          redis[s]-cluster://host:port,host:port or redis+unix:///path";

pub(crate) fn parse_url(url: &str) -> Result<Config, Error> {
    let (url, further_hosts) = hosts::split(url);
    // fred uses the same parser, so both see the scheme in lower case and without white space.
    let url = Url::parse(&url).map_err(|error| invalid(&format!("{error}; {USUAL_FORM}")))?;
    let suffix = ["redis", "valkey"].iter().find_map(|product| url.scheme().strip_prefix(product));
    let mut config = match suffix {
        Some("s" | "s-cluster" | "s-sentinel") => with_tls(&url),
        Some("" | "-cluster" | "-sentinel") => parse_with_fred(url.as_str()),
        Some("+unix") => with_socket(&url),
        _ => Err(invalid(
            "the scheme is unknown; write redis://, redis-cluster://, redis-sentinel:// or redis+unix://, and rediss \
             for TLS",
        )),
    }?;
    hosts::complete(&mut config.server, &further_hosts).map_err(invalid)?;
    // fred ignores the path of a cluster's URL, whereas the lock client selects that database on Valkey.
    if config.server.is_clustered() && !url.path().trim_matches(['/', '0']).is_empty() {
        return Err(invalid(&format!(
            "the path cannot select a cluster's database; {}",
            database_advice(&config.server)
        )));
    }
    parameters::check(&url, &config).map_err(|cause| invalid(&cause))?;
    Ok(config)
}

fn with_socket(url: &Url) -> Result<Config, Error> {
    if url.path().contains('%') {
        return Err(invalid("fred does not decode a socket's path; pass it to `connect` in a `Config`"));
    }
    Config::from_url(url.as_str()).map_err(|error| {
        if error.details().starts_with("Missing unix-socket feature") {
            Error::new(
                ErrorKind::Config,
                "the URL names a Unix socket; enable the feature `unix-sockets` of fred",
            )
        } else {
            error
        }
    })
}

/// fred gets the plain scheme. Otherwise it would install a crypto provider for the whole process, or panic if two are
/// enabled.
#[cfg(any(feature = "tls-ring", feature = "tls-aws-lc"))]
fn with_tls(url: &Url) -> Result<Config, Error> {
    let text = url.as_str();
    let after_product = text.strip_prefix("rediss").or(text.strip_prefix("valkeys")).unwrap_or_default();
    let mut config = parse_with_fred(&format!("redis{after_product}"))?;
    config.tls = Some(super::tls::config()?);
    Ok(config)
}

/// The application may have enabled one of fred's own TLS features.
#[cfg(not(any(feature = "tls-ring", feature = "tls-aws-lc")))]
fn with_tls(url: &Url) -> Result<Config, Error> {
    // rustls panics if two crypto providers are enabled and none is installed. The remedy is the same.
    let config = std::panic::catch_unwind(|| parse_with_fred(url.as_str())).ok().transpose()?;
    let message =
        "the URL asks for TLS; enable the feature `tls`, `tls-ring` or `tls-aws-lc` of leasehold-fencing";
    config.filter(Config::uses_tls).ok_or_else(|| Error::new(ErrorKind::Config, message))
}

fn parse_with_fred(url: &str) -> Result<Config, Error> {
    Config::from_url(url).map_err(|error| match error.kind() {
        // fred quotes a malformed parameter after a colon.
        ErrorKind::Config | ErrorKind::Parse => {
            let cause = error.details().split(": ").next().unwrap_or_default().trim_end_matches('.');
            let form = if url.contains("-sentinel://") { SENTINEL_FORM } else { USUAL_FORM };
            invalid(&format!("{cause}; {form}"))
        }
        _ => error,
    })
}

fn invalid(cause: &str) -> Error {
    Error::new(ErrorKind::Config, format!("invalid URL: {cause}"))
}

#[cfg(all(test, unix))]
mod tests;
