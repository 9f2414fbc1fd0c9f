//! Histories: timestamped logs of lock operations, which the checkers read. `docs/testing.md` describes the file format.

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
