//! An in-memory store and a model server, which have the same clock and the same holder.

use std::time::Duration;

use fred::types::Value;
use leasehold_model::{ClientId, Mode, Output, Reply, Server};
use proptest::prop_assert_eq;
use proptest::test_runner::TestCaseError;
use uuid::Uuid;

use crate::backend::api::{
    AcquireAll, AcquireAllReply, ExtendedOps, PushHandler, SlotOp, SlotRecords, SlotReply, SlotRequest,
};
use crate::backend::redis::codec::slot as codec;
use crate::backend::{Memory, MemoryConnection};
use crate::base::{Clock, Keys, OwnerId, ServerTime};

const NAME: &str = "job";
const CONNECTION: ClientId = 1;
const TIMEOUT: Duration = Duration::from_secs(1);

/// Longer than any program.
const LEASE: Duration = Duration::from_hours(20 * 365 * 24);

pub(super) struct Stores {
    keys: Keys,
    memory: Memory,
    connection: MemoryConnection,
    server: Server,
    /// The latest owner that has acquired the lock.
    pub(super) owner: OwnerId,
    pub(super) now: ServerTime,
}

impl Stores {
    pub(super) async fn new() -> Self {
        let memory = Memory::default();
        let owner = OwnerId { client: Uuid::from_u128(7), count: 0 };
        let clock = Clock::of_runtime(&tokio::runtime::Handle::current());
        let connection =
            MemoryConnection::new(memory.clone(), owner.client, PushHandler::default(), &clock, false);
        let mut server = Server::new(&"0".repeat(40), Mode::Standalone);
        server.connect(CONNECTION);
        let keys = Keys::new("", NAME).unwrap();
        let mut stores = Self { keys, memory, connection, server, owner, now: ServerTime(0) };
        stores.wait(Duration::ZERO).await;
        stores
    }

    pub(super) async fn wait(&mut self, duration: Duration) {
        tokio::time::advance(duration).await;
        let read = SlotRequest { keys: &self.keys, op: SlotOp::Read(None) };
        let Ok(SlotReply::Records(records)) = self.connection.slot(read, TIMEOUT).await else {
            panic!("the store should reply with its records");
        };
        self.now = records.read_at;
        self.server.set_time(self.now.0.cast_signed());
    }

    /// Makes a new owner the holder. Its record is written directly, so that it has the same token in both stores.
    pub(super) async fn acquire(&mut self) {
        self.release();
        self.owner.count += 1;
        let request = AcquireAll { locks: vec![(&self.keys, self.owner)], lease: LEASE, holder_info: "" };
        let AcquireAllReply::Held(holds) = self.connection.acquire_all(request, TIMEOUT).await.unwrap().body
        else {
            panic!("the lock should be free");
        };
        let owner = self.owner.to_string();
        let metadata = format!("t{} s{} l{}", holds[0].0, self.now.0, LEASE.as_millis());
        self.call(["HSET", NAME, &owner, "1", "owner", &format!("o{owner}"), "f", &metadata]);
    }

    pub(super) fn release(&mut self) {
        self.memory.delete(NAME);
        self.call(["DEL", NAME]);
    }

    pub(super) fn lose_data(&mut self) {
        self.memory.clear();
        self.call(["FLUSHALL"]);
    }

    /// Sends `op` to both stores. Returns the records, or `None` if the worker does not hold the lock.
    pub(super) async fn send(&mut self, op: SlotOp<'_>) -> Result<Option<SlotRecords>, TestCaseError> {
        let keys = self.keys.clone();
        let request = SlotRequest { keys: &keys, op };
        let from_memory = self.connection.slot(request, TIMEOUT).await.unwrap();

        let mut reply = self.call_script(&request, false);
        if matches!(&reply, Reply::Error(error) if error.starts_with("NOSCRIPT")) {
            reply = self.call_script(&request, true);
        }
        let from_script = codec::reply(to_value(reply)).unwrap();

        let script_lines = format!("{from_script:#?}");
        let memory_lines = format!("{from_memory:#?}");
        let difference = script_lines.lines().zip(memory_lines.lines()).find(|(one, other)| one != other);
        prop_assert_eq!(
            difference,
            None,
            "\nrequest: {:?}\nscript: {:?}\nmemory: {:?}",
            op,
            from_script,
            from_memory
        );
        Ok(match from_script {
            SlotReply::Records(records) => Some(*records),
            SlotReply::NotHeld(_) => None,
        })
    }

    fn call_script(&mut self, request: &SlotRequest<'_>, with_source: bool) -> Reply {
        let (command, arguments) = codec::args(request).into_command(codec::script(request.op), with_source);
        self.call(std::iter::once(command.into()).chain(arguments))
    }

    fn call(&mut self, command: impl IntoIterator<Item: AsRef<[u8]>>) -> Reply {
        self.server.request(CONNECTION, command.into_iter().map(|word| word.as_ref().to_vec()).collect());
        match self.server.take_output().pop() {
            Some((_, Output::Frame(reply))) => reply,
            other => panic!("no reply: {other:?}"),
        }
    }
}

fn to_value(reply: Reply) -> Value {
    match reply {
        Reply::Int(number) => Value::Integer(number),
        Reply::Bulk(bytes) => String::from_utf8(bytes).unwrap().into(),
        Reply::Array(items) => Value::Array(items.into_iter().map(to_value).collect()),
        other => panic!("unexpected reply: {other:?}"),
    }
}
