use super::*;

#[test]
fn mentions_a_possible_change_only_if_the_request_may_have_run() {
    let error = |may_have_run| {
        Error::new(ErrorKind::TimedOut, "no reply").with_may_have_run(may_have_run).with_lock("orders:42").at(
            Phase::Acquire,
            "redis:6379",
            Duration::from_secs(1),
        )
    };
    assert_eq!(error(false).to_string(), "lock \"orders:42\": no reply");
    assert_eq!(error(true).to_string(), "lock \"orders:42\": no reply; the request may have been applied");
    assert!(error(true).may_have_changed_server());
    assert_eq!((error(true).kind(), error(true).phase()), (ErrorKind::TimedOut, Some(Phase::Acquire)));
    assert!(!Error::invalid("x").may_have_changed_server());
    assert_eq!(Error::lost(LostReason::Gone).lost_reason(), Some(LostReason::Gone));
}

#[test]
fn a_loss_has_its_reason_in_the_message_and_not_as_its_source() {
    let error = Error::lost(LostReason::Gone);
    assert!(error.to_string().contains(&LostReason::Gone.to_string()));
    assert!(std::error::Error::source(&error).is_none());
}
