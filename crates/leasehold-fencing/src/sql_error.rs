//! Recognizes the errors of `fence_check`, whichever database library reports them.
//!
//! The message is all that every library exposes: diesel, for one, hides the SQLSTATE. The message therefore starts
//! with the code, and the part that is parsed here fits into the 128 characters that MySQL allows.

use std::error::Error;
use std::iter::successors;

use crate::error::FenceError;
use crate::text::parse_holder;
use crate::token::Token;
use crate::tokens::Tokens;
use crate::verdict::Mark;

const REJECTIONS: [&str; 2] = ["LH001 stale token (", "LH002 duplicate token ("];

impl<E: Error> FenceError<E> {
    /// Converts the error of a call to `fence_check`, from any database library. `tokens` is the token or the
    /// [`Tokens`] of that call.
    ///
    /// Returns [`Stale`](Self::Stale) for the code `LH001`, [`Duplicate`](Self::Duplicate) for `LH002`, and
    /// [`Store`](Self::Store) for any other error. It looks for the database's message in `error` and its sources.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # fn execute(_: &str, token: &str) -> std::io::Result<()> {
    /// #     let mark = format!("8:{}", "02".repeat(16));
    /// #     Err(std::io::Error::other(format!("LH001 stale token (1 of 1), mark {mark}, token {token}")))
    /// # }
    /// let token = Token::new("orders:42", 7, [1; 16])?;
    /// // This is the first statement of an open transaction.
    /// let checked = execute("SELECT fence_check($1)", &token.to_string())
    ///     .map_err(|error| FenceError::from_sql(error, &token));
    /// assert!(matches!(checked, Err(FenceError::Stale { .. })));
    /// # Ok(()) }
    /// ```
    #[doc(alias("fence_check", "sqlstate"))]
    pub fn from_sql(error: E, tokens: impl AsRef<[Token]>) -> Self {
        let tokens: Tokens = tokens.as_ref().iter().cloned().collect();
        let sources = successors(error.source(), |&source| source.source()).map(ToString::to_string);
        let rejection = std::iter::once(error.to_string()).chain(sources).find_map(|message| {
            let (token, mark) = parse_rejection(&message, &tokens)?;
            Self::unless_accepted(token, Some(mark)).err()
        });
        rejection.unwrap_or(Self::Store(error))
    }
}

/// Parses `LH001 stale token (2 of 3), mark <sequence>:<holder>, token …`, which numbers the tokens in sorted order.
fn parse_rejection<'a>(message: &str, tokens: &'a Tokens) -> Option<(&'a Token, Mark)> {
    let (_, rest) = REJECTIONS.iter().find_map(|start| message.split_once(start))?;
    let (number, rest) = rest.split_once(&format!(" of {}), mark ", tokens.len()))?;
    let (mark, _) = rest.split_once(',')?;
    let (sequence, holder) = mark.split_once(':')?;
    let token = tokens.get(number.parse::<usize>().ok()?.checked_sub(1)?)?;
    Some((token, Mark::new(sequence.parse().ok()?, parse_holder(holder).ok()?)))
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    /// Like the error of tokio-postgres, which has the server's message only in its source.
    #[derive(Debug, thiserror::Error)]
    #[error("db error")]
    struct Wrapper(#[source] io::Error);

    fn convert(message: &str, tokens: &[Token]) -> FenceError<Wrapper> {
        FenceError::from_sql(Wrapper(io::Error::other(message)), tokens)
    }

    #[test]
    fn finds_the_rejected_token_and_the_mark() {
        let tokens = ["b", "a"].map(|name| Token::new(name, 7, [1; 16]).unwrap());
        let holder = "02".repeat(16);
        let error = convert(&format!("ERROR: LH001 stale token (2 of 2), mark 8:{holder}, token b"), &tokens);
        assert!(matches!(&error, FenceError::Stale { ours, .. } if *ours == tokens[0]), "{error}");
        assert_eq!(error.stored(), Some(Mark::new(8, [2; 16])));
        let error = convert(&format!("LH002 duplicate token (1 of 2), mark 7:{holder}, token a"), &tokens);
        assert!(matches!(&error, FenceError::Duplicate { ours, .. } if *ours == tokens[1]), "{error}");
    }

    #[test]
    fn keeps_errors_that_do_not_reject_one_of_the_tokens() {
        let tokens = [Token::new("a", 7, [1; 16]).unwrap()];
        let holder = "02".repeat(16);
        for message in [
            "LH003 malformed token: the argument is NULL or empty".to_owned(),
            format!("LH001 stale token (1 of 2), mark 8:{holder}, token a"),
            format!("LH001 stale token (0 of 1), mark 8:{holder}, token a"),
            format!("LH001 stale token (1 of 1), mark 6:{holder}, token a"),
        ] {
            assert!(matches!(convert(&message, &tokens), FenceError::Store(_)), "{message}");
        }
    }
}
