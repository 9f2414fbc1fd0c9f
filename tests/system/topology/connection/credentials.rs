//! Credentials that change, and providers that misbehave.

use std::convert::Infallible;
use std::future::pending;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use leasehold::{Client, ClientBuilder, Credentials, ErrorKind, Outcome, blocking};
use leasehold_testkit::{Server, eventually, stats};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::log::Log;
use leasehold_tests::{acquire_free, client_builder, ms};
use tokio::time::timeout;

use super::support::{SOON, acquire_eventually, disconnect_user, set_user};
use crate::fencing::client_fence::{claim, fence_of, write_eventually};
use crate::support::SHORT;
use crate::topology::quorum::support::{builder as quorum_builder, servers};

const HOUR: Duration = Duration::from_secs(3_600);

/// A source of credentials that the test controls.
#[derive(Clone)]
struct Vault {
    answer: Arc<Mutex<Answer>>,
    calls: Arc<AtomicUsize>,
}

#[derive(Clone)]
enum Answer {
    Return(Credentials),
    Fail,
    Panic,
    Hang,
    /// Blocks the thread until the sender is dropped.
    Block(Arc<Mutex<mpsc::Receiver<()>>>),
}

impl Vault {
    fn new(answer: Answer) -> Self {
        Self { answer: Arc::new(Mutex::new(answer)), calls: Arc::default() }
    }

    fn set(&self, answer: Answer) {
        *self.answer.lock().unwrap() = answer;
    }

    fn calls(&self) -> usize {
        self.calls.load(SeqCst)
    }

    fn provide_for<C>(&self, builder: ClientBuilder<C>) -> ClientBuilder<C> {
        let vault = self.clone();
        builder.credentials_provider(async move || {
            let answer = vault.answer.lock().unwrap().clone();
            vault.calls.fetch_add(1, SeqCst);
            // Needs a runtime, as a real provider does.
            tokio::time::sleep(ms(10)).await;
            match answer {
                Answer::Return(credentials) => Ok(credentials),
                Answer::Fail => Err("the vault is sealed"),
                Answer::Panic => panic!("a bug in the provider"),
                Answer::Hang => pending().await,
                Answer::Block(until) => {
                    let _ = until.lock().unwrap().recv();
                    Err("unblocked")
                }
            }
        })
    }

    async fn connect(&self, server: &Server) -> Client {
        // A timeout would make the client replace a connection.
        self.provide_for(client_builder(server)).command_timeout(SOON).connect().await.unwrap()
    }
}

/// Makes `password` the only password of the server's restricted user.
async fn rotate(server: &Server, password: &str) -> Credentials {
    set_user(server, &["resetpass", &format!(">{password}")]).await;
    Credentials::new(server.user(), password)
}

/// Returns the IDs of the connections that have finished their handshake as `user`, in ascending order.
async fn connections_of(server: &Server, user: &str, kind: &str) -> Vec<u64> {
    let list = server.admin().await.call(&["CLIENT", "LIST", "TYPE", kind]).await.text();
    let own =
        list.lines().filter(|line| line.contains(&format!(" user={user} ")) && line.contains("=leasehold-"));
    let mut ids: Vec<u64> = own.map(|line| line.split(['=', ' ']).nth(1).unwrap().parse().unwrap()).collect();
    ids.sort_unstable();
    ids
}

#[tokio::test]
async fn hold_survives_rotations_and_connections_share_each_call() {
    for lifetime in [None, Some(HOUR)] {
        let log = Log::capture();
        let server = Server::dedicated().await;
        let vault = Vault::new(Answer::Fail);
        let issue = async |password: &str| {
            let credentials = Credentials::new(server.user(), password);
            vault.set(Answer::Return(lifetime.into_iter().fold(credentials, Credentials::expires_in)));
            rotate(&server, password).await;
        };
        issue("s3cret-0").await;
        let client = vault.connect(&server).await;
        let guard = acquire_free(&client.lock("a").unwrap()).await;
        for round in 1..=3 {
            issue(&format!("s3cret-{round}")).await;
            disconnect_user(&server).await;
            eventually("both connections are back", SOON, async || {
                connections_of(&server, server.user(), "normal").await.len() == 2
            })
            .await;
            guard.confirm().await.unwrap();
        }
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        if lifetime.is_some() {
            assert_eq!(vault.calls(), 4, "expected one call per password");
        }
        assert_eq!(log.containing("login is refused"), [""; 0], "stale credentials must not be reported");
        assert_eq!(log.containing("s3cret"), [""; 0]);
    }
}

