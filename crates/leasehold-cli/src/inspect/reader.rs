//! Reads one key as a [`Row`], whatever its name.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use fred::interfaces::ClientLike as _;
use fred::types::{ClusterHash, CustomCommand, Value};
use leasehold::{Client, Remaining};
use leasehold_fencing::layout;
use tokio::sync::Mutex;

use super::classify;
use super::row::Row;
use crate::connect::{self, RawConnection};
use crate::exit::{self, Failure};
use crate::settings::Settings;

/// Returns the type, time to live and preview of `KEYS[1]`, in the format of a lock inspection. `ARGV` has the
/// limits for reading a hash: its number of fields, and its size in bytes.
const DESCRIBE: &str = "
local key, preview = KEYS[1], {}
local kind = redis.call('TYPE', key).ok
if kind == 'string' then
  local head = redis.pcall('GETRANGE', key, 0, 63)
  preview[1] = type(head) == 'string' and head or string.sub(redis.call('GET', key), 1, 64)
elseif kind == 'hash' and redis.call('HLEN', key) <= tonumber(ARGV[1]) then
  local bytes = redis.pcall('MEMORY', 'USAGE', key, 'SAMPLES', 0)
  local all = (type(bytes) ~= 'number' or bytes <= tonumber(ARGV[2])) and redis.call('HGETALL', key) or {}
  for i = 1, #all, 2 do
    preview[#preview + 1] = string.sub(all[i], 1, 64) .. '=' .. string.sub(all[i + 1], 1, 64)
  end
end
return {kind, redis.call('PTTL', key), string.sub(table.concat(preview, ' '), 1, 256)}";

pub(super) struct Reader<'a> {
    settings: &'a Settings,
    pub(super) client: Client,
    /// The connections for names that the library rejects, by the address of their primary.
    connections: Mutex<BTreeMap<String, RawConnection>>,
}

impl<'a> Reader<'a> {
    pub(super) async fn connect(settings: &'a Settings) -> Result<Self, Failure> {
        Ok(Self { settings, client: connect::client(settings).await?, connections: Mutex::default() })
    }

    /// Reads `key`, which is on the primary with the address `shard` if that is known. The row contains the start of
    /// a foreign value.
    pub(super) async fn read(&self, key: &[u8], shard: Option<&str>) -> Result<Row, Failure> {
        let prefix = &self.settings.prefix;
        if let Ok(key) = str::from_utf8(key)
            && let Some(name) = layout::name_of(key).map(|name| name.strip_prefix(prefix).unwrap_or(name))
            && let Ok(lock) = self.client.lock(name)
        {
            return Row::resolve(&self.client, name, key, &lock.inspect().await?).await;
        }
        // Other libraries use keys that leasehold does not.
        let name = key.strip_prefix(prefix.as_bytes()).unwrap_or(key);
        let reply = self.describe(key, shard).await?;
        let [kind, ttl, preview] = <[Value; 3]>::try_from(reply.into_array())
            .map_err(|_| Failure::system("cannot read a key", "unexpected reply"))?;
        let free = Row::free(&display(name), &display(key));
        let remaining = ttl.as_i64().and_then(|ms| u64::try_from(ms).ok()).map(Duration::from_millis);
        Ok(match kind.as_str().as_deref() {
            None | Some("none") => free,
            Some(kind) => free.with_value(
                kind,
                &display(preview.as_bytes().unwrap_or_default()),
                remaining.map_or(Remaining::NoExpiry, Remaining::For),
            ),
        })
    }

    /// Runs [`DESCRIBE`] on `shard` if that is connected, and otherwise on each primary until one has the key's slot.
    async fn describe(&self, key: &[u8], shard: Option<&str>) -> Result<Value, Failure> {
        let mut connections = self.connections.lock().await;
        // A connection is put back only if it has worked.
        if let Some((address, connection)) = shard.and_then(|shard| connections.remove_entry(shard))
            && let Some(reply) = describe_on(&connection, key).await?
        {
            connections.insert(address, connection);
            return Ok(reply);
        }
        let mut primaries = self.client.primaries().await?;
        primaries.sort_by_key(|primary| Some(primary.address()) != shard);
        let mut failure = None;
        for primary in primaries {
            let attempt = async {
                let connection = match connections.remove(primary.address()) {
                    Some(connection) => connection,
                    None => connect::raw(self.settings, &primary).await?,
                };
                let reply = describe_on(&connection, key).await?;
                connections.insert(primary.address().to_owned(), connection);
                Ok::<_, Failure>(reply)
            };
            match attempt.await {
                Ok(Some(reply)) => return Ok(reply),
                Ok(None) => {}
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        Err(failure.unwrap_or_else(|| Failure::new(exit::UNAVAILABLE, "a key is moving to another shard")))
    }
}

/// Runs [`DESCRIBE`] on one primary. Returns `None` if the key is on another.
async fn describe_on(connection: &RawConnection, key: &[u8]) -> Result<Option<Value>, Failure> {
    let limits =
        [classify::MAX_LOCK_FIELDS, classify::MAX_LOCK_BYTES].map(|limit| Value::from(limit.to_string()));
    let arguments =
        [DESCRIBE.into(), "1".into(), key.into()].into_iter().chain(limits).collect::<Vec<Value>>();
    let eval = CustomCommand::new_static("EVAL", ClusterHash::Random, false);
    match connection.client().custom(eval, arguments).await {
        Ok(reply) => Ok(Some(reply)),
        Err(error) if matches!(error.details().split(' ').next(), Some("MOVED" | "ASK")) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Converts bytes to text, with `\xNN` for those that are not UTF-8.
fn display(bytes: &[u8]) -> String {
    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        for byte in chunk.invalid() {
            let _ = write!(text, "\\x{byte:02x}");
        }
    }
    text
}
