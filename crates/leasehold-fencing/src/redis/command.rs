//! A Redis command to run under a claim.

/// A Redis command for [`RedisClaim::call`](crate::RedisClaim::call).
///
/// Add keys with [`key`](Self::key), so that cluster routing and ACL checks see them.
///
/// The command runs inside a Lua script, which limits it to 7,998 words, or 7,950 on Redis 6. Its name, each key and each
/// argument count as one word. A longer command fails with `BADARGS`, and changes nothing.
///
/// A script cannot return an integer of 2^53 or more in magnitude exactly. If the reply has one, also within a list, the
/// call fails with `INEXACT`, although **the command has run.** Read such a value as a string, as with `GET`.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use leasehold_fencing::FencedCommand;
///
/// let get = FencedCommand::new("GET").key("stock:{42}");
/// let set = FencedCommand::new("SET").key("stock:{42}").arg("9");
/// # Ok(()) }
/// ```
#[derive(Debug, Clone)]
#[must_use = "a command does nothing until it is passed to a claim"]
pub struct FencedCommand {
    pub(super) keys: Vec<Vec<u8>>,
    /// The command name, followed by all keys and other arguments in order.
    pub(super) arguments: Vec<Vec<u8>>,
}

impl FencedCommand {
    /// Creates the command `name`. The server rejects blocking commands and others that scripts cannot
    /// run.
    pub fn new(name: &str) -> Self {
        Self { keys: Vec::new(), arguments: vec![name.into()] }
    }

    /// Appends a key. In a cluster, it must be in the same slot as the mark.
    pub fn key(mut self, key: impl AsRef<[u8]>) -> Self {
        self.keys.push(key.as_ref().to_vec());
        self.arg(key)
    }

    /// Appends an argument that is not a key.
    pub fn arg(mut self, word: impl AsRef<[u8]>) -> Self {
        self.arguments.push(word.as_ref().to_vec());
        self
    }
}
