//! The tokens of several locks.

use std::fmt;
use std::ops::Deref;
use std::str::FromStr;

use crate::malformed::MalformedToken;
use crate::token::Token;

/// The tokens of locks that are held together. It dereferences to a slice.
///
/// The string form is the tokens separated by spaces, which is the argument of `fence_check` in SQL. The tokens are
/// sorted by their string form, which is the order in which a SQL database locks their marks. A repeated token is kept
/// once.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let from = Token::new("accounts:2", 7, [1; 16])?;
/// let to = Token::new("accounts:1", 9, [1; 16])?;
/// let tokens = Tokens::from_iter([from.clone(), to.clone()]);
/// assert_eq!(tokens.to_string(), format!("{to} {from}"));
/// assert_eq!(tokens.to_string().parse::<Tokens>()?, tokens);
/// # Ok(()) }
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Tokens(Vec<Token>);

impl FromIterator<Token> for Tokens {
    fn from_iter<I: IntoIterator<Item = Token>>(tokens: I) -> Self {
        let mut tokens = Vec::from_iter(tokens);
        tokens.sort_by_cached_key(Token::to_string);
        tokens.dedup();
        Self(tokens)
    }
}

impl Deref for Tokens {
    type Target = [Token];

    fn deref(&self) -> &[Token] {
        &self.0
    }
}

impl AsRef<[Token]> for Tokens {
    fn as_ref(&self) -> &[Token] {
        &self.0
    }
}

/// Lets a function that takes several tokens also take one.
impl AsRef<[Token]> for Token {
    fn as_ref(&self) -> &[Token] {
        std::slice::from_ref(self)
    }
}

impl fmt::Display for Tokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut separator = "";
        for token in &self.0 {
            write!(f, "{separator}{token}")?;
            separator = " ";
        }
        Ok(())
    }
}

impl FromStr for Tokens {
    type Err = MalformedToken;

    /// Parses one or more tokens that are separated by white space.
    fn from_str(text: &str) -> Result<Self, MalformedToken> {
        if text.trim_ascii().is_empty() {
            return Err(MalformedToken::EmptyResource);
        }
        text.split_ascii_whitespace().map(str::parse).collect()
    }
}
