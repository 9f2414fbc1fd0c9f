//! Several locks by one script.

use super::*;
use crate::backend::api::{AcquireAll, AcquireAllReply, BackendErrorKind, Contention, Holder};
use crate::base::key::Kind;

async fn take_all(client: &Client, locks: &[(&Keys, OwnerId)]) -> Result<AcquireAllReply, BackendError> {
    let all = AcquireAll { locks: locks.to_vec(), lease: LEASE, who: "wall" };
    Ok(client.server.acquire_all(all, WITHIN).await?.body)
}

async fn all_free(admin: &mut Admin, all: &[&Keys]) -> bool {
    let mut words = vec!["EXISTS"];
    words.extend(all.iter().map(|keys| keys.name()));
    ask(admin, &words).await.int() == 0
}

#[tokio::test]
async fn all_are_taken_or_none_and_a_repeated_request_changes_nothing() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let (a, b, c) = (keys(&server, "a"), keys(&server, "b"), keys(&server, "c"));
    let mut client = Client::of(&server).await;
    let (one, two, three) = (client.owner(), client.owner(), client.owner());
    let AcquireAllReply::Held(first) = take_all(&client, &[(&a, one), (&b, two)]).await.unwrap() else {
        panic!()
    };
    assert!(first.len() == 2 && first.iter().all(|(_, left)| *left == LEASE));
    ask(&mut admin, &["PEXPIRE", a.name(), "20000"]).await;
    let AcquireAllReply::Held(again) = take_all(&client, &[(&a, one), (&b, two)]).await.unwrap() else {
        panic!()
    };
    assert_eq!([again[0].0, again[1].0], [first[0].0, first[1].0]);
    assert!(again[0].1 <= Duration::from_secs(20), "nothing is extended");
    // Each is a lock like any other.
    assert!(
        matches!(client.renew(&a, one, LEASE).await, Ok(Ownership::Yes { token, .. }) if token == first[0].0)
    );
    assert_all_expire(&server).await;

    let taken = take_all(&client, &[(&c, three), (&b, three)]).await.unwrap();
    let AcquireAllReply::Busy(1, Contention { holder: Some(Holder::Ours { owner, token, .. }), .. }) = taken
    else {
        panic!("{taken:?}")
    };
    assert_eq!((owner, token), (two.to_string(), first[1].0));
    assert!(all_free(&mut admin, &[&c]).await);
    // Who waits for one of them came first.
    client.release(&b, two).await;
    let (waiter, _) = client.wait(&a).await;
    ask(&mut admin, &["DEL", a.name()]).await;
    assert!(matches!(
        take_all(&client, &[(&b, three), (&a, three)]).await.unwrap(),
        AcquireAllReply::Busy(1, _)
    ));
    client.release(&a, waiter).await;
    client.pass(&a, Target::Own(three), Some(LEASE)).await.unwrap();
    assert!(matches!(take_all(&client, &[(&b, three), (&a, three)]).await.unwrap(), AcquireAllReply::Void));
    assert!(all_free(&mut admin, &[&a, &b, &c]).await);
}

#[tokio::test]
async fn what_is_wrong_with_one_of_them_leaves_none_held() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let all = [keys(&server, "a"), keys(&server, "b"), keys(&server, "c")];
    let mut client = Client::of(&server).await;
    let owner = client.owner();
    let locks: Vec<_> = all.iter().map(|keys| (keys, owner)).collect();
    let names: Vec<_> = all.iter().collect();
    ask(&mut admin, &["SET", &all[1].fence().concat(), "x"]).await;
    let fault = take_all(&client, &locks).await.unwrap_err();
    assert_eq!(fault.kind, BackendErrorKind::Counter);
    assert!(fault.text.contains(&all[1].fence().concat()), "{fault}");
    assert!(all_free(&mut admin, &names).await);
    ask(&mut admin, &["DEL", &all[1].fence().concat()]).await;

    ask(&mut admin, &["SET", &all[2].waiters().concat(), "x"]).await;
    let fault = take_all(&client, &locks).await.unwrap_err();
    assert_eq!(fault.kind, BackendErrorKind::WrongType);
    assert!(fault.text.contains(&all[2].waiters().concat()), "{fault}");
    ask(&mut admin, &["DEL", &all[2].waiters().concat()]).await;

    let other = all[1].clone().of_kind(Kind::RwLock);
    let reader = client.owner();
    let read = Acquire { share: Share::READER, ..asks(&other, reader, Mode::Try) };
    held(&client.server.acquire(read, WITHIN).await.unwrap());
    let refused = take_all(&client, &locks).await.unwrap();
    let AcquireAllReply::Refused(1, fault) = refused else { panic!("{refused:?}") };
    assert_eq!((fault.kind, fault.may_have_run), (BackendErrorKind::OtherKind, false));
    client.release(&other, reader).await;

    ask(&mut admin, &["SET", all[1].name(), "x"]).await;
    let taken = take_all(&client, &locks).await.unwrap();
    assert!(
        matches!(&taken, AcquireAllReply::Busy(1, Contention { holder: Some(Holder::Foreign { kind, .. }), .. }) if kind == "string")
    );
    ask(&mut admin, &["DEL", all[1].name()]).await;
    assert!(all_free(&mut admin, &names).await);
    assert!(matches!(take_all(&client, &locks).await.unwrap(), AcquireAllReply::Held(_)));
}
