//! The server's URL and TLS files. The library parses both.

use std::path::PathBuf;

use leasehold::{Client, ClientBuilder, ConnectionInfo};

use super::input::{self, FileOption};
use crate::exit::{self, Failure};
use crate::text::clean;

/// Files for TLS.
pub(super) struct Tls {
    pub(super) ca: Option<PathBuf>,
    pub(super) cert: Option<PathBuf>,
    pub(super) key: Option<PathBuf>,
}

/// A valid URL and the content of its TLS files.
pub(super) struct Address {
    url: String,
    authorities: Option<Vec<u8>>,
    /// The client's certificate chain and private key.
    identity: Option<(Vec<u8>, Vec<u8>)>,
    pub(super) info: ConnectionInfo,
}

impl Address {
    pub(super) fn builder(&self) -> ClientBuilder {
        let mut builder = Client::builder(&self.url);
        if let Some(pem) = &self.authorities {
            builder = builder.authorities(pem);
        }
        if let Some((chain, key)) = &self.identity {
            builder = builder.client_certificate(chain, key);
        }
        builder
    }
}

/// Whether the URL contains a password, even if the URL is malformed.
pub(super) fn has_password(url: &str) -> bool {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    // A password that was not encoded can have a slash or an `@` in it.
    let credentials = rest.rsplit_once('@').and_then(|(credentials, _)| credentials.split_once(':'));
    // Other clients accept `?password=`, `?sentinelPassword=`, `host,password=` and the like.
    let mut parameters =
        rest.split(['?', '&', ';', ',', '#']).skip(1).filter_map(|pair| pair.split_once('='));
    credentials.is_some_and(|(_, password)| !password.is_empty())
        || parameters.any(|(name, value)| {
            let name = name.to_ascii_lowercase();
            !value.is_empty() && (name.contains("pass") || name == "pwd" || name == "auth")
        })
}

fn config_error(message: String) -> Failure {
    Failure::new(exit::CONFIG, message)
}

/// As for `redis-cli`, a host name alone is enough. The library needs a scheme or a port.
fn with_scheme(url: &str) -> String {
    let url = clean(url);
    let scheme =
        if url.contains("://") || url.contains("unix:/") || url.starts_with('/') { "" } else { "redis://" };
    format!("{scheme}{url}")
}

/// Parses the URL, and reads no file. Errors never quote it, because it may contain a password.
pub(super) fn parse_url(url: &str) -> Result<ConnectionInfo, Failure> {
    if clean(url).is_empty() {
        return Err(config_error("the URL is empty".to_owned()));
    }
    ConnectionInfo::from_url(&with_scheme(url)).map_err(|error| config_error(error.to_string()))
}

/// Parses the URL, and reads its TLS files.
pub(super) fn parse(url: &str, tls: &Tls) -> Result<Address, Failure> {
    let mut info = parse_url(url)?;
    let mut authorities = None;
    let mut identity = None;
    if let Some(ca) = &tls.ca {
        let pem = authorities.insert(input::read(FileOption::CA, ca)?);
        info =
            info.with_authorities(pem).map_err(|error| config_error(format!("{}: {error}", ca.display())))?;
    }
    let unpaired = || config_error("--cert and --key must be given together".to_owned());
    if let Some(cert) = &tls.cert {
        let key = tls.key.as_ref().ok_or_else(unpaired)?;
        let pem = identity.insert((input::read(FileOption::CERT, cert)?, input::read(FileOption::KEY, key)?));
        info = info
            .with_client_certificate(&pem.0, &pem.1)
            .map_err(|error| config_error(format!("{} and {}: {error}", cert.display(), key.display())))?;
    }
    let config = info.to_fred_node_config().map_err(|error| config_error(format!("{error} (--ca)")))?;
    if config.tls.is_some() && tls.key.is_some() && tls.cert.is_none() {
        return Err(unpaired());
    }
    Ok(Address { url: with_scheme(url), authorities, identity, info })
}

#[cfg(test)]
mod tests {
    use fred::types::config::ServerConfig;

    use super::*;

    const NONE: Tls = Tls { ca: None, cert: None, key: None };

    fn host(url: &str) -> String {
        match parse(url, &NONE).unwrap().info.to_fred_config().unwrap().server {
            ServerConfig::Centralized { server } => format!("{}|{}", server.host, server.port),
            ServerConfig::Unix { path } => path.display().to_string(),
            _ => panic!("{url}"),
        }
    }

    #[test]
    fn parses_common_address_forms() {
        for (url, expected) in [
            ("redis://h", "h|6379"),
            ("valkey://u:p@h:7/3", "h|7"),
            ("h:7000", "h|7000"),
            ("localhost", "localhost|6379"),
            ("redis://[::1]:7", "::1|7"),
            ("/run/r.sock", "/run/r.sock"),
            ("unix:///run/r.sock", "/run/r.sock"),
            ("unix:/run/r.sock", "/run/r.sock"),
            ("redis+unix://u:p@localhost/run/r.sock", "/run/r.sock"),
        ] {
            assert_eq!(host(url), expected, "{url}");
        }
    }

    #[test]
    fn rejects_bad_urls_without_printing_the_password() {
        for (url, expected) in [
            ("redis-cluster://u:s3cret@h?shard=1", "`shard`"),
            ("redis-sentinel://h?sentinelServiceName=m&sentinelPassword=s3cret&pool=1", "%26"),
            ("http://u:s3cret@h", "unknown scheme"),
            ("redis://u:s3cret@h:port", "not understood"),
            ("", "is empty"),
        ] {
            let failure = parse(url, &NONE).err().unwrap();
            assert!(failure.text.contains(expected), "{}", failure.text);
            assert!(!failure.text.contains("s3cret"), "{}", failure.text);
            assert_eq!(failure.code, exit::CONFIG);
        }
    }

    #[test]
    fn detects_passwords_in_malformed_urls() {
        for url in [
            "redis://u:p@h",
            "redis://:p@h",
            "redis://u:p/x@y@h",
            "u:p@h",
            "redis+unix://u:p@localhost/s",
            "redis-sentinel://a,b?sentinelPassword=p#m",
        ] {
            assert!(has_password(url), "{url}");
        }
        for url in ["redis://h:6379", "redis://u@h", "h:7", "/run/a@b", "redis://u:@h"] {
            assert!(!has_password(url), "{url}");
        }
    }
}
