//! Acquiring several locks atomically in one script.

use super::*;
use crate::backend::api::{AcquireAll, AcquireAllReply, BackendErrorKind};
use crate::base::key::Kind;
use crate::types::{Busy, ClientHolder, Holder};

pub(super) async fn acquire_all(
    client: &Client,
    locks: &[(&Keys, OwnerId)],
) -> Result<AcquireAllReply, BackendError> {
    let all = AcquireAll { locks: locks.to_vec(), lease: LEASE, holder_info: "wall" };
    Ok(client.server.acquire_all(all, TIMEOUT).await?.body)
}

async fn all_free(admin: &mut Admin, all: &[&Keys]) -> bool {
    let mut args = vec!["EXISTS"];
    args.extend(all.iter().map(|keys| keys.name()));
    admin_call(admin, &args).await.int() == 0
}

#[tokio::test]
async fn acquires_all_or_none_and_is_idempotent() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let a = keys(&server, "a");
    let b = keys(&server, "b");
    let c = keys(&server, "c");
    let mut client = Client::new(&server).await;
    let one = client.new_owner();
    let two = client.new_owner();
    let three = client.new_owner();
    let AcquireAllReply::Held(first) = acquire_all(&client, &[(&a, one), (&b, two)]).await.unwrap() else {
        panic!()
    };
    assert!(first.len() == 2 && first.iter().all(|(_, left)| *left == LEASE));
    admin_call(&mut admin, &["PEXPIRE", a.name(), "20000"]).await;
    let AcquireAllReply::Held(again) = acquire_all(&client, &[(&a, one), (&b, two)]).await.unwrap() else {
        panic!()
    };
    assert_eq!([again[0].0, again[1].0], [first[0].0, first[1].0]);
    assert!(again[0].1 <= Duration::from_secs(20), "the lease must not be extended");
    // Each lock can be renewed on its own.
    assert!(
        matches!(client.renew(&a, one, LEASE).await, Ok(Ownership::Held { token, .. }) if token == first[0].0)
    );
    assert_all_expire(&server).await;

    let reply = acquire_all(&client, &[(&c, three), (&b, three)]).await.unwrap();
    let AcquireAllReply::Busy(
        1,
        Busy { holder: Some(Holder::Client(ClientHolder { owner, token, .. })), .. },
    ) = reply
    else {
        panic!("{reply:?}")
    };
    assert_eq!((owner, token), (two.to_string(), first[1].0));
    assert!(all_free(&mut admin, &[&c]).await);
    // An existing waiter for one of the locks has priority.
    client.release(&b, two).await;
    let (waiter, _) = client.enqueue(&a).await;
    admin_call(&mut admin, &["DEL", a.name()]).await;
    assert!(matches!(
        acquire_all(&client, &[(&b, three), (&a, three)]).await.unwrap(),
        AcquireAllReply::Busy(1, _)
    ));
    client.release(&a, waiter).await;
    client.release_target(&a, Target::Own(three), Some(LEASE)).await.unwrap();
    assert!(matches!(
        acquire_all(&client, &[(&b, three), (&a, three)]).await.unwrap(),
        AcquireAllReply::OwnerEnded
    ));
    assert!(all_free(&mut admin, &[&a, &b, &c]).await);
}

#[tokio::test]
async fn error_on_one_lock_leaves_none_held() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let all = [keys(&server, "a"), keys(&server, "b"), keys(&server, "c")];
    let mut client = Client::new(&server).await;
    let owner = client.new_owner();
    let locks: Vec<_> = all.iter().map(|keys| (keys, owner)).collect();
    let names: Vec<_> = all.iter().collect();
    admin_call(&mut admin, &["SET", &all[1].fence().concat(), "x"]).await;
    let error = acquire_all(&client, &locks).await.unwrap_err();
    assert_eq!(error.kind, BackendErrorKind::BadCounter);
    assert!(error.message.contains(&all[1].fence().concat()), "{error}");
    assert!(all_free(&mut admin, &names).await);
    admin_call(&mut admin, &["DEL", &all[1].fence().concat()]).await;

    admin_call(&mut admin, &["SET", &all[2].waiters().concat(), "x"]).await;
    let error = acquire_all(&client, &locks).await.unwrap_err();
    assert_eq!(error.kind, BackendErrorKind::WrongType);
    assert!(error.message.contains(&all[2].waiters().concat()), "{error}");
    admin_call(&mut admin, &["DEL", &all[2].waiters().concat()]).await;

    let other = all[1].clone().of_kind(Kind::RwLock);
    let reader = client.new_owner();
    let read = Acquire { share: Share::READER, ..acquire_request(&other, reader, Mode::Try) };
    expect_held(&client.server.acquire(read, TIMEOUT).await.unwrap());
    let refused = acquire_all(&client, &locks).await.unwrap();
    let AcquireAllReply::Refused(1, error) = refused else { panic!("{refused:?}") };
    assert_eq!((error.kind, error.may_have_run), (BackendErrorKind::OtherKind, false));
    client.release(&other, reader).await;

    admin_call(&mut admin, &["SET", all[1].name(), "x"]).await;
    let reply = acquire_all(&client, &locks).await.unwrap();
    assert!(
        matches!(&reply, AcquireAllReply::Busy(1, Busy { holder: Some(Holder::Foreign { kind, .. }), .. }) if kind == "string")
    );
    admin_call(&mut admin, &["DEL", all[1].name()]).await;
    assert!(all_free(&mut admin, &names).await);
    assert!(matches!(acquire_all(&client, &locks).await.unwrap(), AcquireAllReply::Held(_)));
}
