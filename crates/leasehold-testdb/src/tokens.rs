//! Tokens and names for tests.

use std::sync::atomic::{AtomicU64, Ordering};

use leasehold_fencing::Token;

pub fn token(resource: &str, sequence: u64, holder: u8) -> Token {
    Token::new(resource, sequence, [holder; 16]).unwrap()
}

/// Returns a name that no other test in this run uses, because tests share servers.
pub fn unique_name(prefix: &str) -> String {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    format!("{prefix}-{}-{}", std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed))
}
