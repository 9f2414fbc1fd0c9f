//! Random IDs that distinguish claims made with the same token.

use std::hash::{BuildHasher, RandomState};

use crate::token::Token;

/// Returns 16 random hexadecimal digits. The operating system seeds `RandomState`, so processes that share
/// a token also get different IDs.
pub(crate) fn random_id(token: &Token) -> String {
    format!("{:016x}", RandomState::new().hash_one(token))
}
