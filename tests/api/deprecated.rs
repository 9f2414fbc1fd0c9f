//! Each line that can bind a busy lock draws a warning, and still works.
#![deny(unfulfilled_lint_expectations)]

use leasehold::memory::Store;
use leasehold::{Error, Once, Slot};
use leasehold_tests::ms;

/// Expects a warning from each call, and that its result passes `$is_busy` exactly if `$busy` is set.
macro_rules! each_warns {
    ($busy:ident, $is_busy:ident: $($call:expr;)*) => {$({
        #[expect(deprecated)]
        let guard = $call;
        assert_eq!(guard.$is_busy(), $busy, stringify!($call));
    })*};
}

macro_rules! check_old_lines {
    ($client:ident $(, $async:tt $await:tt)?) => {
        let lock = $client.lock("a")?;
        let all = $client.all(["a", "b"])?;
        let election = $client.election("a")?;
        let rw = $client.rw_lock("c")?;
        let pool = $client.semaphore("d", 2)?;
        let numbers = $client.numbered_permits("e", 1)?;
        let mut holders = vec![
            lock.acquire()$(.$await)??,
            rw.write()$(.$await)??,
            pool.acquire_many(2)$(.$await)??,
            numbers.acquire()$(.$await)??.into_guard(),
        ];
        for (busy, limit) in [(true, ms(20)), (false, ms(30_000))] {
            each_warns! { busy, is_busy:
                lock.try_acquire()$(.$await)??;
                lock.acquire_within(limit)$(.$await)??;
                all.try_acquire()$(.$await)??;
                all.acquire_within(limit)$(.$await)??;
                rw.try_read()$(.$await)??;
                rw.read_within(limit)$(.$await)??;
                rw.try_write()$(.$await)??;
                rw.write_within(limit)$(.$await)??;
                pool.try_acquire()$(.$await)??;
                pool.acquire_within(limit)$(.$await)??;
                pool.try_acquire_many(2)$(.$await)??;
                pool.acquire_many_within(2, limit)$(.$await)??;
            }
            each_warns! { busy, is_err:
                numbers.try_acquire()$(.$await)??;
                numbers.acquire_within(limit)$(.$await)??;
                election.try_campaign("me")$(.$await)??;
                election.campaign_within("me", limit)$(.$await)??;
                lock.try_run($($async)? |_| ())$(.$await)??;
                lock.run_within(limit, $($async)? |_| ())$(.$await)??;
                all.try_run($($async)? |_| ())$(.$await)??;
                all.run_within(limit, $($async)? |_| ())$(.$await)??;
                pool.try_run($($async)? |_| ())$(.$await)??;
                pool.run_within(limit, $($async)? |_| ())$(.$await)??;
            }
            #[expect(deprecated)]
            let once = lock.try_once(&Slot::named("today")?, $($async)? |_| Ok::<_, Error>(()))$(.$await)??;
            assert_eq!(matches!(once, Once::Busy(_)), busy);
            assert_eq!(once.into_result()?.is_none(), busy);
            holders.clear();
        }
    };
}

#[tokio::test(start_paused = true)]
async fn the_async_methods_warn_and_work() -> Result<(), Error> {
    let client = Store::new().client();
    check_old_lines!(client, async await);
    Ok(())
}

#[test]
fn the_blocking_methods_warn_and_work() -> Result<(), Error> {
    let client = Store::new().blocking_builder().connect()?;
    check_old_lines!(client);
    Ok(())
}
