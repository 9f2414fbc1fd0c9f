//! Histories: timestamped logs of lock operations, which the checkers read.
//!
//! A saved history has one `Line` per line, as JSON. Times are read so that a recorded hold is never longer than the
//! real one. In the simulation, they are simulated time.

mod hold;
mod line;
mod log;
mod recorder;
mod write;

pub use self::hold::Hold;
pub use self::line::{Event, Line};
pub use self::log::History;
pub use self::recorder::Recorder;
pub use self::write::Write;
