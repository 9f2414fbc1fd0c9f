//! Many operations in one script call, and each as if it had been alone.

use std::future::Future;
use std::pin::Pin;
use std::task::Poll;

use futures_util::future::join_all;
use leasehold_testkit::{Direction, Relay, stats};

use super::refusals::{empty, fill};
use super::*;
use crate::backend::api::{BackendErrorKind, Call};
use crate::backend::redis::node::batch_queue::FEW;

/// Polls each of them once, in their order.
async fn begin<T>(calls: &mut [Pin<&mut T>])
where
    T: Future + ?Sized,
{
    std::future::poll_fn(|context| {
        for call in &mut *calls {
            assert!(call.as_mut().poll(context).is_pending(), "nothing is answered at once");
        }
        Poll::Ready(())
    })
    .await;
}

/// Locks that are sent for by themselves: with them under way, what follows is gathered.
async fn fillers(server: &TestServer, client: &mut Client) -> Vec<(Keys, OwnerId)> {
    let mut held = Vec::new();
    for n in 0..FEW {
        let keys = keys(server, &format!("filler-{n}"));
        let (owner, _) = client.hold(&keys).await;
        held.push((keys, owner));
    }
    held
}

fn release<'a>(client: &'a Client, (keys, owner): &'a (Keys, OwnerId)) -> Call<'a, Reply<ReleaseReply>> {
    let pass = Release { keys, target: Target::Own(*owner), tombstone: None, min_hold: Duration::ZERO };
    client.server.release(pass, WITHIN)
}

/// Takes all of them, with so much else under way that they are gathered.
async fn take_all_at_once(
    client: &mut Client,
    fillers: &[(Keys, OwnerId)],
    wanted: &[Keys],
) -> Vec<(OwnerId, Result<Reply<AcquireReply>, BackendError>)> {
    let owners: Vec<OwnerId> = wanted.iter().map(|_| client.owner()).collect();
    let client = &*client;
    let first = join_all(fillers.iter().map(|filler| release(client, filler)));
    let takes = wanted.iter().zip(&owners).map(|(keys, owner)| client.take(keys, *owner, Mode::Try));
    let (released, taken) = futures_util::future::join(first, join_all(takes)).await;
    assert!(
        released.iter().all(|reply| matches!(reply, Ok(Reply { body: ReleaseReply::Released { .. }, .. })))
    );
    owners.into_iter().zip(taken).collect()
}

/// A server that knows the scripts, so that calls can be counted.
async fn knows_scripts(server: &TestServer, client: &mut Client) {
    let fillers = fillers(server, client).await;
    let known = keys(server, "known");
    let taken = take_all_at_once(client, &fillers, std::slice::from_ref(&known)).await;
    client.release(&known, taken[0].0).await;
}

#[tokio::test]
async fn what_fails_in_a_gathered_call_fails_alone() {
    let server = TestServer::own().await;
    let mut admin = server.admin().await;
    let mut client = Client::of(&server).await;
    knows_scripts(&server, &mut client).await;
    let fillers = fillers(&server, &mut client).await;
    let names = ["free", "counter", "held", "free too", "free", "foreign"];
    let wanted = names.map(|name| keys(&server, name));
    ask(&mut admin, &["RPUSH", &wanted[1].fence().concat(), "x"]).await;
    let (holder, _) = client.hold(&wanted[2]).await;
    ask(&mut admin, &["SET", wanted[5].name(), "x"]).await;

    let before = stats(&mut admin).await.of("evalsha");
    let taken = take_all_at_once(&mut client, &fillers, &wanted).await;
    let calls = stats(&mut admin).await.of("evalsha") - before;
    assert_eq!(calls, FEW as u64 + 1 + 4, "one call for all, and four by themselves that take no free lock");
    let is_held = |at: usize| {
        matches!(taken[at].1, Ok(Reply { body: AcquireReply::Held { unclaimed: false, .. }, .. }))
    };
    assert!(is_held(0) && is_held(3), "{taken:?}");
    assert_eq!(taken[1].1.as_ref().unwrap_err().kind, BackendErrorKind::Counter);
    for at in [2, 4, 5] {
        assert!(
            matches!(taken[at].1, Ok(Reply { body: AcquireReply::Busy(_), .. })),
            "{at}: {:?}",
            taken[at]
        );
    }

    // Releases: of holds, and of what is none.
    let gone = (wanted[1].clone(), client.owner());
    let all =
        [(wanted[0].clone(), taken[0].0), gone, (wanted[2].clone(), holder), (wanted[3].clone(), taken[3].0)];
    let again = super::gather::fillers(&server, &mut client).await;
    let client = &client;
    let passed = join_all(again.iter().chain(&all).map(|one| release(client, one))).await;
    let released: Vec<bool> = passed[FEW..]
        .iter()
        .map(|reply| matches!(reply.as_ref().unwrap().body, ReleaseReply::Released { .. }))
        .collect();
    assert_eq!(released, [true, false, true, true]);
    assert_eq!(
        ask(&mut admin, &["EXISTS", wanted[0].name(), wanted[2].name(), wanted[3].name()]).await.int(),
        0
    );
}

