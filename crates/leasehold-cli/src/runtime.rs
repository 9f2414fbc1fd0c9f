//! The async runtime.

use tokio::runtime::{Builder, Runtime};

use crate::exit::Failure;

/// Creates a single-threaded runtime, which is enough because the command mostly waits.
pub(crate) fn runtime() -> Result<Runtime, Failure> {
    let runtime = Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| Failure::system("cannot start the async runtime", error))
}
