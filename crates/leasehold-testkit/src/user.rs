//! Server credentials.

use std::fmt::Write as _;

use crate::random::random_id;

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
        let encode = |part: &str| {
            part.bytes().fold(String::new(), |mut encoded, byte| {
                if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
                    encoded.push(char::from(byte));
                } else {
                    let _ = write!(encoded, "%{byte:02X}");
                }
                encoded
            })
        };
        format!("{}:{}@", encode(&self.name), encode(&self.password))
    }
}