/// Behind a `DEL`, everything is allowed.
#[tokio::test]
async fn fault_f11_a_release_in_the_same_call_opens_a_full_server_for_nobody() {
    let server = TestServer::own().await;
    let mut admin = server.admin().await;
    let mut client = Client::of(&server).await;
    knows_scripts(&server, &mut client).await;
    let fillers = fillers(&server, &mut client).await;
    let held_ = keys(&server, "held");
    let held_ = (held_.clone(), client.hold(&held_).await.0);
    let (free, owner) = (keys(&server, "free"), client.owner());

    fill(&mut admin).await;
    let client = &client;
    let before = stats(&mut admin).await.of("evalsha");
    let first = join_all(fillers.iter().chain([&held_]).map(|one| release(client, one)));
    let (released, taken) = futures_util::future::join(first, client.take(&free, owner, Mode::Try)).await;
    assert_eq!(
        stats(&mut admin).await.of("evalsha") - before,
        FEW as u64 + 2,
        "both in one call, and the take by itself"
    );
    assert!(released.iter().all(Result::is_ok));
    let fault = taken.unwrap_err();
    assert_eq!((fault.kind, fault.may_have_run), (BackendErrorKind::Full, false), "{fault}");
    empty(&mut admin).await;
    assert_eq!(
        ask(&mut admin, &["EXISTS", free.name(), &free.fence().concat(), held_.0.name()]).await.int(),
        0
    );
}

/// The pass that ends an owner is behind its take wherever that is: not sent, sent, or about to be sent once more.
#[tokio::test]
async fn fault_f19_a_pass_never_overtakes_the_gathered_take_of_a_caller_who_left() {
    let server = TestServer::own().await;
    let mut admin = server.admin().await;
    let mut client = Client::of(&server).await;
    knows_scripts(&server, &mut client).await;
    for turns in 0..6 {
        for flush in [false, true] {
            let fillers = fillers(&server, &mut client).await;
            let name = |who: &str| keys(&server, &format!("{who}-{turns}-{flush}"));
            let (left, stays, spare) = (name("left"), name("stays"), name("spare"));
            let (gone, here) = (client.owner(), client.owner());
            if flush {
                // The server knows how to release then, and not how to serve many.
                let (owner, _) = client.hold(&spare).await;
                ask(&mut admin, &["SCRIPT", "FLUSH"]).await;
                client.release(&spare, owner).await;
            }
            let client = &client;
            let mut releases: Vec<_> = fillers.iter().map(|filler| release(client, filler)).collect();
            begin(&mut releases.iter_mut().map(Pin::as_mut).collect::<Vec<_>>()).await;
            let mut leaves = client.server.acquire(asks(&left, gone, Mode::Try), WITHIN);
            let mut takes = client.server.acquire(asks(&stays, here, Mode::Try), WITHIN);
            begin(&mut [leaves.as_mut(), takes.as_mut()]).await;
            for _ in 0..turns {
                tokio::task::yield_now().await;
            }
            drop(leaves);
            // A shortest hold sends it by itself, at once; and there is no tombstone that would stop a late take too.
            let (target, min_hold) = (Target::Own(gone), Duration::from_millis(1));
            let pass = Release { keys: &left, target, tombstone: None, min_hold };
            client.server.release(pass, WITHIN).await.unwrap();
            assert!(
                matches!(takes.await.unwrap().body, AcquireReply::Held { .. }),
                "the neighbour is served"
            );
            join_all(releases).await;
            let what = format!("held by nobody, after {turns} turns, flushed: {flush}");
            eventually(&what, WITHIN, async || ask(&mut admin, &["EXISTS", left.name()]).await.int() == 0)
                .await;
            client.release(&stays, here).await;
        }
    }
}

#[tokio::test]
async fn who_waits_in_a_gathered_call_is_told_when_the_client_closes() {
    let server = TestServer::own().await;
    let mut client = Client::of(&server).await;
    let fillers = fillers(&server, &mut client).await;
    let (free, owner) = (keys(&server, "free"), client.owner());
    let client = &client;
    let mut releases: Vec<_> = fillers.iter().map(|filler| release(client, filler)).collect();
    begin(&mut releases.iter_mut().map(Pin::as_mut).collect::<Vec<_>>()).await;
    let mut take = client.server.acquire(asks(&free, owner, Mode::Try), WITHIN);
    begin(&mut [take.as_mut()]).await;
    let (answer, ()) = futures_util::future::join(take, client.server.close(WITHIN)).await;
    assert_eq!(answer.unwrap_err().kind, BackendErrorKind::Closed);
}

