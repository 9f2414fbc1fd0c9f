// Presents a client certificate that is renewed on disk. This needs `tracing` with a subscriber, and a TLS feature of
// leasehold.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use leasehold::fred::rustls::client::{ResolvesClientCert, Resumption, Tls12Resumption};
use leasehold::fred::rustls::crypto::CryptoProvider;
use leasehold::fred::rustls::pki_types::pem::PemObject;
use leasehold::fred::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use leasehold::fred::rustls::sign::CertifiedKey;
use leasehold::fred::rustls::{ClientConfig, RootCertStore, SignatureScheme};
use leasehold::fred::types::config::{Config, ServerConfig, TlsConnector};
use leasehold::{Client, ClientBuilder, fred};

type BoxError = Box<dyn Error + Send + Sync>;

/// Returns a builder that uses the PEM files `ca.crt`, `tls.crt` and `tls.key` in `directory`. Pass the crypto
/// provider of your TLS feature, such as `rustls::crypto::aws_lc_rs::default_provider()`.
///
/// Do not call `authorities` or `client_certificate` on it, because they replace this TLS configuration.
pub(crate) fn builder(
    host: &str,
    port: u16,
    directory: &Path,
    provider: Arc<CryptoProvider>,
) -> Result<ClientBuilder, BoxError> {
    let mut roots = RootCertStore::empty();
    for certificate in read_certificates(&directory.join("ca.crt"))? {
        roots.add(certificate)?;
    }
    let last_valid = Mutex::new(read_pair(directory, &provider)?);
    let files =
        CertificateFiles { directory: directory.to_owned(), provider: Arc::clone(&provider), last_valid };
    let mut tls = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_client_cert_resolver(Arc::new(files));
    // With TLS 1.2 and `tls-session-caching no`, Redis refuses every connection that offers a session ticket.
    tls.resumption = Resumption::default().tls12_resumption(Tls12Resumption::SessionIdOnly);
    let config = Config {
        server: ServerConfig::new_centralized(host, port),
        tls: Some(TlsConnector::from(tls).into()),
        ..Config::default()
    };
    Ok(Client::builder_from_fred(&fred::clients::Client::new(config, None, None, None)))
}

#[derive(Debug)]
struct CertificateFiles {
    directory: PathBuf,
    provider: Arc<CryptoProvider>,
    last_valid: Mutex<Arc<CertifiedKey>>,
}

impl ResolvesClientCert for CertificateFiles {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let mut last_valid = self.last_valid.lock().unwrap_or_else(PoisonError::into_inner);
        match read_pair(&self.directory, &self.provider) {
            Ok(pair) => *last_valid = pair,
            // During a renewal, a file can be missing, incomplete, or newer than the other one.
            Err(error) => tracing::warn!(%error, "using the previous client certificate"),
        }
        Some(Arc::clone(&last_valid))
    }

    fn has_certs(&self) -> bool {
        true
    }
}

/// Reads the certificate chain and its key, and checks that they match.
fn read_pair(directory: &Path, provider: &CryptoProvider) -> Result<Arc<CertifiedKey>, BoxError> {
    let chain = read_certificates(&directory.join("tls.crt"))?;
    let path = directory.join("tls.key");
    let key = PrivateKeyDer::from_pem_file(&path).map_err(|_| unreadable(&path))?;
    Ok(Arc::new(CertifiedKey::from_der(chain, key, provider)?))
}

fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, BoxError> {
    CertificateDer::pem_file_iter(path).and_then(Iterator::collect).map_err(|_| unreadable(path))
}

/// Replaces an error of the PEM parser, which can quote a private key.
fn unreadable(path: &Path) -> BoxError {
    format!("cannot read {} as PEM", path.display()).into()
}