#[tokio::test]
async fn fence_names_a_refused_login_and_follows_a_rotation() {
    let server = Server::dedicated().await;
    let vault = Vault::new(Answer::Return(rotate(&server, "first").await));
    let stem = format!("{}{{a}}", server.prefix());
    let claim = claim(&fence_of(&vault.connect(&server).await), &stem).await;
    let second = rotate(&server, "second").await;
    disconnect_user(&server).await;
    eventually("the error names the login", SOON * 4, async || {
        let read = leasehold_fencing::FencedCommand::new("GET").key(&stem);
        claim.call(read).await.unwrap_err().to_string().contains("rejected the user name or password")
    })
    .await;
    vault.set(Answer::Return(second));
    write_eventually(&claim, &stem).await;
}

/// Each token belongs to a user of its own. Deleting that user closes exactly the connections that still use the
/// token, which is what a hosted service does at its expiry.
#[tokio::test]
async fn connections_log_in_again_before_their_token_expires() {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let issue = async |user: &str| {
        let command = ["ACL", "SETUSER", user, "on", ">token", "~*", "&*", "+@all"];
        assert_eq!(server.admin().await.call(&command).await.error(), None);
        Answer::Return(Credentials::new(user, "token").expires_in(ms(2_000)))
    };
    let vault = Vault::new(issue("first").await);
    let client = vault.connect(&server).await;
    let lock = client.lock("a").unwrap();
    let guard = acquire_free(&lock).await;
    let waiter = tokio::spawn(async move { lock.acquire().await });
    inspector.wait_for_queue_len("a", 1).await;
    let commands = connections_of(&server, "first", "normal").await;

    for (old, new) in [("first", "second"), ("second", "third")] {
        vault.set(issue(new).await);
        eventually("all connections use the new token", SOON, async || {
            connections_of(&server, new, "normal").await.starts_with(&commands[..2])
                && connections_of(&server, new, "pubsub").await.len() == 1
        })
        .await;
        assert_eq!(inspector.admin.call(&["ACL", "DELUSER", old]).await.int(), 1);
    }
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let next = timeout(SOON, waiter).await.expect("the waiter was not served").unwrap().unwrap();
    assert_eq!(next.release().await.unwrap(), Outcome::Released);
}

/// The first credentials expire meanwhile, so a connection that ends cannot be reopened.
#[tokio::test]
async fn open_connections_keep_renewing_whatever_the_provider_does() {
    let (_unblock, blocked) = mpsc::channel();
    let check = async |answer: Answer| {
        let server = Server::dedicated().await;
        let vault = Vault::new(Answer::Return(rotate(&server, "right").await.expires_in(ms(2_000))));
        let client = vault.provide_for(client_builder(&server)).lease(SHORT).connect().await.unwrap();
        let guard = acquire_free(&client.lock("a").unwrap()).await;
        let calls = vault.calls();
        vault.set(answer);
        eventually("the provider is called again", SOON, async || vault.calls() > calls).await;
        let mut admin = server.admin().await;
        let before = stats(&mut admin).await.scripts();
        eventually("a whole lease is renewed", SHORT + SOON, async || {
            stats(&mut admin).await.scripts() >= before + 4
        })
        .await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    };
    tokio::join!(
        check(Answer::Fail),
        check(Answer::Panic),
        check(Answer::Hang),
        check(Answer::Block(Arc::new(Mutex::new(blocked)))),
        check(Answer::Return(Credentials::new("unknown", "wrong").expires_in(HOUR))),
    );
}

