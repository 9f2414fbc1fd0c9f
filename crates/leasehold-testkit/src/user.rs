//! Server credentials.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use crate::random::random_id;

/// Every character except those that RFC 3986 calls unreserved.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The two users of a test server.
#[derive(Clone, Debug)]
pub(crate) struct Users {
    /// The user of the client under test, limited by an ACL rule.
    pub(crate) restricted: User,
    /// The testkit's user, who has all permissions.
    pub(crate) admin: User,
}

/// A user name and password. An empty name means the default user.
#[derive(Clone, Debug)]
pub(crate) struct User {
    pub(crate) name: String,
    pub(crate) password: String,
}

impl User {
    pub(crate) fn with_random_password(name: &str) -> Self {
        Self { name: name.to_owned(), password: random_id() }
    }

    /// Returns `user:password@`, percent-encoded, or an empty string if there are no credentials.
    pub(crate) fn url_userinfo(&self) -> String {
        if self.name.is_empty() && self.password.is_empty() {
            return String::new();
        }
        let encode = |part| utf8_percent_encode(part, RESERVED);
        format!("{}:{}@", encode(&self.name), encode(&self.password))
    }
}
