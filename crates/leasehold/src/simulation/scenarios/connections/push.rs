//! When the push connection opens, closes and is replaced.

use super::*;

/// Checks that a grant arrives sooner than a poll or a recheck would find it.
async fn assert_pushes(f: &Fixture, lock: &Lock, rival: &Lock) {
    let guard = hold(rival).await;
    let waiter = f.queue(lock).await;
    release(guard).await;
    release(ends_within(ms(10), waiter).await.unwrap()).await;
}

#[test]
fn a_client_polls_while_the_push_connection_cannot_log_in() {
    for was_open in [false, true] {
        Fixture::run(Standalone, async |f| {
            let lock = f.lock(LONG).await;
            let rival = f.rival().await;
            f.refuse_logins(0, !was_open);
            let guard = hold(&rival).await;
            let waiter = f.queue(&lock).await;
            f.refuse_logins(0, true);
            f.reset(&f.connections()[2..]);
            sleep(SECOND).await;
            release(guard).await;
            release(ends_within(SECOND * 2, waiter).await.unwrap()).await;
            assert_eq!(Trace::current().count("cannot open the push connection"), 1);
            f.refuse_logins(0, false);
            sleep(SECOND * 2).await;
            assert_pushes(&f, &lock, &rival).await;
        });
    }
}

#[test]
fn the_push_connection_is_open_only_while_it_is_needed() {
    Fixture::run(Standalone, async |f| {
        let lock = f.lock(LONG).await;
        let rival = f.rival().await;
        let guard = hold(&rival).await;
        assert_eq!(f.take_attempts(), 3);
        assert_pending(SECOND * 130, join_all((0..5).map(|_| lock.acquire()))).await;
        assert_eq!((f.take_attempts(), f.connections().len()), (1, 3));
        release(guard).await;
        for _ in 0..2 {
            sleep(SECOND * 66).await;
            assert_eq!(f.connections().len(), 2);
            assert_pushes(&f, &lock, &rival).await;
        }
    });
}

#[test]
fn the_push_connection_is_replaced_only_if_it_is_at_fault() {
    for fault in ["half-open", "reset", "slow server", "other connections"] {
        Fixture::run(Standalone, async |f| {
            let lock = f.lock(LONG).await;
            let rival = f.rival().await;
            assert_pushes(&f, &lock, &rival).await;
            let before = f.connections();
            match fault {
                "half-open" => f.world.network().make_half_open(before[2]),
                "slow server" => f.freeze(0..1, true),
                "other connections" => f.reset(&before[..2]),
                _ => f.reset(&before[2..]),
            }
            sleep(SECOND * 7).await;
            f.freeze(0..1, false);
            sleep(SECOND * 3).await;
            let is_kept = matches!(fault, "slow server" | "other connections");
            assert_eq!(f.connections().contains(&before[2]), is_kept, "{fault}");
            assert_pushes(&f, &lock, &rival).await;
        });
    }
}

#[test]
fn client_still_works_after_a_forty_second_suspension() {
    Fixture::run(Standalone, async |f| {
        let client = f.connect(f.builder()).await;
        let rival = f.rival().await;
        let lock = client.lock("a").unwrap();
        let brief = client.lock("b").unwrap().renewed(SECOND).unwrap();
        let first = hold(&brief).await;
        let guard = hold(&rival).await;
        let waiter = f.queue(&lock).await;
        f.process.pause_for(SECOND * 40).await;
        let second = hold(&brief).await;
        sleep(SECOND * 3).await;
        assert!(!first.is_held() && second.is_held() && second.token() > first.token());
        release(guard).await;
        release(ends_within(ms(10), waiter).await.unwrap()).await;
        assert_pushes(&f, &lock, &rival).await;
    });
}
