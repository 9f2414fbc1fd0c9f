//! The set of resources that a fence accepts.

use std::sync::Arc;

use crate::error::FenceError;
use crate::token::Token;

const SEPARATORS: [char; 2] = [':', '/'];

/// A resource name and all names nested under it.
///
/// `orders` covers `orders`, `orders:42` and `orders/42`, and the numbered permit `orders#2`. Without this check, a fence
/// would accept the token of any unrelated lock.
#[derive(Debug, Clone)]
pub(crate) struct Scope(Arc<str>);

impl Scope {
    pub(crate) fn new(name: impl Into<Arc<str>>) -> Self {
        Self(name.into())
    }

    /// Returns the texts with which the nested names start.
    #[cfg(any(feature = "postgres", feature = "mysql", feature = "sqlite"))]
    pub(crate) fn prefixes(&self) -> [String; 2] {
        SEPARATORS.map(|separator| format!("{}{separator}", self.0))
    }

    /// Returns the scope and the separator with which the token's name starts, if it is nested. Unlike the other names of a
    /// scope, nested ones have no limit in number.
    #[cfg(any(feature = "postgres", feature = "mysql", feature = "sqlite", feature = "redis"))]
    pub(crate) fn prefix_of<'a>(&self, token: &'a Token) -> Option<&'a str> {
        let rest = token.resource().strip_prefix(&*self.0)?.strip_prefix(SEPARATORS)?;
        token.resource().strip_suffix(rest)
    }

    pub(crate) fn check<E>(&self, token: &Token) -> Result<(), FenceError<E>> {
        let suffix = token.resource().strip_prefix(&*self.0);
        if suffix
            .is_some_and(|rest| rest.is_empty() || rest.starts_with(SEPARATORS) || is_permit_number(rest))
        {
            return Ok(());
        }
        Err(FenceError::WrongResource { ours: token.clone(), scope: Arc::clone(&self.0) })
    }
}

fn is_permit_number(suffix: &str) -> bool {
    suffix
        .strip_prefix('#')
        .is_some_and(|number| !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_tokens_outside_the_scope() {
        let scope = Scope::new("orders");
        let check = |resource| scope.check::<()>(&Token::new(resource, 1, [1; 16]).unwrap()).is_ok();
        for inside in ["orders", "orders:42", "orders/42", "orders:", "orders#0", "orders#12"] {
            assert!(check(inside), "{inside}");
        }
        for outside in [
            "order",
            "orders2",
            "orders-42",
            "Orders",
            "app:orders",
            "invoices:42",
            "orders#",
            "orders#a",
            "orders#2:1",
            "orders2#1",
        ] {
            assert!(!check(outside), "{outside}");
        }
    }
}
