//! Exclusive locks, their tokens, multi-locks and elections.

use first::leasehold_fencing::{Mark, Reissue as _};

use super::{HOUR, LEASE, first, queue, second, with_clients};

#[tokio::test]
async fn a_holder_excludes_the_other_version_and_is_described_to_it() {
    with_clients(async |a, b| {
        let guard = a.lock("job").unwrap().acquire().await.unwrap();
        let lock = b.lock("job").unwrap();
        assert_fails!(lock.no_wait().acquire().await, second::Busy);
        assert_fails!(b.rw_lock("job").unwrap().no_wait().read().await, second::WrongKind);

        let seen = lock.inspect().await.unwrap();
        let holder = seen.held().unwrap().holder();
        assert_eq!((holder.owner(), holder.token()), (&*guard.owner_id(), guard.token().sequence()));
        assert_eq!((holder.label(), holder.process()), (Some("first"), Some(std::process::id())));
        assert_eq!(holder.lease(), Some(LEASE));
        assert!(holder.held_for().unwrap() < HOUR);

        assert_eq!(guard.release().await.unwrap(), first::Outcome::Released);
        lock.no_wait().acquire().await.unwrap().confirm().await.unwrap();
    })
    .await;
}

#[tokio::test]
async fn a_minimum_hold_time_outlasts_the_release() {
    with_clients(async |a, b| {
        let guard = a.lock("job").unwrap().min_hold(LEASE).unwrap().acquire().await.unwrap();
        assert_eq!(guard.release().await.unwrap(), first::Outcome::Released);
        let lock = b.lock("job").unwrap();
        assert_fails!(lock.no_wait().acquire().await, second::Busy);
        assert!(matches!(lock.inspect().await.unwrap(), second::inspection::Seen::Resting(_)));
    })
    .await;
}

#[tokio::test]
async fn tokens_continue_from_a_raised_counter() {
    with_clients(async |a, b| {
        let (lock, rw_lock) = (a.lock("job").unwrap(), a.rw_lock("rw").unwrap());
        let mut raised = Vec::new();
        for guard in [lock.acquire().await.unwrap(), rw_lock.write().await.unwrap()] {
            // Tokens count microseconds, so this is an hour ahead of the server's clock.
            let mark = Mark::new(guard.token().sequence() + 3_600_000_000, [0; 16]);
            raised.push(guard.reissue(&guard.token(), mark).await.unwrap().sequence());
            assert_eq!(guard.release().await.unwrap(), first::Outcome::Released);
        }
        assert_eq!(b.lock("job").unwrap().acquire().await.unwrap().token().sequence(), raised[0] + 1);
        assert_eq!(b.rw_lock("rw").unwrap().write().await.unwrap().token().sequence(), raised[1] + 1);
    })
    .await;
}

#[tokio::test]
async fn a_token_keeps_its_meaning_as_text() {
    with_clients(async |_, b| {
        let token = b.lock("café job").unwrap().acquire().await.unwrap().token();
        let parsed: first::Token = token.to_string().parse().unwrap();
        assert_eq!((parsed.resource(), parsed.sequence()), (token.resource(), token.sequence()));
        assert_eq!(parsed.holder(), token.holder());
    })
    .await;
}

#[tokio::test]
async fn a_hand_off_is_adopted_ahead_of_the_waiters() {
    with_clients(async |a, b| {
        let lock = a.lock("job").unwrap();
        let guard = lock.acquire().await.unwrap();
        let waiter = queue!(a, "job", lock.acquire());
        let text = guard.hand_off().unwrap().to_string();

        let adopted = b.adopt(&text.parse().unwrap()).await.unwrap();
        assert!(adopted.token().sequence() > guard.token().sequence());
        assert_eq!(lock.inspect().await.unwrap().held().unwrap().holder().owner(), adopted.owner_id());
        assert_eq!(adopted.release().await.unwrap(), second::Outcome::Released);
        waiter.await.unwrap().confirm().await.unwrap();
    })
    .await;
}

#[tokio::test]
async fn overlapping_multi_locks_exclude_each_other() {
    with_clients(async |a, b| {
        let guard = a.all(["x", "y"]).unwrap().acquire().await.unwrap();
        let overlap = a.lock("y").unwrap();
        let token = guard.token(overlap.name()).unwrap().sequence();
        let locks = b.all(["y", "z"]).unwrap();
        assert_fails!(locks.no_wait().acquire().await, second::Busy);

        let waiter = queue!(a, "y", locks.acquire());
        assert_eq!(guard.release().await.unwrap(), first::Outcome::Released);
        let guard = waiter.await.unwrap();
        assert!(guard.token(overlap.name()).unwrap().sequence() > token);
        assert_fails!(a.lock("z").unwrap().no_wait().acquire().await, first::Busy);
    })
    .await;
}

#[tokio::test]
async fn a_leader_is_observed_and_succeeded() {
    with_clients(async |a, b| {
        let mut leadership = a.election("leader").unwrap().campaign("one").await.unwrap();
        let term = leadership.term();
        let election = b.election("leader").unwrap();
        let mut observer = election.observe();
        let leader = observer.next().await.unwrap().unwrap().unwrap();
        assert_eq!((leader.value(), leader.term()), ("one", term));
        leadership.set_value("two").await.unwrap();
        assert_eq!(observer.next().await.unwrap().unwrap().unwrap().value(), "two");

        let candidate = queue!(a, "leader", election.campaign("three"));
        assert_eq!(leadership.resign().await.unwrap(), first::Outcome::Released);
        let successor = candidate.await.unwrap();
        assert!(successor.term() > term);
        assert_eq!(a.election("leader").unwrap().leader().await.unwrap().unwrap().value(), "three");
    })
    .await;
}