#[tokio::test]
async fn reconnect_uses_the_previous_credentials_while_the_provider_is_down() {
    let check = async |answer: Answer| {
        let server = Server::dedicated().await;
        let vault = Vault::new(Answer::Return(rotate(&server, "right").await));
        let client = vault.connect(&server).await;
        vault.set(answer);
        let before = vault.calls();
        // The first credentials are reused for a second.
        tokio::time::sleep(ms(1_000)).await;
        disconnect_user(&server).await;
        drop(acquire_eventually(&client.lock("a").unwrap()).await);
        assert!(vault.calls() > before);
    };
    tokio::join!(check(Answer::Fail), check(Answer::Hang));
}

#[tokio::test]
async fn connect_explains_why_the_provider_gave_no_usable_credentials() {
    let server = Server::start().await;
    let wrong = Answer::Return(Credentials::new(server.user(), "s3cret"));
    for (answer, kind, expected) in [
        (Answer::Fail, ErrorKind::Unavailable, "the credentials provider failed: the vault is sealed"),
        (Answer::Panic, ErrorKind::Unavailable, "the credentials provider failed: it panicked"),
        (Answer::Hang, ErrorKind::TimedOut, "the credentials provider did not return in time"),
        (wrong, ErrorKind::Denied, "WRONGPASS"),
    ] {
        let limit = if kind == ErrorKind::TimedOut { ms(200) } else { SOON };
        let builder = Vault::new(answer).provide_for(client_builder(&server)).connect_timeout(limit);
        let error = builder.connect().await.unwrap_err();
        assert_eq!(error.kind(), kind, "{error}");
        assert!(error.to_string().contains(expected), "{error}");
        assert!(!format!("{error:?}").contains("s3cret"), "{error:?}");
    }
}

#[tokio::test]
async fn hung_call_does_not_prevent_the_next_one() {
    let server = Server::dedicated().await;
    let vault = Vault::new(Answer::Hang);
    let client = vault.provide_for(client_builder(&server)).connect_lazy().unwrap();
    eventually("the provider is called", SOON, async || vault.calls() > 0).await;
    vault.set(Answer::Return(rotate(&server, "right").await));
    let lock = client.lock("a").unwrap();
    let guard = timeout(SOON * 2, lock.acquire()).await.expect("the client waited for the hung call");
    assert_eq!(guard.unwrap().release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn the_last_source_of_credentials_wins() {
    let server = Server::dedicated().await;
    let right = Vault::new(Answer::Return(rotate(&server, "right").await));
    right.provide_for(client_builder(&server).credentials("unknown", "wrong")).connect().await.unwrap();
    let unused = Vault::new(Answer::Fail);
    unused.provide_for(client_builder(&server)).credentials(server.user(), "right").connect().await.unwrap();
    assert_eq!(unused.calls(), 0);
}

#[tokio::test]
async fn quorum_shares_one_call_among_its_servers() {
    let servers = servers(3).await;
    for server in &servers {
        let command = ["ACL", "SETUSER", "app", "on", ">token", "~*", "&*", "+@all"];
        assert_eq!(server.admin().await.call(&command).await.error(), None);
        set_user(server, &["off"]).await;
    }
    let vault = Vault::new(Answer::Return(Credentials::new("app", "token").expires_in(HOUR)));
    let client = vault.provide_for(quorum_builder(&servers)).connect().await.unwrap();
    assert_eq!(acquire_free(&client.lock("a").unwrap()).await.release().await.unwrap(), Outcome::Released);
    assert_eq!(vault.calls(), 1);
}

#[tokio::test]
async fn blocking_client_logs_in_as_the_default_user_with_an_async_fn() {
    async fn provider() -> Result<Credentials, Infallible> {
        tokio::task::yield_now().await;
        Ok(Credentials::new("", "s3cret"))
    }
    let server = Server::builder().password("s3cret").start().await;
    let builder = blocking::Client::builder(&format!("redis://{}", server.address())).prefix(server.prefix());
    let outcome = std::thread::spawn(move || {
        let client = builder.credentials_provider(provider).connect().unwrap();
        client.lock("a").unwrap().acquire().unwrap().release().unwrap()
    });
    assert_eq!(outcome.join().unwrap(), Outcome::Released);
}
