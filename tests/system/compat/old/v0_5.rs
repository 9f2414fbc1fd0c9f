//! The requests that 0.5.0 added or changed: waits that take no hold, and the named arguments of the scripts for jobs.

use super::reply::number;
use super::{CHECK_MAX, CLAIM, CLIENT, HOLDER_INFO, LEASE, OldClient, Owner, RETENTION};

/// The result of `take` for an owner that only waits until the lock is free.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum UntilFree {
    Passed,
    /// The owner waits with this ticket.
    Queued(u64),
    /// The owner has a grant with this token, which it must release.
    Granted(u64),
}

impl OldClient {
    pub(crate) fn is_since_0_5(&self) -> bool {
        // No script was new in 0.5.0, but this function was.
        self.snapshot.0.get("pause_job").is_some_and(|script| script.contains("read_named_args"))
    }

    /// Starts to wait until an exclusive lock is free, or rechecks the wait with its `ticket`.
    pub(crate) async fn wait_until_free(&mut self, owner: &Owner, ticket: Option<u64>) -> UntilFree {
        assert!(self.is_since_0_5(), "earlier releases take a hold and release it");
        let (check_max, reach) = if self.subscriber.is_some() { (CHECK_MAX, "c") } else { (CLAIM, "p") };
        let ticket = ticket.unwrap_or(0);
        let options =
            format!("{CLAIM} wait {ticket} {check_max} 0 {CLIENT} {reach} {}", self.channel(CLIENT));
        let args = [&owner.id, LEASE, RETENTION, HOLDER_INFO, &options, "free"];
        let fields = self.eval("take", &self.all_keys(&owner.resource), &args).await.array();
        match &*fields[0].text() {
            "free" => UntilFree::Passed,
            "queued" => UntilFree::Queued(number(&fields[7])),
            "held" => UntilFree::Granted(number(&fields[2])),
            _ => panic!("unexpected reply {fields:?}"),
        }
    }
}

/// Converts the positional arguments that 0.4.0 sent to a script for jobs into the names and values that 0.5.0 sent.
pub(super) fn named_args<'a>(script: &str, args: &[&'a str]) -> Vec<&'a str> {
    let names = match (script, args) {
        ("check_slot", []) => "",
        ("start_attempt", _) => {
            "owner who slot id force max_attempts delay deadline next_run missed loop_time stops_from occurrence \
             slot_from slot_keep job_from job_keep"
        }
        ("record_success", _) => "owner who slot force keep_last slot_from slot_keep job_from job_keep",
        ("record_failure", _) => "attempt error exit_code slot_from slot_keep job_from job_keep",
        ("stop_attempt", _) => "owner",
        ("pause_job", &[job_keep]) => return vec!["job_keep", job_keep, "resumes", "1"],
        ("pause_job", _) => "job_keep duration reason is_overdue",
        _ => panic!("the arguments of {script} have no names here"),
    };
    let names: Vec<_> = names.split_whitespace().collect();
    assert_eq!(names.len(), args.len(), "{script}");
    let pairs = names.into_iter().zip(args.iter().copied());
    pairs.filter(|&(name, value)| is_sent(name, value)).flat_map(|(name, value)| [name, value]).collect()
}

/// 0.5.0 leaves out an argument that is false or has no value.
fn is_sent(name: &str, value: &str) -> bool {
    match name {
        // No caller repeats a stopped attempt without `force`.
        "stops_from" => false,
        "force" | "is_overdue" | "loop_time" | "occurrence" | "duration" => value != "0",
        "next_run" | "missed" | "exit_code" => !value.is_empty(),
        _ => true,
    }
}
