//! No kind of Redisson lock holds a name together with any kind of leasehold's.

use leasehold::{ErrorKind, Outcome};
use leasehold_testkit::redisson::JavaKind;
use leasehold_tests::kinds::{KINDS, Kind};

use super::fleet::{Fleet, Setup};

#[tokio::test]
async fn redisson_cannot_enter_or_unlock_a_leasehold_hold() {
    Fleet::standalone(Setup::Default, async |fleet| {
        let rust = fleet.rust().await;
        let java = fleet.java().await;
        for ours in KINDS {
            let name = format!("{ours:?}");
            let hold = ours.handle(&rust, &name).acquire_free().await;
            for theirs in JavaKind::ALL {
                let case = format!("{:?}: {theirs:?} beside {ours:?}", fleet.jar);
                let lock = fleet.java_lock(&java, theirs, &name);
                assert!(!lock.try_lock().await, "{case}");
                assert!(
                    lock.unlock().await.is_err_and(|error| error.contains("IllegalMonitorState")),
                    "{case}"
                );
                // The other kinds delete any key by force.
                if matches!(theirs, JavaKind::Read | JavaKind::Write) {
                    assert!(!lock.force_unlock().await, "{case}");
                }
                assert!(hold.confirm().await.is_ok(), "{case}");
            }
            assert_eq!(hold.release().await.unwrap(), Outcome::Released);
            assert!(fleet.java_lock(&java, JavaKind::Write, &name).try_lock().await, "{ours:?} was released");
        }
    })
    .await;
}

#[tokio::test]
async fn leasehold_cannot_enter_a_redisson_hold() {
    Fleet::standalone(Setup::Default, async |fleet| {
        let rust = fleet.rust().await;
        let java = fleet.java().await;
        for theirs in JavaKind::ALL {
            let name = format!("{theirs:?}");
            let lock = fleet.java_lock(&java, theirs, &name);
            assert!(lock.try_lock().await);
            for ours in KINDS {
                // Only exclusive locks wait for Redisson.
                let refused = match ours.handle(&rust, &name).no_wait().acquire().await {
                    Ok(_) => false,
                    Err(error) if error.kind() == ErrorKind::Busy => true,
                    Err(error) => {
                        !matches!(ours, Kind::Lock | Kind::All) && error.kind() == ErrorKind::Foreign
                    }
                };
                assert!(refused, "{:?}: {ours:?} beside {theirs:?}", fleet.jar);
            }
            lock.unlock().await.unwrap();
            let _hold = Kind::Lock.handle(&rust, &name).acquire_free().await;
        }
    })
    .await;
}