/// Else each call for it would go to the server twice, or none would ever be gathered again.
#[tokio::test]
async fn a_lock_is_sent_for_by_itself_for_as_long_as_others_want_it() {
    let server = TestServer::own().await;
    let mut admin = server.admin().await;
    let mut client = Client::of(&server).await;
    knows_scripts(&server, &mut client).await;
    let wanted = [keys(&server, "wanted")];
    let mut calls_of_a_take = async |client: &mut Client| {
        let fillers = fillers(&server, client).await;
        let before = stats(&mut admin).await.of("evalsha");
        take_all_at_once(client, &fillers, &wanted).await;
        stats(&mut admin).await.of("evalsha") - before - FEW as u64
    };
    let release_among_many = async |client: &mut Client, owner| {
        let mut all = fillers(&server, client).await;
        all.push((wanted[0].clone(), owner));
        assert!(join_all(all.iter().map(|one| release(client, one))).await.iter().all(Result::is_ok));
    };
    let (first, _) = client.hold(&wanted[0]).await;
    assert_eq!(calls_of_a_take(&mut client).await, 2, "gathered in vain");
    assert_eq!(calls_of_a_take(&mut client).await, 1);
    release_among_many(&mut client, first).await;
    let (second, _) = client.hold(&wanted[0]).await;
    assert_eq!(calls_of_a_take(&mut client).await, 2, "nobody had waited");

    let mut other = Client::of(&server).await;
    other.listen().await;
    other.wait(&wanted[0]).await;
    release_among_many(&mut client, second).await;
    assert_eq!(calls_of_a_take(&mut client).await, 1, "it was handed over");
}

#[tokio::test]
async fn a_name_that_is_denied_is_denied_alone() {
    let server = TestServer::own().await;
    let mut client = Client::of(&server).await;
    let fillers = fillers(&server, &mut client).await;
    let wanted = [keys(&server, "ours"), Keys::new("theirs:", "a").unwrap()];
    let taken = take_all_at_once(&mut client, &fillers, &wanted).await;
    assert!(matches!(taken[0].1, Ok(Reply { body: AcquireReply::Held { .. }, .. })), "{taken:?}");
    assert_eq!(taken[1].1.as_ref().unwrap_err().kind, BackendErrorKind::Denied);
}

#[tokio::test]
async fn a_server_that_refuses_a_gathered_call_is_not_asked_for_each_part() {
    let server = TestServer::own().await;
    let (mut admin, mut hog) = (server.admin().await, server.admin().await);
    let mut client = Client::of(&server).await;
    let wanted: Vec<_> = (0..FEW + 4).map(|n| (keys(&server, &n.to_string()), client.owner())).collect();
    ask(&mut admin, &["CONFIG", "SET", "busy-reply-threshold", "1"]).await;
    tokio::join!(hog.call(&["EVAL", "while true do end", "0"]), async {
        eventually("it is busy", WITHIN, async || admin.call(&["GET", "a"]).await.error().is_some()).await;
        let taken = join_all(wanted.iter().map(|(keys, owner)| client.take(keys, *owner, Mode::Try))).await;
        ask(&mut admin, &["SCRIPT", "KILL"]).await;
        assert!(taken.into_iter().all(|answer| answer.is_err_and(|fault| !fault.may_have_run)));
    });
    let counts = ask(&mut admin, &["INFO", "commandstats"]).await.text();
    let line = counts.lines().find(|line| line.starts_with("cmdstat_evalsha:")).unwrap();
    assert!(line.contains(&format!("rejected_calls={},", FEW + 1)), "{line}");
}

#[tokio::test]
async fn a_gathered_take_may_have_run_when_its_client_is_cut_off() {
    let server = TestServer::own().await;
    let mut admin = server.admin().await;
    knows_scripts(&server, &mut Client::of(&server).await).await;
    let relay = Relay::to(&server);
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let (url, prefix) = (relay.url(), server.prefix().to_owned());
    let connected = runtime.spawn(async move { Client::connect(url, &prefix, NodeConfig::default()).await });
    let mut client = connected.await.unwrap().unwrap();
    let wanted: Vec<_> = (0..=FEW).map(|n| (keys(&server, &n.to_string()), client.owner())).collect();
    relay.hold(Direction::ToClient);
    let takes =
        wanted.iter().map(|(keys, owner)| client.server.acquire(asks(keys, *owner, Mode::Try), LEASE));
    let (taken, ()) = tokio::join!(join_all(takes), async {
        let last = wanted[FEW].0.name();
        eventually("it has run", LEASE, async || ask(&mut admin, &["EXISTS", last]).await.int() == 1).await;
        // Its tasks end at once, and none of them answers.
        runtime.shutdown_background();
    });
    assert!(taken.into_iter().all(|answer| answer.is_err_and(|fault| fault.may_have_run)));
}
