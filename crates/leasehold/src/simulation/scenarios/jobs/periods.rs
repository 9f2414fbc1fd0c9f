//! Periods on a host whose clock is ahead of the server's.

use super::*;
use crate::{ErrorKind, Once};

#[test]
fn a_finished_period_ends_by_the_hosts_clock_if_that_is_only_a_little_ahead() {
    // The period, the lead of the host's clock, and the time of the second call on that clock after the first period has begun.
    let cases = [
        (60_000, 2_000, 60_100, true),
        (600_000, 29_000, 600_100, true),
        (1_000, 200, 1_050, true),
        // The period has not ended on either clock.
        (60_000, 0, 59_900, false),
        (60_000, 2_000, 59_900, false),
        // The clocks differ by more than 30 s, or a quarter of the period.
        (600_000, 31_000, 630_000, false),
        (60_000, 16_000, 75_000, false),
        (1_000, 10_000, 10_900, false),
    ];
    for case @ (period, lead, second_call, runs) in cases {
        for first_result in [Ok(()), Err("no mail")] {
            Fleet::run(async |fleet| {
                let world = &fleet.scene.world;
                world.network().machines[0].clock_offset = -i64::try_from(lead).unwrap();
                let slot = Slot::every(Duration::from_millis(period)).unwrap().attempts(1).unwrap();
                let runs_at = async |millis, result| {
                    sleep((MINUTE * 10 + Duration::from_millis(millis)).saturating_sub(world.now())).await;
                    match fleet.operator.once(&slot, async |_| result).await {
                        Ok(once) => !matches!(once, Once::AlreadyDone(_)),
                        Err(error) if error.kind() == ErrorKind::Exhausted => false,
                        Err(error) => panic!("{error}"),
                    }
                };
                assert!(runs_at(lead + 10, first_result).await);
                assert_eq!(runs_at(second_call, Ok(())).await, runs, "{case:?} after {first_result:?}");
                assert!(!runs_at(second_call, Ok(())).await, "{case:?}");
                // The early run has closed the second period.
                assert_eq!(runs_at(lead + period + 100, Ok(())).await, !runs, "{case:?}");
            });
        }
    }
}
