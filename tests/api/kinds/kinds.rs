//! One name, one kind.

use leasehold::{Client, Error, ErrorKind, Guard};
use leasehold_testkit::{Server, keys};
use leasehold_tests::client;

const KINDS: [(&str, &str); 5] = [
    ("lock", "a lock"),
    ("rw_lock", "a read-write lock"),
    ("semaphore", "a semaphore"),
    ("latch", "a latch"),
    ("barrier", "a barrier"),
];

/// Tries to use the name as that kind. A guard, if it gives one.
async fn use_as(client: &Client, kind: &str, waits: bool) -> Result<Option<Guard>, Error> {
    let attempt = match (kind, waits) {
        ("lock", false) => client.lock("name")?.try_acquire().await?,
        ("rw_lock", false) => client.rw_lock("name")?.try_read().await?,
        ("semaphore", false) => client.semaphore("name", 3)?.try_acquire().await?,
        ("lock", true) => return client.lock("name")?.acquire().await.map(Some),
        ("rw_lock", true) => return client.rw_lock("name")?.write().await.map(Some),
        ("semaphore", true) => return client.semaphore("name", 3)?.acquire().await.map(Some),
        ("latch", false) => return client.latch("name")?.close(1).await.map(|_| None),
        ("latch", true) => return client.latch("name")?.wait().await.map(|()| None),
        _ => return client.barrier("name", 2)?.wait().await.map(|()| None),
    };
    Ok(attempt.acquired())
}

#[tokio::test]
async fn a_name_in_use_is_refused_to_every_other_kind() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    for (held, noun) in &KINDS[..4] {
        let guard = use_as(&client, held, false).await.unwrap();
        assert!(guard.is_some() || *held == "latch");
        let before = keys(&mut admin).await;
        for (other, wanted) in KINDS.iter().filter(|(other, _)| other != held) {
            for waits in [false, true] {
                let error = use_as(&client, other, waits).await.unwrap_err();
                assert_eq!(error.kind(), ErrorKind::WrongKind, "{error}");
                let text = error.to_string();
                assert!(text.contains(noun) && text.contains(wanted), "{text}");
                assert!(!error.may_have_changed_server());
            }
        }
        assert_eq!(keys(&mut admin).await, before, "nothing was written");
        match guard {
            Some(guard) => drop(guard.release().await.unwrap()),
            None => drop(client.latch("name").unwrap().count_down().await.unwrap()),
        }
    }
}
