//! Reads a token from the process environment.

use crate::malformed::MalformedToken;
use crate::token::Token;

impl Token {
    /// The environment variable in which `leasehold run` passes the token to its command.
    pub const ENVIRONMENT: &'static str = "LOCK_FENCE_TOKEN";

    /// Returns the token in [`Token::ENVIRONMENT`], or `None` if the variable is not set.
    ///
    /// # Errors
    ///
    /// Fails if the variable is set but malformed. Ignoring it would leave the process's writes unfenced.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// // `leasehold run` did not start this process, so there is no token.
    /// assert_eq!(Token::from_environment()?, None);
    /// # Ok(()) }
    /// ```
    pub fn from_environment() -> Result<Option<Self>, MalformedToken> {
        let Some(text) = std::env::var_os(Self::ENVIRONMENT) else { return Ok(None) };
        match text.to_str() {
            Some(text) => text.parse().map(Some),
            None => Err(MalformedToken::NotText),
        }
    }
}
