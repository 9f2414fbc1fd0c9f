//! Names that are invalid or in use by another primitive.

use leasehold::{Client, Error, ErrorKind, Guard, Permit};
use leasehold_testkit::{Server, keys};
use leasehold_tests::kinds::KINDS;
use leasehold_tests::{busy_as_none, client};

const PRIMITIVES: [(&str, &str); 6] = [
    ("lock", "a lock"),
    ("rw_lock", "a read-write lock"),
    ("semaphore", "a semaphore"),
    ("numbered", "numbered permits"),
    ("latch", "a latch"),
    ("barrier", "a barrier"),
];

/// Uses the name as the given primitive, and returns the guard if the primitive has one.
async fn use_as(client: &Client, kind: &str, waits: bool) -> Result<Option<Guard>, Error> {
    let attempt = match (kind, waits) {
        ("lock", false) => client.lock("name")?.no_wait().acquire().await,
        ("rw_lock", false) => client.rw_lock("name")?.no_wait().read().await,
        ("semaphore", false) => client.semaphore("name", 3)?.no_wait().acquire().await,
        ("lock", true) => return client.lock("name")?.acquire().await.map(Some),
        ("rw_lock", true) => return client.rw_lock("name")?.write().await.map(Some),
        ("semaphore", true) => return client.semaphore("name", 3)?.acquire().await.map(Some),
        ("numbered", false) => {
            client.numbered_permits("name", 3)?.no_wait().acquire().await.map(Permit::into_guard)
        }
        ("numbered", true) => {
            return Ok(Some(client.numbered_permits("name", 3)?.acquire().await?.into_guard()));
        }
        ("latch", false) => return client.latch("name")?.try_close(1).await.map(|_| None),
        ("latch", true) => return client.latch("name")?.wait().await.map(|()| None),
        _ => return client.barrier("name", 2)?.wait().await.map(|()| None),
    };
    busy_as_none(attempt)
}

#[tokio::test]
async fn name_in_use_is_rejected_for_other_kinds() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    for (held, noun) in &PRIMITIVES[..5] {
        let guard = use_as(&client, held, false).await.unwrap();
        assert!(guard.is_some() || *held == "latch");
        let before = keys(&mut admin).await;
        for (other, wanted) in PRIMITIVES.iter().filter(|(other, _)| other != held) {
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

#[tokio::test]
async fn every_kind_rejects_empty_and_long_names() {
    let server = Server::start().await;
    let client = client(&server).await;
    for name in ["", &"x".repeat(4097)] {
        let errors = [
            client.lock(name).map(drop).unwrap_err(),
            client.rw_lock(name).map(drop).unwrap_err(),
            client.semaphore(name, 1).map(drop).unwrap_err(),
            client.numbered_permits(name, 1).map(drop).unwrap_err(),
            client.latch(name).map(drop).unwrap_err(),
            client.barrier(name, 2).map(drop).unwrap_err(),
            client.all(["a", name]).map(drop).unwrap_err(),
        ];
        assert!(errors.iter().all(|error| error.kind() == ErrorKind::Invalid), "{name}: {errors:?}");
    }
    for kind in KINDS {
        drop(kind.handle(&client, &format!("{{{kind:?}}}:abc:key")).acquire_free().await);
    }
}
