//! A TLS-terminating proxy for servers that were built without TLS.

use std::io;
use std::sync::Arc;

use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinHandle, JoinSet};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::certificates::Certificates;
use crate::error::Error;
use crate::port::listen;
use crate::runtime;

/// Accepts TLS connections and forwards the plaintext. Dropping it closes the port and all connections.
pub(crate) struct Terminator {
    address: String,
    task: JoinHandle<()>,
}

impl Terminator {
    pub(crate) fn start(target: &str, certificates: &Certificates) -> Result<Self, Error> {
        let acceptor =
            acceptor(certificates).map_err(|error| Error::new(format!("cannot set up TLS: {error}")))?;
        let (listener, address, _) = listen();
        let target = target.to_owned();
        let task = runtime::spawn(async move {
            if let Ok(listener) = TcpListener::from_std(listener) {
                serve(&listener, &acceptor, &target).await;
            }
        });
        Ok(Self { address: address.to_string(), task })
    }

    pub(crate) fn address(&self) -> &str {
        &self.address
    }
}

impl Drop for Terminator {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn serve(listener: &TcpListener, acceptor: &TlsAcceptor, target: &str) {
    let mut conns = JoinSet::new();
    loop {
        while conns.try_join_next().is_some() {}
        if let Ok((client, _)) = listener.accept().await {
            // Errors are ignored: the client sees them as a closed connection.
            conns.spawn(forward(client, acceptor.clone(), target.to_owned()));
        }
    }
}

async fn forward(client: TcpStream, acceptor: TlsAcceptor, target: String) -> io::Result<()> {
    client.set_nodelay(true)?;
    let mut client = acceptor.accept(client).await?;
    let mut server = TcpStream::connect(target).await?;
    server.set_nodelay(true)?;
    copy_bidirectional(&mut client, &mut server).await?;
    Ok(())
}

fn acceptor(certificates: &Certificates) -> Result<TlsAcceptor, Box<dyn std::error::Error>> {
    let cert = CertificateDer::from_pem_slice(certificates.cert.as_bytes())?;
    let key = PrivateKeyDer::from_pem_slice(certificates.key.as_bytes())?;
    // Select the provider explicitly, because other crates in the build may enable a second one.
    #[allow(deprecated, reason = "the tests need no post-quantum algorithms, and ring builds faster")]
    let config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(vec![cert], key)?;
    Ok(TlsAcceptor::from(Arc::new(config)))
}
