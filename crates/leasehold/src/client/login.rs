//! The builder's options for credentials that change, and for client certificates.

use std::fmt::Display;
use std::sync::Arc;

use crate::backend::Provider;
use crate::client::builder::ClientBuilder;
use crate::types::Credentials;

impl<C> ClientBuilder<C> {
    /// Gets the credentials from `provider`, for passwords that are rotated and tokens that expire. Overrides the
    /// user and password of the URL and of an earlier call to [`credentials`](Self::credentials).
    ///
    /// Every new connection uses the provider, and connections share its results. Credentials with an
    /// [expiry](Credentials::expires_in) are reused for half of their lifetime, and then the open connections log in
    /// again with new ones. Others are reused for one second. Credentials that the server refuses are discarded.
    ///
    /// The provider runs on a separate thread, within the client's tokio runtime. It may block, and it never delays
    /// open connections. If it fails, panics or is slow, new connections use the previous credentials until those
    /// expire. Without any, a connection attempt fails as in an outage, with
    /// [`Unavailable`](crate::ErrorKind::Unavailable) or, after the [connect timeout](Self::connect_timeout),
    /// [`TimedOut`](crate::ErrorKind::TimedOut). A call is cancelled after 30 s, and another one may start after 5 s.
    ///
    /// The provider's error appears in errors and logs, so it must not contain a secret.
    ///
    /// The push connection cannot log in again, so it is replaced, and a release in that moment can skip a waiter.
    ///
    /// If the server refuses the login, calls and waiters fail with [`Denied`](crate::ErrorKind::Denied) and the
    /// server's reason. Holds become [`AtRisk`](crate::HoldState::AtRisk), and recover if the login works again in
    /// time.
    ///
    /// ```no_run
    /// use std::time::Duration;
    ///
    /// use leasehold::{Client, Credentials};
    ///
    /// # async fn fetch_token() -> std::io::Result<String> { Ok(String::new()) }
    /// # async fn doc() -> Result<(), leasehold::Error> {
    /// async fn credentials() -> std::io::Result<Credentials> {
    ///     let token = fetch_token().await?;
    ///     Ok(Credentials::new("app", &token).expires_in(Duration::from_secs(15 * 60)))
    /// }
    ///
    /// let client = Client::builder("redis://redis.internal").credentials_provider(credentials).connect().await?;
    /// # Ok(()) }
    /// ```
    #[doc(alias("IAM", "Entra", "CredentialsResolver"))]
    pub fn credentials_provider<E: Display>(
        self,
        provider: impl AsyncFn() -> Result<Credentials, E> + Send + Sync + 'static,
    ) -> Self {
        let provider = Arc::new(Provider::new(provider));
        self.map_endpoints(|endpoint| Ok(endpoint.with_provider(Arc::clone(&provider))))
    }

    /// Presents a client certificate to the server. Both the certificate `chain` and its unencrypted private `key`
    /// are PEM.
    ///
    /// The bytes are read once, so new connections fail after the certificate has expired. If it is renewed while the
    /// program runs, use [`Client::builder_from_fred`](crate::Client::builder_from_fred) with a rustls
    /// `ResolvesClientCert` instead. The manual has a recipe in `docs/reference/deployments.md`.
    ///
    /// `connect` fails with [`Invalid`](crate::ErrorKind::Invalid) if the URL does not use TLS, if either argument is
    /// malformed, or if the key does not match the certificate.
    #[cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))]
    #[cfg_attr(docsrs, doc(cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))))]
    pub fn client_certificate(self, chain: &[u8], key: &[u8]) -> Self {
        self.map_endpoints(|endpoint| endpoint.with_client_certificate(chain, key))
    }
}
