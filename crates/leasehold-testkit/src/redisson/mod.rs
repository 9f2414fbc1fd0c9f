//! Real Redisson clients, which run in a Java process that the test controls.
//!
//! Maven downloads each jar once into Cargo's target directory. All tests of a process share one JVM per jar.

mod client;
mod install;
mod jvm;

pub use self::client::{JavaClient, JavaKind, JavaLock};
pub use self::jvm::{Jar, Jvm};
