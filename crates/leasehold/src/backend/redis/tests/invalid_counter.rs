//! Every script that issues a token refuses an invalid counter, and leaves its value and expiry unchanged.

use super::acquire_all::acquire_all;
use super::batch::{acquire_batched, fillers};
use super::*;
use crate::backend::api::{BackendErrorKind, ChangeOp, Vote};

const VALUES: [&str; 20] = [
    "",
    "x",
    "1.5",
    "1e3",
    " 1",
    "+1",
    "007",
    "-0",
    "-1",
    "-5",
    // The last token, and numbers that Lua rounds. For some of them, the increment carries across nine digits.
    "9007199254740990",
    "9007199254740991",
    "9007199254740993",
    "9999999999999999",
    "9223372036854775806",
    "9223372036854775807",
    "99999999999999999999",
    "-9007199254740993",
    "-10000000000000000",
    "-9223372036854775808",
];

const HOUR_MS: i64 = 3_600_000;

/// A way to make a script issue a token.
#[derive(Debug, Clone, Copy)]
enum Path {
    Acquire(Kind),
    HandOver(Kind),
    Raise(Kind),
    Resize,
    Batch,
    AcquireAll,
    Adopt,
    Vote { min_token: u64 },
}

const PATHS: [Path; 12] = [
    Path::Acquire(Kind::Lock),
    Path::Acquire(Kind::Semaphore),
    Path::HandOver(Kind::Lock),
    Path::HandOver(Kind::Semaphore),
    Path::Raise(Kind::Lock),
    Path::Raise(Kind::Semaphore),
    Path::Resize,
    Path::Batch,
    Path::AcquireAll,
    Path::Adopt,
    Path::Vote { min_token: 0 },
    // A token that is ahead of the server's clock selects the fast path.
    Path::Vote { min_token: 9_000_000_000_000_000 },
];

impl Path {
    fn kind(self) -> Kind {
        match self {
            Self::Acquire(kind) | Self::HandOver(kind) | Self::Raise(kind) => kind,
            Self::Resize => Kind::Semaphore,
            _ => Kind::Lock,
        }
    }

    /// Sets up the path, calls `corrupt`, and runs the script. Returns the error that the requester gets.
    async fn run(
        self,
        server: &TestServer,
        client: &mut Client,
        keys: &Keys,
        corrupt: impl AsyncFnOnce(),
    ) -> Option<BackendError> {
        let owner = client.new_owner();
        let share = Share { count: 1, capacity: 1 };
        let (holder, token) = match self {
            Self::HandOver(_) | Self::Raise(_) | Self::Resize | Self::Adopt => {
                client.hold_share(keys, share).await
            }
            _ => (owner, 0),
        };
        if matches!(self, Self::HandOver(_) | Self::Resize) {
            client.acquire_share(keys, owner, share, Mode::Wait(None)).await.unwrap();
        }
        corrupt().await;
        match self {
            Self::Acquire(_) => client.acquire_share(keys, owner, share, Mode::Try).await.err(),
            Self::HandOver(_) => {
                client.release(keys, holder).await;
                client.acquire_share(keys, owner, share, Mode::Wait(None)).await.err()
            }
            Self::Resize => {
                let changer = client.new_owner();
                client.change(keys, changer, ChangeOp::Resize(Some(2))).await.unwrap();
                client.acquire_share(keys, owner, share, Mode::Wait(None)).await.err()
            }
            Self::Raise(_) => client.raise(keys, holder, token + 10).await.err(),
            Self::Batch => {
                let fillers = fillers(server, client).await;
                acquire_batched(client, &fillers, std::slice::from_ref(keys)).await.remove(0).1.err()
            }
            Self::AcquireAll => acquire_all(client, &[(keys, owner)]).await.err(),
            Self::Adopt => client.adopt(keys, holder, token, owner).await.err(),
            Self::Vote { min_token } => {
                let start_key = format!("{}born", server.prefix()).as_str().into();
                let holder_info = "wtest".into();
                let vote =
                    Vote { keys: keys.clone(), start_key, owner, lease: LEASE, holder_info, min_token };
                client.server.vote(&vote, TIMEOUT).await.err()
            }
        }
    }
}

/// Tries every path with every invalid value, and with a list.
async fn assert_refused_and_unchanged(fence_ttl: Duration, expires: bool) {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let config = NodeConfig { fence_ttl, ..NodeConfig::default() };
    let mut client = Client::connect(server.url(), server.prefix(), config).await.unwrap();
    client.ensure_subscribed().await;
    let mut failures = Vec::new();
    for (row, path) in PATHS.into_iter().enumerate() {
        let cases = VALUES.map(|value| ("SET", value)).into_iter().chain([("RPUSH", "1")]);
        for (column, (command, value)) in cases.enumerate() {
            let keys = keys(&server, &format!("{row}-{column}")).of_kind(path.kind());
            let fence = keys.fence().concat();
            let mut before = None;
            let corrupt = async || {
                admin_call(&mut admin, &["DEL", &fence]).await;
                admin_call(&mut admin, &[command, &fence, value]).await;
                if expires {
                    admin_call(&mut admin, &["PEXPIRE", &fence, &HOUR_MS.to_string()]).await;
                }
                before = Some(admin.call(&["GET", &fence]).await);
            };
            let error = path.run(&server, &mut client, &keys, corrupt).await.map(|error| error.kind);
            let after = admin.call(&["GET", &fence]).await;
            let ttl = admin.call(&["PTTL", &fence]).await.int();
            let same_ttl = if expires { (HOUR_MS / 2..=HOUR_MS).contains(&ttl) } else { ttl == -1 };
            if error != Some(BackendErrorKind::BadCounter) || before.as_ref() != Some(&after) || !same_ttl {
                failures
                    .push(format!("{path:?}, {command} {value:?}: {error:?}, left {after:?}, PTTL {ttl}"));
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[tokio::test]
async fn invalid_counter_gets_no_expiry() {
    assert_refused_and_unchanged(Duration::from_secs(60), false).await;
}

#[tokio::test]
async fn invalid_counter_keeps_its_expiry() {
    assert_refused_and_unchanged(Duration::from_secs(60), true).await;
}

#[tokio::test]
async fn invalid_counter_keeps_its_expiry_with_plain_tokens() {
    assert_refused_and_unchanged(Duration::ZERO, true).await;
}
