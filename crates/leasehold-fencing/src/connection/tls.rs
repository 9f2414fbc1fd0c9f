//! TLS with rustls and the system's certificate authorities.

use std::sync::Arc;

use fred::error::{Error, ErrorKind};
use fred::rustls::client::{Resumption, Tls12Resumption};
use fred::rustls::crypto::{self, CryptoProvider};
use fred::rustls::{ClientConfig, RootCertStore};
use fred::types::config::{TlsConfig, TlsConnector};

pub(super) fn config() -> Result<TlsConfig, Error> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(fred::rustls_native_certs::load_native_certs().certs);
    if roots.is_empty() {
        let message =
            "this system has no CA certificates; install them, or set SSL_CERT_FILE to the server's CA";
        return Err(Error::new(ErrorKind::Tls, message));
    }
    let builder =
        ClientConfig::builder_with_provider(crypto_provider()).with_safe_default_protocol_versions()?;
    let mut config = builder.with_root_certificates(roots).with_no_client_auth();
    // Redis with `tls-session-caching no` refuses its own session tickets if it asks for client certificates. With TLS 1.2,
    // rustls would offer the same ticket for every later connection. With TLS 1.3, it uses each ticket once.
    config.resumption = Resumption::default().tls12_resumption(Tls12Resumption::SessionIdOnly);
    Ok(TlsConnector::from(config).into())
}

/// Returns the default provider of the process, or else that of the features. Installing one would make the
/// application's own call fail.
fn crypto_provider() -> Arc<CryptoProvider> {
    #[cfg(feature = "tls-aws-lc")]
    let built_in = crypto::aws_lc_rs::default_provider;
    #[cfg(not(feature = "tls-aws-lc"))]
    #[allow(deprecated, reason = "rustls 0.23.48 deprecated ring, but the application has selected it")]
    let built_in = crypto::ring::default_provider;
    CryptoProvider::get_default().cloned().unwrap_or_else(|| Arc::new(built_in()))
}
