//! A test store in Redis or Valkey.

use fred::clients::Client;
use fred::error::Error;
use fred::interfaces::ClientLike;
use fred::types::{ClusterHash, CustomCommand, Value};
use leasehold_fencing::{FenceError, FencedCommand, FencedStore, RedisClaim, RedisFence, Token};
use leasehold_testkit::Server;

use crate::redis::{client, fence};
use crate::test_store::TestStore;

pub struct RedisStore {
    client: Client,
    fence: RedisFence,
}

impl RedisStore {
    pub async fn new(server: &Server, scope: &str) -> Self {
        Self { client: client(server).await, fence: fence(server, scope).await }
    }

    async fn call_unfenced(&self, command: &'static str, arguments: Vec<Value>) -> Value {
        let command = CustomCommand::new_static(command, ClusterHash::FirstKey, false);
        self.client.custom(command, arguments).await.unwrap()
    }
}

fn value_key(resource: &str) -> String {
    format!("value:{resource}")
}

impl FencedStore for RedisStore {
    type Error = Error;
    type Claim = RedisClaim;

    async fn claim(&self, token: &Token) -> Result<RedisClaim, FenceError<Error>> {
        self.fence.claim(token, format!("mark:{}", token.resource())).await
    }

    async fn read(&self, claim: &RedisClaim) -> Result<Option<Vec<u8>>, FenceError<Error>> {
        let get = FencedCommand::new("GET").key(value_key(claim.token().resource()));
        Ok(claim.call(get).await?.into_bytes().map(|bytes| bytes.to_vec()))
    }

    async fn write(&self, claim: &RedisClaim, value: &[u8]) -> Result<(), FenceError<Error>> {
        let set = FencedCommand::new("SET").key(value_key(claim.token().resource())).arg(value);
        claim.call(set).await.map(drop)
    }
}

impl TestStore for RedisStore {
    async fn read_unfenced(&self, resource: &str) -> Option<Vec<u8>> {
        let value = self.call_unfenced("GET", vec![value_key(resource).into()]).await;
        value.into_bytes().map(|bytes| bytes.to_vec())
    }

    async fn write_unfenced(&self, resource: &str, value: &[u8]) {
        self.call_unfenced("SET", vec![value_key(resource).into(), value.into()]).await;
    }
}
