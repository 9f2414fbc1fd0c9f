//! What an acquisition remembers about its requests and earlier owners.

use super::*;
use crate::backend::api::{AcquireReply, Reply, ServerTime};
use crate::base::HoldState;
use crate::engine::hold_state;
use crate::memory::Store;

/// An owner never has two requests in flight, but a second successful reply would be harmless too.
#[tokio::test(start_paused = true)]
async fn duplicate_reply_does_not_release_the_hold() {
    let store = Store::new();
    let lock = store.client().lock("a").unwrap();
    let context = &*lock.driver.context;
    let remaining = lock.spec.lease;
    let mut acquisition = Acquisition::new(context, &lock.spec).unwrap();
    let conditions = waitlist::conditions(context, &lock.spec.keys);
    let begin = |purpose| context.table().waitlist.begin_request(acquisition.owner, purpose, &conditions);
    let request = begin(Purpose::Wait).unwrap();
    assert!(begin(Purpose::Recheck).is_none(), "one request at a time");
    let held = || {
        Ok(Reply::new(
            ServerTime(1),
            AcquireReply::Held { token: 7, remaining, unclaimed: false, number: None },
        ))
    };
    waitlist::handle_reply(context, &request, held().as_ref());
    let Ok(Accepted::Held(record)) =
        acquisition.accept(FullLease { sent: context.now(), token: 7, remaining, number: None })
    else {
        panic!("not accepted")
    };
    waitlist::handle_reply(context, &request, held().as_ref());
    tokio::time::sleep(Duration::from_millis(300)).await;
    assert_eq!((hold_state(context, &record), store.requests()), (HoldState::Safe, 0));
}

#[tokio::test(start_paused = true)]
async fn closed_error_covers_earlier_owners() {
    for sent in [false, true] {
        let lock = Store::new().client().lock("a").unwrap();
        let mut acquisition = Acquisition::new(&lock.driver.context, &lock.spec).unwrap();
        if sent {
            acquisition.send(Purpose::Try).await;
        }
        lock.driver.context.table().lifecycle = crate::engine::state::Lifecycle::Closed;
        assert_eq!(acquisition.restart().unwrap_err().may_have_changed_server(), sent);
    }
}

/// If the caller times out before the next reply, it gets `Busy` instead of an error.
#[tokio::test(start_paused = true)]
async fn restart_keeps_the_last_known_holder() {
    let lock = Store::new().client().lock("a").unwrap();
    let _holder = lock.acquire().await.unwrap();
    let mut acquisition = Acquisition::new(&lock.driver.context, &lock.spec).unwrap();
    acquisition.send(Purpose::Try).await;
    acquisition.restart().unwrap();
    assert!(acquisition.busy().is_some());
}
