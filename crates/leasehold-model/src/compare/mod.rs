//! Runs the same program on the model and on a real Redis 7.0 server, and compares the results.

mod frames;
mod keys;
mod pair;

use leasehold_testkit::{Clock, skip_optional};

pub use self::pair::Pair;
use crate::Mode;
pub use crate::step::Step;

/// The time of both servers until a program sets it.
pub const START: i64 = 1_800_000_000_000_000;

/// Runs `program` on a new standalone model and a new real server, and returns the number of compared frames.
///
/// Client IDs are those of the model. The text of `INFO` is ignored, and errors are compared by their leading text. A
/// client must not send a request while its `WAIT` blocks.
///
/// Prints a notice and returns zero if the server is not Redis 7.0, or if its clock cannot be frozen.
///
/// # Panics
///
/// At the first difference between the replies or push messages, or if the keys differ at the end.
pub async fn replay(program: &[Step]) -> usize {
    let Some((server, clock)) = start().await else { return 0 };
    let mut pair = Pair::new(&server, Some(&clock), Mode::Standalone).await;
    for step in program {
        pair.run(step).await;
    }
    pair.finish().await
}

/// Starts a real server whose clock can be frozen. Returns `None` if the comparison must be skipped.
pub async fn start() -> Option<(leasehold_testkit::Server, Clock)> {
    // Redis keeps the fields of a larger hash in a random order, which scripts can observe.
    let builder = leasehold_testkit::Server::builder()
        .arg("hash-max-listpack-entries", "1000000")
        .arg("hash-max-listpack-value", "1000000");
    builder.with_clock().await.filter(|(server, _)| is_modeled(server))
}

/// Returns `true` for Redis 7.0, and otherwise prints a notice.
#[must_use]
pub fn is_modeled(server: &leasehold_testkit::Server) -> bool {
    let is_modeled = server.version().starts_with("redis 7.0.");
    if !is_modeled {
        skip_optional(&format!("the model follows Redis 7.0, not {}", server.version()));
    }
    is_modeled
}
