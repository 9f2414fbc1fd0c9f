//! With the `redisson` option, one store checks the tokens of both libraries.

use futures_util::future::join_all;
use leasehold_fencing::Token;
use leasehold_testkit::checkers::{Rule, assert_rules};
use leasehold_testkit::redisson::{JavaClient, JavaKind, JavaLock};
use leasehold_testkit::{Event, Recorder};
use leasehold_tests::acquire_free;
use leasehold_tests::kinds::Kind;
use leasehold_tests::recording::{AcquireMode, RecordingGuard, RecordingLock};
use leasehold_tests::store::Store;

use super::fleet::{Fleet, Setup};
use crate::support::finish;

/// The script with which [`Store`] checks tokens, after the fragments that it includes. Java runs it too.
const FENCED: &str = concat!(
    include_str!("../../../crates/leasehold-fencing/src/lua/mark.lua"),
    include_str!("../../../crates/leasehold-fencing/src/lua/command_size.lua"),
    include_str!("../../../crates/leasehold-fencing/src/redis/fenced.lua")
);

const NAME: &str = "a";

/// One lock and its fenced store, with a history of their use.
struct Run {
    fleet: Fleet,
    recorder: Recorder,
    store: Store,
    script: String,
}

/// A hold of an `RFencedLock`.
struct JavaHold {
    op: String,
    token: u64,
}

impl Run {
    async fn new(fleet: Fleet) -> Self {
        let status_only = format!("return (function()\n{FENCED}\nend)()[2]");
        let script = fleet.server().admin().await.call(&["SCRIPT", "LOAD", &status_only]).await.text();
        Self { store: Store::on(fleet.server()).await, recorder: Recorder::new("mixed"), script, fleet }
    }

    async fn rust_lock(&self) -> RecordingLock {
        RecordingLock::new(
            Kind::Lock.handle(&self.fleet.rust().await, NAME),
            Kind::Lock,
            &self.recorder,
            &self.store,
        )
    }

    async fn java_acquire(&self, lock: &JavaLock) -> JavaHold {
        let op = self.recorder.next_op_id();
        let holder = lock.owner().await;
        self.recorder.record(&op, Event::acquire(&self.fleet.key(NAME)));
        let token = lock.lock().await;
        self.recorder.record(&op, Event::Acquired { holder, token, until: u64::MAX });
        JavaHold { op, token }
    }

    /// Appends to the store from Java, and returns whether the store accepted the token.
    async fn java_write(&self, java: &JavaClient, hold: &JavaHold, number: u32) -> bool {
        let key = self.fleet.key(NAME);
        let id = format!("{}#{number}", hold.op);
        // Redisson's tokens have no holder, so all use the same one.
        let token = Token::new(&*key, hold.token, [0; 16]).unwrap().to_string();
        let (resource, rest) = token.split_once('@').unwrap();
        let (sequence, holder) = rest.split_once(':').unwrap();
        let mark = format!("mark:{key}");
        let list = format!("list:{key}");
        let entry = format!("{id} ");
        let arguments = [
            "2", &mark, &list, "call", sequence, holder, resource, "claim", "0", "unknown", "0", "APPEND",
            &list, &entry,
        ];
        self.recorder.record(&hold.op, Event::Write { id: id.clone() });
        let status = java.evalsha(&self.script, &arguments).await;
        assert!(status == "ok" || status == "refused", "{status}");
        self.recorder.record(&hold.op, Event::Wrote { id, accepted: Some(status == "ok") });
        status == "ok"
    }

    /// Checks the history, and returns the number of accepted writes.
    async fn check(&self, rules: &[Rule]) -> usize {
        self.store.record_contents(&[self.fleet.key(NAME)], &self.recorder).await;
        let history = self.recorder.history();
        assert_rules(&history, rules);
        history.writes().iter().filter(|write| write.accepted == Some(true)).count()
    }
}

async fn acquire(lock: &RecordingLock) -> RecordingGuard {
    lock.acquire(AcquireMode::Wait).await.unwrap().unwrap()
}

#[tokio::test]
async fn the_option_shares_the_token_sequence_with_redisson() {
    Fleet::standalone(Setup::WithOption, async |fleet| {
        let ours = fleet.rust().await.lock(NAME).unwrap();
        let java = fleet.java().await;
        let theirs = fleet.java_lock(&java, JavaKind::Fenced, NAME);
        let mut tokens = Vec::new();
        for _ in 0..3 {
            tokens.push(theirs.lock().await);
            theirs.unlock().await.unwrap();
            let guard = acquire_free(&ours).await;
            tokens.push(guard.token().sequence());
            let _outcome = guard.release().await.unwrap();
        }
        assert!(tokens.is_sorted_by(|a, b| a < b), "{:?}: {tokens:?}", fleet.jar);
        let counter = format!("redisson_lock_token:{{{}}}", fleet.key(NAME));
        assert_eq!(fleet.server().admin().await.call(&["PTTL", &counter]).await.int(), -1);
    })
    .await;
}

#[tokio::test]
async fn a_mixed_run_with_one_fenced_store_passes_the_checkers() {
    const TURNS: usize = 15;
    Fleet::standalone(Setup::WithOption, async |fleet| {
        let run = Run::new(fleet).await;
        let rust = (0..3).map(async |_| {
            let lock = run.rust_lock().await;
            for _ in 0..TURNS {
                let mut guard = acquire(&lock).await;
                guard.write().await;
                let _outcome = guard.release().await.unwrap();
            }
        });
        let java = run.fleet.java().await;
        let java = (0..3).map(async |_| {
            let lock = run.fleet.java_lock(&java, JavaKind::Fenced, NAME);
            for _ in 0..TURNS {
                let hold = run.java_acquire(&lock).await;
                run.java_write(&java, &hold, 1).await;
                run.recorder.record(&hold.op, Event::Release);
                lock.unlock().await.unwrap();
            }
        });
        finish("the mixed run", async { tokio::join!(join_all(rust), join_all(java)) }).await;
        assert_eq!(run.check(&[Rule::Exclusion, Rule::Tokens, Rule::Fence, Rule::Replay]).await, 6 * TURNS);
    })
    .await;
}

#[tokio::test]
async fn a_store_refuses_the_stale_holder_of_either_library() {
    Fleet::standalone(Setup::WithOption, async |fleet| {
        let run = Run::new(fleet).await;
        let ours = run.rust_lock().await;
        let java = run.fleet.java().await;
        let theirs = run.fleet.java_lock(&java, JavaKind::Fenced, NAME);

        let mut stale = acquire(&ours).await;
        stale.write().await;
        assert!(theirs.force_unlock().await);
        let hold = run.java_acquire(&theirs).await;
        assert!(run.java_write(&java, &hold, 1).await, "the current Redisson holder");
        stale.write().await;

        assert!(theirs.force_unlock().await);
        acquire(&ours).await.write().await;
        assert!(!run.java_write(&java, &hold, 2).await, "the stale Redisson holder");
        assert_eq!(run.check(&[Rule::Tokens, Rule::Fence, Rule::Replay]).await, 3);
    })
    .await;
}
