//! Fencing over HTTP: [`FenceLayer`] checks tokens in a server, and [`AttachLayer`] sends them from a
//! client.

mod attach;
mod header;
mod layer;
mod problem;

pub use attach::{AttachError, AttachLayer, AttachService, NotHeld, attach};
pub use header::{FENCE_TOKEN, HeaderError, forward, token_of};
pub use layer::{FenceLayer, FenceService};
pub use problem::problem;
