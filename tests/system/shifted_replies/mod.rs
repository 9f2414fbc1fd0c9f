//! A call never gets the reply of another call because of data on the server, and a shift from another cause ends.
//!
//! The errors of Redis 6 differ, so `.ci/topologies` also runs these tests there.

mod fences;
mod listing;
mod load;
mod recovery;

/// How a key begins that Java has serialized.
const JAVA_KEY: &[u8] = b"\xac\xed\x00\x05";

const EVERYTHING: &str = "~* &* +@all";

/// A part of the warning about a connection whose replies were shifted.
const SHIFT_WARNING: &str = "a reply did not match its request";
