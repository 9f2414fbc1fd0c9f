//! Parses a URL with fred's parser, and prevents its fallback to plain TCP when TLS is unavailable.

use fred::error::{Error, ErrorKind};
use fred::types::config::Config;
use url::Url;

/// Returns a configuration that has TLS if `url` asks for it. No error quotes the URL, which may contain a password.
pub(crate) fn parse_url(url: &str) -> Result<Config, Error> {
    // fred uses the same parser, so both see the scheme in lower case and without white space.
    let url = Url::parse(url)
        .map_err(|error| invalid(&format!("{error}; write redis://user:password@host:port")))?;
    // The lock client accepts this parameter. fred ignores it, and would write to another database.
    if url.query_pairs().any(|(name, value)| name == "db" && value != "0") {
        return Err(invalid(
            "the parameter `db` is not supported; put the database in the path, as in redis://host/1",
        ));
    }
    let suffix = ["redis", "valkey"].iter().find_map(|product| url.scheme().strip_prefix(product));
    match suffix {
        Some("s" | "s-cluster" | "s-sentinel") => with_tls(&url),
        Some("" | "-cluster" | "-sentinel" | "+unix") if has_tls_parameter(&url) => {
            Err(invalid("a parameter cannot select TLS; remove it, and write rediss:// for TLS"))
        }
        Some("" | "-cluster" | "-sentinel" | "+unix") => parse_with_fred(url.as_str()),
        _ => Err(invalid("the scheme is unknown; write redis://, or rediss:// for TLS")),
    }
}

/// Other clients accept parameters such as `ssl=true`, which fred ignores.
fn has_tls_parameter(url: &Url) -> bool {
    url.query_pairs().any(|(name, value)| {
        matches!(&*name.to_ascii_lowercase(), "ssl" | "tls") && !value.eq_ignore_ascii_case("false")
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
            invalid(error.details().split(": ").next().unwrap_or_default())
        }
        _ => error,
    })
}

fn invalid(cause: &str) -> Error {
    Error::new(ErrorKind::Config, format!("invalid URL: {cause}"))
}
