//! Selects the hashes that may be locks, without copying a large value.

use std::time::Duration;

use fred::error::Error;
use fred::types::Value;

use super::state::NodeState;
use crate::backend::api::{BackendError, BackendErrorKind, Result};
use crate::backend::redis::codec::KeyCommand;
use crate::backend::redis::codec::error::code;
use crate::backend::redis::conn::Session;
use crate::backend::redis::conn::transport::Command;
use crate::base::key_names;

/// A Redis key, which need not be UTF-8.
type Key = Vec<u8>;

/// The fields of leasehold's hashes other than owner IDs and numbers. Those from `kind` on belong to shared records.
const METADATA_FIELDS: [&str; 11] =
    ["owner", "f", "who", "resting", "leader", "mode", "kind", "used", "first", "born", "size"];

/// Every lock record has this field.
const LOCK_FIELD: &str = "f";

/// Every record of a shared kind has this field.
const SHARED_FIELD: &str = "used";

/// Every read-write lock of Redisson has this field.
const MODE_FIELD: &str = "mode";

/// A hash with more fields is not a lock, though it may be a shared kind.
const MAX_LOCK_FIELDS: u64 = 16;

/// The maximum memory usage of a hash whose fields are read.
const MAX_LOCK_BYTES: u64 = 256 * 1024;

/// What any one field says about a hash. A lock has no unknown fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Field {
    /// An owner ID: the hash is very likely a lock.
    Owner,
    /// A name that leasehold uses, and that applications may use too.
    Metadata,
    Unknown,
}

impl Field {
    fn of(name: &str) -> Self {
        if key_names::is_owner_id(name) {
            Self::Owner
        } else if METADATA_FIELDS.contains(&name)
            || name.strip_prefix('#').is_some_and(|number| number.parse::<u16>().is_ok())
        {
            Self::Metadata
        } else {
            Self::Unknown
        }
    }
}

pub(super) struct HashFilter<'a> {
    pub(super) state: &'a NodeState,
    pub(super) session: &'a Session,
    pub(super) timeout: Duration,
    /// The first error for a hash that the user may not read.
    pub(super) denied: Option<BackendError>,
}

enum Reply {
    Value(Value),
    /// The key is not a hash, or has moved to another shard since the scan.
    Gone,
    /// The server does not know the command, or the ACL denies it.
    Refused(BackendError),
}

