//! RESP2 replies.

use std::fmt;

/// A server reply. The typed accessors panic if the reply has another type, and show the reply in the message.
#[derive(Clone, PartialEq, Eq)]
pub enum Reply {
    /// `+OK`
    Simple(String),
    /// `-ERR …`
    Error(String),
    /// `:1`
    Int(i64),
    /// `$3…`
    Bulk(Vec<u8>),
    /// `*2…`
    Array(Vec<Reply>),
    /// `$-1` or `*-1`
    Nil,
}

impl Reply {
    /// Returns an integer reply, or parses a bulk string such as the reply to `GET`.
    ///
    /// # Panics
    /// If the reply has another type.
    #[must_use]
    #[track_caller]
    pub fn int(&self) -> i64 {
        match self {
            Self::Int(n) => *n,
            Self::Bulk(bytes) => match std::str::from_utf8(bytes).ok().and_then(|text| text.parse().ok()) {
                Some(n) => n,
                None => panic!("not an integer: {self:?}"),
            },
            _ => panic!("not an integer: {self:?}"),
        }
    }

    /// Returns the contents of a simple or bulk string.
    ///
    /// # Panics
    /// If the reply has another type.
    #[must_use]
    #[track_caller]
    pub fn text(&self) -> String {
        match self {
            Self::Simple(text) => text.clone(),
            Self::Bulk(bytes) => String::from_utf8_lossy(bytes).into_owned(),
            _ => panic!("not a string: {self:?}"),
        }
    }

    /// Like [`text`](Self::text), but returns `None` for a nil reply.
    ///
    /// # Panics
    /// If the reply has another type.
    #[must_use]
    #[track_caller]
    pub fn maybe_text(&self) -> Option<String> {
        if self.is_nil() { None } else { Some(self.text()) }
    }

    /// Returns the elements of an array. A nil reply counts as an empty array.
    ///
    /// # Panics
    /// If the reply has another type.
    #[must_use]
    #[track_caller]
    pub fn array(&self) -> Vec<Self> {
        match self {
            Self::Array(items) => items.clone(),
            Self::Nil => Vec::new(),
            _ => panic!("not an array: {self:?}"),
        }
    }

    /// Returns the elements of an array as strings.
    ///
    /// # Panics
    /// If the reply has another type.
    #[must_use]
    #[track_caller]
    pub fn texts(&self) -> Vec<String> {
        self.array().iter().map(Self::text).collect()
    }

    /// Returns the elements of an array as field-value pairs, as in the reply to `HGETALL`.
    ///
    /// # Panics
    /// If the reply has another type.
    #[must_use]
    #[track_caller]
    pub fn pairs(&self) -> Vec<(String, String)> {
        let texts = self.texts();
        texts.as_chunks().0.iter().map(|[field, value]| (field.clone(), value.clone())).collect()
    }

    /// Returns `true` for a nil reply.
    #[must_use]
    pub const fn is_nil(&self) -> bool {
        matches!(self, Self::Nil)
    }

    /// Returns the message of an error reply, or `None` for any other reply.
    #[must_use]
    pub fn error(&self) -> Option<&str> {
        if let Self::Error(text) = self { Some(text) } else { None }
    }
}

impl fmt::Debug for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Simple(text) => write!(f, "{text}"),
            Self::Error(text) => write!(f, "(error) {text}"),
            Self::Int(n) => write!(f, "{n}"),
            Self::Bulk(bytes) => write!(f, "{:?}", String::from_utf8_lossy(bytes)),
            Self::Array(items) => f.debug_list().entries(items).finish(),
            Self::Nil => write!(f, "(nil)"),
        }
    }
}
