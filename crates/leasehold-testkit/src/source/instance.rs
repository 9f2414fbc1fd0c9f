//! Starts, kills and pauses a test server, whether it is a local process or a container.

use super::address::Tenant;
use super::binary::LocalServer;
#[cfg(feature = "containers")]
use super::container::Container;
use super::endpoint::Endpoint;
use crate::aof::AofPosition;
use crate::error::Error;
use crate::simulator::{Slot, needs_redis};

/// The resources behind a test server. Dropping the value cleans them up.
pub(crate) enum Instance {
    Shared {
        _tenant: Tenant,
    },
    #[cfg(feature = "containers")]
    Container(Container),
    Local(LocalServer),
    Simulated(Slot),
}

impl Instance {
    /// Starts a killed server again and waits until it is ready.
    pub(crate) async fn start(&mut self, endpoint: &Endpoint) -> Result<(), Error> {
        match self {
            Self::Shared { .. } => Err(not_dedicated()),
            #[cfg(feature = "containers")]
            Self::Container(container) => container.restart(endpoint).await,
            Self::Local(server) => server.start(endpoint).await,
            Self::Simulated(slot) => {
                slot.get().clear();
                slot.get().set_reachable(true);
                Ok(())
            }
        }
    }

    pub(crate) async fn kill(&mut self) -> Result<(), Error> {
        match self {
            Self::Shared { .. } => Err(not_dedicated()),
            #[cfg(feature = "containers")]
            Self::Container(container) => container.kill().await,
            Self::Local(server) => {
                server.kill();
                Ok(())
            }
            Self::Simulated(_) => self.pause().await,
        }
    }

    pub(crate) async fn pause(&self) -> Result<(), Error> {
        match self {
            Self::Shared { .. } => Err(not_dedicated()),
            #[cfg(feature = "containers")]
            Self::Container(container) => container.pause().await,
            Self::Local(server) => server.process()?.pause(),
            Self::Simulated(slot) => {
                slot.get().set_reachable(false);
                Ok(())
            }
        }
    }

    pub(crate) async fn resume(&self) -> Result<(), Error> {
        match self {
            Self::Shared { .. } => Err(not_dedicated()),
            #[cfg(feature = "containers")]
            Self::Container(container) => container.resume().await,
            Self::Local(server) => server.process()?.resume(),
            Self::Simulated(slot) => {
                slot.get().set_reachable(true);
                Ok(())
            }
        }
    }

    pub(crate) fn aof_position(&self) -> Result<AofPosition, Error> {
        match self {
            Self::Shared { .. } => Err(not_dedicated()),
            #[cfg(feature = "containers")]
            Self::Container(_) => Err(Error::new("its files are in a container")),
            Self::Local(server) => AofPosition::current(server.dir()),
            Self::Simulated(_) => needs_redis("an append-only file"),
        }
    }
}

fn not_dedicated() -> Error {
    Error::new("it is the shared server at LEASEHOLD_TEST_ADDRESS; use Server::dedicated() in this test")
}
