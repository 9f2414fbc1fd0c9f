//! A run that a scheduler of the library hands over at its shutdown.

use std::process::Stdio;
use std::time::Duration;

use leasehold::{CancellationToken, Schedule, Slot};
use rustix::process::Signal;

use crate::calendar::Calendar;
use crate::support::{client, execute, leasehold, pid, read_until, send, wait_for_exit};

const NIGHTLY: &str = "0 2 * * *";

/// Starts the run of 1 March in a scheduler, and closes its client.
async fn hand_over(calendar: &Calendar) {
    let client = client(&calendar.server).await;
    let lock = client.lock("report").unwrap();
    let slot = Slot::cron(Schedule::new(NIGHTLY, "UTC").unwrap());
    calendar.set("2027-03-01T01:00:00Z").await;
    lock.register_job(&slot).await.unwrap();
    calendar.set("2027-03-01T02:00:00Z").await;
    let started = &CancellationToken::new();
    let scheduler = lock.scheduler(slot).unwrap().run(|held, _| async move {
        started.cancel();
        held.stop_requested().await;
        Ok::<_, leasehold::Error>(())
    });
    let shutdown = async {
        started.cancelled().await;
        client.close_within(Duration::from_secs(10)).await;
    };
    tokio::join!(Box::pin(scheduler), shutdown).0.unwrap();
}

/// Checks the state of the job in every format, and that only the state `failed` reports a failure.
async fn assert_state(calendar: &Calendar, state: &str) {
    let command = async |arguments: &[&str]| execute(&mut leasehold(&calendar.server, arguments)).await;
    let is_failed = state == "failed";

    let job = calendar.job("report").await;
    assert!(job["state"] == state && job["handed_over"] == (state == "handed over"), "{job}");
    assert_eq!(job["last_failure"].is_object(), is_failed, "{job}");
    assert_eq!(job["last_hand_over"]["slot"], "2027-03-01T02:00:00Z", "{job}");

    let table = command(&["jobs"]).await;
    let row = table.out.lines().nth(1).unwrap();
    let cells: Vec<_> = row.split("  ").map(str::trim).filter(|cell| !cell.is_empty()).collect();
    assert_eq!(
        (table.code, cells[1], cells[3] != "-"),
        (Some(is_failed.into()), state, is_failed),
        "{table:?}"
    );

    let shown = command(&["show", "report"]).await.out;
    assert!(shown.contains(&format!("the job is {state}\n")), "{shown}");
    let found =
        ["last failure", "no instance has taken it", "last hand-over"].map(|text| shown.contains(text));
    assert_eq!(found, [is_failed, is_failed, !is_failed], "{shown}");

    // These are the inputs of the critical alerts.
    let metrics = command(&["jobs", "--prometheus"]).await.out;
    for (gauge, value) in
        [("failed", u8::from(is_failed)), ("retry_due", 0), ("overdue", 0), ("lost_runs", 0)]
    {
        assert!(
            metrics.contains(&format!("leasehold_job_{gauge}{{name=\"report\"}} {value}\n")),
            "{gauge}: {metrics}"
        );
    }
    assert_eq!(metrics.contains("last_failure_timestamp_seconds{"), is_failed, "{metrics}");
}

#[tokio::test]
async fn a_hand_over_is_a_failure_only_while_no_instance_takes_it() {
    let Some(calendar) = Calendar::start().await else { return };
    let server = &calendar.server;
    hand_over(&calendar).await;
    assert_state(&calendar, "handed over").await;

    let retry = execute(&mut leasehold(server, &["retry", "report"])).await;
    assert!(retry.code == Some(0) && retry.err.contains("still has its attempt"), "{retry:?}");
    assert_state(&calendar, "handed over").await;

    calendar.set("2027-03-01T02:03:00Z").await;
    assert_state(&calendar, "failed").await;

    let job = "echo $LOCK_SLOT $LOCK_ATTEMPT; read -r line; exit 0";
    let mut cron = leasehold(server, &["cron", "report", NIGHTLY, "--tz=UTC", "-c", job]);
    let mut cron = cron.stdin(Stdio::piped()).spawn().unwrap();
    assert_eq!(read_until(&mut cron.stdout, "\n").await, "2027-03-01T02:00:00Z 1\n");
    assert_state(&calendar, "running").await;

    send(pid(&cron), Signal::TERM);
    assert_eq!(wait_for_exit(cron).await.code, Some(0));
    assert_state(&calendar, "ok").await;

    calendar.run_at("2027-03-02T02:00:00Z", &["--cron", NIGHTLY]).await;
    assert_state(&calendar, "ok").await;
}
