//! TLS with rustls. The crypto provider is selected explicitly, because rustls panics instead of choosing one if
//! another crate links a second provider.
//!
//! The errors of the PEM parser quote their input, which may be a private key, so they are never passed on.

use std::sync::{Arc, OnceLock};

use fred::rustls::client::{Resumption, Tls12Resumption, WebPkiServerVerifier};
use fred::rustls::crypto::{self, CryptoProvider};
use fred::rustls::pki_types::pem::{self, PemObject};
use fred::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use fred::rustls::{self, ClientConfig, RootCertStore};
use fred::types::config::{TlsConfig, TlsConnector};

use super::endpoint_error::EndpointError;
use super::verifier::Verifier;

/// The trusted certificate authorities and the client certificate.
#[derive(Clone, Default)]
pub(super) struct Settings {
    /// `None` selects the system's authorities. They are loaded when connecting, so that a system without any
    /// can still be given its own.
    trust: Option<Arc<Trust>>,
    identity: Option<Arc<Identity>>,
    /// A certificate may list this name instead of the server's.
    other_name: Option<ServerName<'static>>,
    /// Shared by all clones, because loading the system's authorities is slow.
    system: Arc<OnceLock<Arc<Trust>>>,
    /// Shared by all clones with the same settings, so that they resume each other's sessions.
    cached: Arc<OnceLock<TlsConfig>>,
}

struct Trust {
    roots: Arc<RootCertStore>,
    /// The user's certificates. The server may present one of them as its own.
    certificates: Vec<CertificateDer<'static>>,
}

struct Identity {
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
}

impl Settings {
    /// Trusts exactly the authorities and self-signed certificates in `pem`.
    pub(super) fn set_authorities(&mut self, pem: &[u8]) -> Result<(), EndpointError> {
        const WHAT: &str = "the CA certificates";
        let mut roots = RootCertStore::empty();
        let certificates = certificates(pem).map_err(|cause| unusable(WHAT, cause))?;
        for certificate in &certificates {
            roots.add(certificate.clone()).map_err(|_| unusable(WHAT, NOT_X509))?;
        }
        self.trust = Some(Arc::new(Trust { roots: Arc::new(roots), certificates }));
        self.cached = Arc::default();
        Ok(())
    }

    /// Presents the certificate chain in `chain` to the server.
    pub(super) fn set_identity(&mut self, chain: &[u8], key: &[u8]) -> Result<(), EndpointError> {
        let identity = Identity {
            chain: certificates(chain).map_err(|cause| unusable("the client certificate", cause))?,
            key: private_key(key).map_err(|cause| unusable("the private key", cause))?,
        };
        // Reports a mismatched key now instead of when connecting.
        client_config(&Trust::roots_only(RootCertStore::empty()), Some(&identity), None)?;
        self.identity = Some(Arc::new(identity));
        self.cached = Arc::default();
        Ok(())
    }

    /// Returns settings that also accept a certificate for `host`.
    pub(super) fn also_accepting(&self, host: &str) -> Self {
        Self { other_name: host.to_owned().try_into().ok(), cached: Arc::default(), ..self.clone() }
    }

    pub(super) fn config(&self) -> Result<TlsConfig, EndpointError> {
        if let Some(config) = self.cached.get() {
            return Ok(config.clone());
        }
        let trust = if let Some(trust) = self.trust.as_ref().or(self.system.get()) {
            trust
        } else {
            let loaded = system_roots()?;
            self.system.get_or_init(|| loaded)
        };
        let mut config = client_config(trust, self.identity.as_deref(), self.other_name.clone())?;
        // Redis with `tls-session-caching no` refuses its own session tickets if it asks for client certificates. With TLS 1.2,
        // rustls would offer the same ticket for every later connection. With TLS 1.3, it uses each ticket once.
        config.resumption = Resumption::default().tls12_resumption(Tls12Resumption::SessionIdOnly);
        Ok(self.cached.get_or_init(|| TlsConnector::from(config).into()).clone())
    }
}

impl Trust {
    fn roots_only(roots: RootCertStore) -> Self {
        Self { roots: Arc::new(roots), certificates: Vec::new() }
    }
}

/// Loads the system's certificate authorities, skipping unreadable ones.
fn system_roots() -> Result<Arc<Trust>, EndpointError> {
    let found = fred::rustls_native_certs::load_native_certs();
    let mut roots = RootCertStore::empty();
    let (added, ignored) = roots.add_parsable_certificates(found.certs);
    tracing::debug!(added, ignored, errors = found.errors.len(), "loaded the system's CA certificates");
    if roots.is_empty() {
        let message = "this system has no CA certificates; supply the certificate of the server's CA";
        return Err(EndpointError::Tls(message.to_owned()));
    }
    Ok(Arc::new(Trust::roots_only(roots)))
}

