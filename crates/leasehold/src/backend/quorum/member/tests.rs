use std::future::{pending, ready};

use futures_util::FutureExt as _;

use super::*;

#[test]
fn a_server_that_does_not_reply_delays_only_its_own_retries() {
    let down = Member::new("down", Clock::System);
    let up = Member::new("up", Clock::System);
    let mut hung: Vec<_> =
        (0..MAX_RETRIES_IN_FLIGHT).map(|_| down.throttle(pending::<()>()).boxed()).collect();
    for request in &mut hung {
        assert!(request.now_or_never().is_none());
    }
    assert!(down.throttle(ready(())).now_or_never().is_none());
    assert!(up.throttle(ready(())).now_or_never().is_some());
    hung.pop();
    assert!(down.throttle(ready(())).now_or_never().is_some());
}
