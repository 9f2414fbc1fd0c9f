//! A builder for the arguments of a script call.

use std::time::Duration;

use fred::bytes::Bytes;
use uuid::Uuid;

use crate::backend::redis::scripts::Script;
use crate::base::{OwnerId, Side};

/// The key count, keys and arguments of a script call.
///
/// They share one buffer. With an allocation each, a batch of renewals would spend most of its time allocating.
pub(crate) struct Args {
    buffer: String,
    /// The offset at which each argument ends.
    ends: Vec<usize>,
    /// Replaces the first key, which then need not be UTF-8.
    raw_key: Option<Bytes>,
}

impl Args {
    /// Starts a call whose first `keys` arguments are keys.
    pub(super) fn new(keys: usize) -> Self {
        let buffer = String::with_capacity(384 + 32 * keys);
        let ends = Vec::with_capacity(12 + keys);
        Self { buffer, ends, raw_key: None }.arg(keys as u64)
    }

    /// Starts a call with one key of any bytes.
    pub(super) fn with_raw_key(key: &[u8]) -> Self {
        // `finish` replaces the empty key.
        Self { raw_key: Some(Bytes::copy_from_slice(key)), ..Self::new(1).arg("") }
    }

    pub(super) fn arg(mut self, arg: impl Arg) -> Self {
        arg.write(&mut self.buffer);
        self.ends.push(self.buffer.len());
        self
    }

    /// Appends a name and its value, for a script that calls `read_named_args`.
    pub(super) fn named(self, name: &str, value: impl Arg) -> Self {
        self.arg(name).arg(value)
    }

    /// Like [`named`](Self::named), but leaves an absent value out.
    pub(super) fn optional(self, name: &str, value: Option<impl Arg>) -> Self {
        match value {
            Some(value) => self.named(name, value),
            None => self,
        }
    }

    /// Appends a named argument only if `is_set`, so that the script can use it as a condition.
    pub(super) fn flag(self, name: &str, is_set: bool) -> Self {
        self.optional(name, is_set.then_some("1"))
    }

    /// Appends a space and `word` to the last argument.
    pub(super) fn word(mut self, word: impl Arg) -> Self {
        self.ends.pop();
        self.buffer.push(' ');
        self.arg(word)
    }

    pub(super) fn args(self, args: impl IntoIterator<Item: Arg>) -> Self {
        args.into_iter().fold(self, Self::arg)
    }

    /// Returns the `EVAL` or `EVALSHA` command that calls `script`.
    pub(in crate::backend::redis) fn into_command(
        self,
        script: &Script,
        with_source: bool,
    ) -> (&'static str, Vec<Bytes>) {
        if with_source {
            tracing::debug!(script = script.name, "sending the script's source");
            ("EVAL", self.finish(Bytes::copy_from_slice(script.text.as_bytes())))
        } else {
            ("EVALSHA", self.finish(script.sha.clone()))
        }
    }

    /// Returns the arguments of `EVAL` or `EVALSHA`, given the script's source or digest.
    pub(crate) fn finish(self, script: Bytes) -> Vec<Bytes> {
        let buffer = Bytes::from(self.buffer);
        let mut start = 0;
        let args = self.ends.into_iter().map(|end| buffer.slice(std::mem::replace(&mut start, end)..end));
        let mut all: Vec<_> = std::iter::once(script).chain(args).collect();
        if let (Some(key), [_script, _key_count, first_key, ..]) = (self.raw_key, &mut *all) {
            *first_key = key;
        }
        all
    }
}

/// A value that is sent as one argument.
pub(super) trait Arg {
    fn write(self, buffer: &mut String);
}

impl Arg for &str {
    fn write(self, buffer: &mut String) {
        buffer.push_str(self);
    }
}

impl Arg for Side<'_> {
    fn write(self, buffer: &mut String) {
        buffer.extend(self);
    }
}

impl Arg for u64 {
    fn write(self, buffer: &mut String) {
        buffer.push_str(itoa::Buffer::new().format(self));
    }
}

impl Arg for Duration {
    fn write(self, buffer: &mut String) {
        millis(self).write(buffer);
    }
}

impl Arg for Uuid {
    fn write(self, buffer: &mut String) {
        buffer.push_str(self.hyphenated().encode_lower(&mut Uuid::encode_buffer()));
    }
}

impl Arg for OwnerId {
    fn write(self, buffer: &mut String) {
        self.client.write(buffer);
        buffer.push(':');
        self.count.write(buffer);
    }
}

/// Converts to milliseconds. Rounds up, so that the server never uses a shorter time than was requested.
pub(super) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests;
