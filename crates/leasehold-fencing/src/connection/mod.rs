//! The fred client of a fence or an issuer.

mod parse_url;
mod recovery;
mod session;
mod silence;
#[cfg(any(feature = "tls-ring", feature = "tls-aws-lc"))]
mod tls;

use std::sync::Arc;
use std::time::Duration;

use fred::clients::Client;
use fred::error::Error;
use fred::types::config::Config;

pub(crate) use self::parse_url::parse_url;
use self::recovery::Recovery;
pub(crate) use self::session::{Session, has_reconnected};

#[derive(Clone)]
pub(crate) enum Connection {
    /// The application's client. Reconnecting it could run the application's own commands twice.
    Borrowed(Arc<Session>),
    Owned(Arc<Recovery>),
}

impl Connection {
    pub(crate) fn borrowed(client: Client) -> Self {
        Self::Borrowed(Arc::new(Session::borrowed(client)))
    }

    pub(crate) async fn open(config: Config) -> Result<Self, Error> {
        Recovery::connect(config).await.map(|recovery| Self::Owned(Arc::new(recovery)))
    }

    /// Returns a session for a command on `key`, and what remains of `limit`. The call keeps that session open, so a
    /// replacement cuts off no call.
    pub(crate) async fn session(
        &self,
        key: &[u8],
        limit: Duration,
    ) -> Result<(Arc<Session>, Duration), Error> {
        match self {
            Self::Borrowed(session) => Ok((Arc::clone(session), limit)),
            Self::Owned(recovery) => recovery.usable_session(key, limit).await,
        }
    }
}