/// Returns the default provider of the process, or else that of the features. Installing one is left to the
/// application, whose own call would otherwise fail.
fn crypto_provider() -> Arc<CryptoProvider> {
    #[cfg(feature = "tls-aws-lc")]
    let built_in = crypto::aws_lc_rs::default_provider;
    #[cfg(not(feature = "tls-aws-lc"))]
    #[allow(deprecated, reason = "rustls 0.23.48 deprecated ring, but the application has selected it")]
    let built_in = crypto::ring::default_provider;
    CryptoProvider::get_default().cloned().unwrap_or_else(|| Arc::new(built_in()))
}

fn client_config(
    trust: &Trust,
    identity: Option<&Identity>,
    other_name: Option<ServerName<'static>>,
) -> Result<ClientConfig, EndpointError> {
    let provider = crypto_provider();
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(setup_failed)?;
    let roots = Arc::clone(&trust.roots);
    let builder = if trust.certificates.is_empty() && other_name.is_none() {
        builder.with_root_certificates(roots)
    } else {
        let standard =
            WebPkiServerVerifier::builder_with_provider(roots, provider).build().map_err(setup_failed)?;
        let verifier = Verifier { standard, trusted: trust.certificates.clone(), other_name };
        builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier))
    };
    let Some(Identity { chain, key }) = identity else { return Ok(builder.with_no_client_auth()) };
    builder.with_client_auth_cert(chain.clone(), key.clone_key()).map_err(|error| match error {
        rustls::Error::InconsistentKeys(_) => unusable(
            "the private key",
            "it does not match the client certificate; use the key it was issued for",
        ),
        rustls::Error::InvalidCertificate(_) => unusable("the client certificate", NOT_X509),
        _ => {
            unusable("the private key", "it must be RSA (2048 to 4096 bits), ECDSA (P-256, P-384) or Ed25519")
        }
    })
}

const NOT_X509: &str = "a CERTIFICATE section is not a valid X.509 v3 certificate; export or issue it again";

/// Removes byte order marks and indentation, and separates files that were joined without a line break. The PEM
/// parser silently skips a section whose BEGIN marker does not start a line.
fn normalize(pem: &[u8]) -> Vec<u8> {
    let text = String::from_utf8_lossy(pem).replace('\u{feff}', "");
    let text = text.replace("----------BEGIN", "-----\n-----BEGIN");
    text.split(['\r', '\n']).map(str::trim).collect::<Vec<_>>().join("\n").into_bytes()
}

fn certificates(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, &'static str> {
    let pem = &normalize(pem);
    match CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>() {
        Ok(certificates) if !certificates.is_empty() => Ok(certificates),
        Ok(_) if PrivateKeyDer::from_pem_slice(pem).is_ok() => {
            Err("the PEM holds a private key instead of a certificate")
        }
        Ok(_) => Err(
            "no certificate found; it must be UTF-8 text, and a line must begin with -----BEGIN CERTIFICATE-----",
        ),
        Err(error) => Err(syntax_error(&error, pem)),
    }
}

fn private_key(pem: &[u8]) -> Result<PrivateKeyDer<'static>, &'static str> {
    let pem = &normalize(pem);
    PrivateKeyDer::from_pem_slice(pem).map_err(|error| match error {
        _ if contains(pem, b"BEGIN ENCRYPTED") || contains(pem, b"4,ENCRYPTED") => {
            "it is encrypted; decrypt it with `openssl pkey`"
        }
        pem::Error::NoItemsFound => {
            "no private key found; it must be UTF-8 text, and a line must begin with -----BEGIN PRIVATE KEY-----"
        }
        error => syntax_error(&error, pem),
    })
}

/// Describes a PEM error without quoting the input.
fn syntax_error(error: &pem::Error, pem: &[u8]) -> &'static str {
    match error {
        _ if contains(pem, br"-----\n") || contains(pem, br"-----\r") => {
            r"the PEM has `\n` written out; replace each with real line breaks"
        }
        pem::Error::MissingSectionEnd { end_marker } if !contains(end_marker, b"-----") => {
            "a PEM section has no matching END line; the text may be cut off"
        }
        pem::Error::MissingSectionEnd { .. } | pem::Error::IllegalSectionStart { .. } => {
            "each -----BEGIN ...----- marker must be on a line of its own; restore the line breaks"
        }
        _ => "a PEM section is not valid base64; export it again",
    }
}

fn contains(haystack: &[u8], needle: &[u8]) -> bool {
    haystack.windows(needle.len()).any(|window| window == needle)
}

fn setup_failed(error: impl std::fmt::Display) -> EndpointError {
    EndpointError::Tls(format!("cannot set up TLS: {error}"))
}

fn unusable(what: &str, cause: &str) -> EndpointError {
    EndpointError::Tls(format!("cannot use {what}: {cause}"))
}
