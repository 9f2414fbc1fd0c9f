//! The driver for other Rust libraries: `peers NAME redis://ADDRESS`.
//!
//! To add a library, implement [`Peer`] in a new file and add it to `main`.

mod async_redis_lock;
mod clock;
mod distkit;
mod peer;
mod protocol;
mod rlock;
mod rslock;
mod rush;
mod sale;
mod shop;
mod timer;

use std::env;

use self::peer::{Failure, Peer};
use self::protocol::serve;

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [name, url] = arguments.as_slice() else { return Err("usage: peers NAME redis://ADDRESS".into()) };
    let version = version(name);
    match name.as_str() {
        "async-redis-lock" => serve::<async_redis_lock::Client>(name, version, url).await,
        "distkit" => serve::<distkit::Client>(name, version, url).await,
        "rlock" => serve::<rlock::Client>(name, version, url).await,
        "rslock" => serve::<rslock::Client>(name, version, url).await,
        _ => Err(format!("unknown peer {name}").into()),
    }
}

/// Returns the library's resolved version from the lock file.
fn version(name: &str) -> &'static str {
    let package = format!("name = \"{name}\"\nversion = \"");
    let (_, after) = include_str!("../Cargo.lock").split_once(&package).unwrap_or_default();
    after.split('"').next().unwrap_or_default()
}