impl HashFilter<'_> {
    /// One field identifies a small hash. A large hash can only be a shared kind.
    pub(super) async fn locks(&mut self, keys: Vec<Key>) -> Result<Vec<Key>> {
        let mut large = Vec::new();
        let short = self.within(keys, &["HLEN"], &[], MAX_LOCK_FIELDS, &mut large).await?;
        let small =
            self.within(short, &["MEMORY", "USAGE"], &["SAMPLES", "0"], MAX_LOCK_BYTES, &mut large).await?;

        let mut fields = Vec::new();
        let mut unsampled = Vec::new();
        for (key, reply) in self.call(small, &["HRANDFIELD"], &[]).await? {
            match reply {
                Reply::Value(field) => fields.push((key, field)),
                Reply::Gone => {}
                Reply::Refused(_) => unsampled.push(key),
            }
        }
        // Redis 6.0 has no `HRANDFIELD`, and the ACL may deny it. These hashes are small enough to read in full.
        let contents = self.require(unsampled, "HGETALL", &[]).await?;
        fields.extend(
            contents.into_iter().filter_map(|(key, all)| Some((key, all.into_array().into_iter().next()?))),
        );

        let mut locks = Vec::new();
        let mut unsure = Vec::new();
        for (key, field) in fields {
            match field.as_str().map_or(Field::Unknown, |name| Field::of(&name)) {
                Field::Owner => locks.push(key),
                Field::Metadata => unsure.push(key),
                Field::Unknown => {}
            }
        }
        let mut rest = self.without_field(unsure, LOCK_FIELD, &mut locks).await?;
        rest.extend(large);
        let rest = self.without_field(rest, SHARED_FIELD, &mut locks).await?;
        self.without_field(rest, MODE_FIELD, &mut locks).await?;
        Ok(locks)
    }

    /// Returns the keys whose size is within `limit` or may not be measured, and adds the others to `large`.
    async fn within(
        &self,
        keys: Vec<Key>,
        command: &[&'static str],
        arguments: &[&str],
        limit: u64,
        large: &mut Vec<Key>,
    ) -> Result<Vec<Key>> {
        let mut small = Vec::new();
        for (key, reply) in self.call(keys, command, arguments).await? {
            match reply {
                Reply::Value(size) if size.as_u64().is_some_and(|size| size > limit) => large.push(key),
                Reply::Value(_) | Reply::Refused(_) => small.push(key),
                Reply::Gone => {}
            }
        }
        Ok(small)
    }

    /// Returns the hashes that lack `field`, and adds the others to `locks`.
    async fn without_field(&mut self, keys: Vec<Key>, field: &str, locks: &mut Vec<Key>) -> Result<Vec<Key>> {
        let mut rest = Vec::new();
        for (key, exists) in self.require(keys, "HEXISTS", &[field]).await? {
            if exists.as_u64() == Some(1) { locks.push(key) } else { rest.push(key) }
        }
        Ok(rest)
    }

    /// Calls a command that has no substitute. A denial is recorded, and any other refusal is an error.
    async fn require(
        &mut self,
        keys: Vec<Key>,
        command: &'static str,
        arguments: &[&str],
    ) -> Result<Vec<(Key, Value)>> {
        let mut values = Vec::new();
        for (key, reply) in self.call(keys, &[command], arguments).await? {
            match reply {
                Reply::Value(value) => values.push((key, value)),
                Reply::Gone => {}
                Reply::Refused(error) if error.kind == BackendErrorKind::Denied => {
                    self.denied.get_or_insert(error);
                }
                Reply::Refused(error) => return Err(error),
            }
        }
        Ok(values)
    }

    /// Sends `command key arguments` for every key in one pipeline.
    async fn call(
        &self,
        keys: Vec<Key>,
        command: &[&'static str],
        arguments: &[&str],
    ) -> Result<Vec<(Key, Reply)>> {
        let commands: Vec<_> = keys.iter().map(|key| KeyCommand { name: command, key, arguments }).collect();
        let mut replies = self.send(commands.iter().map(|command| command.encode()).collect()).await?;
        self.retry_denied_scripts(&commands, &mut replies).await?;
        let decode = |(command, reply): (KeyCommand<'_>, Result<Value, Error>)| match reply {
            Ok(value) => Ok(Reply::Value(command.decode(value))),
            Err(error) => match code(error.details()) {
                "WRONGTYPE" | "MOVED" | "ASK" => Ok(Reply::Gone),
                "ERR" | "NOPERM" => Ok(Reply::Refused(self.state.failed(&error).without_effect())),
                _ => Err(self.state.failed(&error)),
            },
        };
        let replies: Vec<_> = commands.into_iter().zip(replies).map(decode).collect::<Result<_>>()?;
        Ok(keys.into_iter().zip(replies).collect())
    }

    /// Repeats the wrapped commands that were denied, because the user may be allowed to read their keys but not to write them.
    async fn retry_denied_scripts(
        &self,
        commands: &[KeyCommand<'_>],
        replies: &mut [Result<Value, Error>],
    ) -> Result<()> {
        let has_code = |reply: &Result<Value, Error>, expected: &str| {
            reply.as_ref().is_err_and(|error| code(error.details()) == expected)
        };
        let (retries, denials): (Vec<_>, Vec<_>) = commands
            .iter()
            .zip(replies)
            .filter(|(command, reply)| command.needs_wrapper() && has_code(reply, "NOPERM"))
            .map(|(command, denial)| (command.encode_undeclared(), denial))
            .unzip();
        for (denial, reply) in denials.into_iter().zip(self.send(retries).await?) {
            // If the server refuses this form too, the denial is reported.
            if !has_code(&reply, "ERR") {
                *denial = reply;
            }
        }
        Ok(())
    }

    async fn send(&self, commands: Vec<Command>) -> Result<Vec<Result<Value, Error>>> {
        if commands.is_empty() {
            return Ok(Vec::new());
        }
        let sent = self.session.client.send_pipeline(commands, self.state.adapt(self.timeout)).await;
        sent.map_err(|error| self.state.failed(&error))
    }
}
