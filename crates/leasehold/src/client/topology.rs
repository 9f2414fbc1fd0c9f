//! The builder's options for clusters, Sentinels and replicas.

use std::sync::Arc;

use super::builder::ClientBuilder;
use crate::types::{Ack, Topology};

impl<C> ClientBuilder<C> {
    /// Adds more nodes of a cluster, or more Sentinels. The client uses whichever of them reply.
    ///
    /// Only their hosts and ports are used. A URL with another login, database or parameter is an error.
    ///
    /// ```no_run
    /// # async fn doc() -> Result<(), leasehold::Error> {
    /// let client = leasehold::Client::builder("redis://s1:26379")
    ///     .seeds(["redis://s2:26379", "redis://s3:26379"])
    ///     .sentinel("main")
    ///     .connect()
    ///     .await?;
    /// # Ok(()) }
    /// ```
    #[doc(alias("nodeAddresses", "sentinelAddresses"))]
    pub fn seeds<U: AsRef<str>>(self, urls: impl IntoIterator<Item = U>) -> Self {
        urls.into_iter()
            .fold(self, |builder, url| builder.map_endpoints(|endpoint| endpoint.with_seed(url.as_ref())))
    }

    /// Treats the URL and the [seeds](Self::seeds) as Sentinels, and uses the primary that they monitor as `name`.
    ///
    /// The URL's login and database are for the primary.
    #[doc(alias("masterName"))]
    pub fn sentinel(self, name: &str) -> Self {
        self.map_route(|route| (route.topology, route.service) = (Topology::Sentinel, Some(name.to_owned())))
    }

    /// Sets the login for the Sentinels themselves. An empty `user` selects the default user. Default: no login.
    pub fn sentinel_credentials(self, user: &str, password: &str) -> Self {
        self.map_route(|route| {
            route.sentinel_user = (!user.is_empty()).then(|| user.to_owned());
            route.sentinel_password = Some(password.to_owned());
        })
    }

    /// Sets the topology instead of detecting it, overriding the URL.
    pub fn topology(self, topology: Topology) -> Self {
        self.map_route(|route| route.topology = topology)
    }

    /// Translates each `host:port` that a cluster or a Sentinel announces into the one to connect to, for NAT, port
    /// forwarding or TLS host names. The addresses that you give are used unchanged. `map` must not block.
    ///
    /// ```
    /// let builder = leasehold::Client::builder("redis://localhost:7000")
    ///     .map_address(|announced| announced.replace("172.18.0.2", "localhost"));
    /// ```
    #[doc(alias("NatMapper", "natMap"))]
    pub fn map_address(mut self, map: impl Fn(&str) -> String + Send + Sync + 'static) -> Self {
        self.map_address = Some(Arc::new(map));
        self
    }

    /// Sets which replicas must have a hold before an acquisition returns or a renewal counts, overriding the URL's
    /// `replicas`. Default: those that the primary has. [`Ack`] explains the choices.
    ///
    /// With [`Ack::replicas`] or [`Ack::fsync`], `connect` fails if the server refuses `WAIT` or `WAITAOF`.
    pub fn acknowledge(mut self, ack: Ack) -> Self {
        self.ack = Some(ack);
        self
    }
}
