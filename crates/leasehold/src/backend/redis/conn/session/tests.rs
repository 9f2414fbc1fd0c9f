use std::sync::Arc;
use std::time::Duration;

use super::*;
use crate::backend::redis::conn::fred_transport::FredTransport;

#[test]
fn an_overdue_request_stalls_the_connection_only_if_nothing_arrived_since() {
    let session = Session::new(
        Arc::new(FredTransport(fred::clients::Client::default(), None)),
        None,
        None,
        Moment::from_micros(1),
    );
    let sent = session.last_reply();
    assert!(!session.note_reply(sent + Duration::from_millis(1)));
    assert!(!session.note_overdue(sent, sent), "the server is working through a backlog");
    assert_eq!(session.stalled_since(), None);

    let sent = session.last_reply();
    assert!(session.note_overdue(sent, sent));
    assert!(!session.note_overdue(sent, sent), "it is stalled already");
    assert!(session.note_reply(sent + Duration::from_secs(5)), "a late reply ends the stall");
    assert_eq!(session.stalled_since(), None);
}
