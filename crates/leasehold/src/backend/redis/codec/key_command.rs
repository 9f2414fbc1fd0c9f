//! Encodes a plain command on a key that may belong to another program, and decodes its reply.
//!
//! fred drops a list that begins like a pub/sub frame, and an error that is not UTF-8. Every later call on the connection
//! then gets the reply of the next one. A command that could get such a reply therefore runs inside a script. The script
//! nests the reply in a list of one value, and its errors do not quote the key.

use fred::bytes::Bytes;
use fred::types::Value;

const WRAPPER: &str = "return {redis.pcall(unpack(ARGV))}";

/// A command that reads one key.
#[derive(Clone, Copy)]
pub(crate) struct KeyCommand<'a> {
    /// The command's name, and its subcommand if it has one.
    pub(crate) name: &'a [&'static str],
    pub(crate) key: &'a [u8],
    pub(crate) arguments: &'a [&'a str],
}

impl KeyCommand<'_> {
    /// Returns the command to send, and its arguments.
    pub(crate) fn encode(self) -> (&'static str, Vec<Bytes>) {
        if self.needs_wrapper() {
            let start = [WRAPPER.into(), "1".into(), Bytes::copy_from_slice(self.key)];
            ("EVAL", start.into_iter().chain(self.words()).collect())
        } else {
            (self.name[0], self.words().skip(1).collect())
        }
    }

    /// Encodes a wrapped command without declaring its key, for a user who may only read that key. A script needs the
    /// permission to write the keys that it declares, but some servers refuse a script that declares none.
    pub(crate) fn encode_undeclared(self) -> (&'static str, Vec<Bytes>) {
        ("EVAL", [WRAPPER.into(), "0".into()].into_iter().chain(self.words()).collect())
    }

    fn words(self) -> impl Iterator<Item = Bytes> {
        let name = self.name.iter().map(|word| word.as_bytes());
        let arguments = self.arguments.iter().map(|word| word.as_bytes());
        name.chain([self.key]).chain(arguments).map(Bytes::copy_from_slice)
    }

    /// Returns the command's own reply.
    pub(crate) fn decode(self, reply: Value) -> Value {
        match reply {
            Value::Array(mut values) if self.needs_wrapper() => values.pop().unwrap_or(Value::Null),
            reply => reply,
        }
    }

    pub(crate) fn needs_wrapper(self) -> bool {
        let reply_begins_with_data = self.name == ["HGETALL"];
        // The error for an unknown command quotes up to 128 bytes of the key, which can end inside a character.
        let error_may_not_be_utf8 = !self.key.is_ascii();
        reply_begins_with_data || error_may_not_be_utf8
    }
}
