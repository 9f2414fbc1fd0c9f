//! `run` with a slot, against a server whose calendar is moved.

use std::process::Stdio;
use std::time::SystemTime;

use leasehold_testkit::{Clock, Server};
use rustix::process::Signal;
use serde_json::Value;
use tokio::process::{Child, Command};

use crate::support::{Output, client, execute, inspectable, leasehold, pid, read_until, send, wait_for_exit};

pub(crate) fn parse_time(text: &str) -> SystemTime {
    text.parse::<jiff::Timestamp>().unwrap().try_into().unwrap()
}

pub(crate) struct Calendar {
    pub(crate) server: Server,
    clock: Clock,
}

impl Calendar {
    pub(crate) async fn start() -> Option<Self> {
        inspectable().with_clock().await.map(|(server, clock)| Self { server, clock })
    }

    pub(crate) async fn set(&self, time: &str) {
        self.clock.set(&self.server, parse_time(time)).await;
    }

    /// Returns a quiet `run` of the job `report`. Its lease outlasts any step of the clock within a day.
    pub(crate) fn command(&self, options: &[&str], job: &str) -> Command {
        let mut command = leasehold(&self.server, &["-q", "run", "report", "--ttl", "24h", "-c", job]);
        command.args(options).env("TZ", "UTC");
        command
    }

    pub(crate) async fn run(&self, options: &[&str], job: &str) -> Output {
        execute(&mut self.command(options, job)).await
    }

    /// Starts the job at `time`, and returns its slot and attempt if it ran.
    pub(crate) async fn run_at(&self, time: &str, options: &[&str]) -> String {
        self.set(time).await;
        let output = self.run(options, "echo $LOCK_SLOT $LOCK_ATTEMPT").await;
        assert_eq!((output.code, &*output.err), (Some(0), ""), "{time}");
        output.out.trim().to_owned()
    }

    pub(crate) async fn hang(&self, options: &[&str]) -> Child {
        let mut child =
            self.command(options, "echo started; read -r line").stdin(Stdio::piped()).spawn().unwrap();
        read_until(&mut child.stdout, "started\n").await;
        child
    }

    pub(crate) async fn job(&self, name: &str) -> Value {
        execute(&mut leasehold(&self.server, &["jobs", "--json", name])).await.json_lines().remove(0)
    }
}

#[tokio::test]
async fn a_rerun_by_hand_does_not_close_the_next_night() {
    let Some(calendar) = Calendar::start().await else { return };
    let tokyo = ["--cron", "0 3 * * *", "--tz", "Asia/Tokyo"];
    calendar.set("2027-03-01T18:00:00Z").await;
    assert_eq!(calendar.run(&tokyo, "exit 3").await.code, Some(3));
    let forced = [&tokyo[..], &["--force"]].concat();
    assert_eq!(calendar.run_at("2027-03-02T01:00:00Z", &forced).await, "2027-03-01T18:00:00Z 2");
    let polling = [&tokyo[..], &["--polling"]].concat();
    assert_eq!(calendar.run_at("2027-03-02T02:00:00Z", &polling).await, "");
    assert_eq!(calendar.run_at("2027-03-02T18:00:00Z", &tokyo).await, "2027-03-02T18:00:00Z 1");
}

#[tokio::test]
async fn a_time_that_jobs_prints_selects_its_occurrence() {
    let Some(calendar) = Calendar::start().await else { return };
    let nightly = ["--cron", "0 2 * * *", "--polling"];
    calendar.run_at("2027-03-01T02:00:00Z", &nightly).await;
    let job = calendar.job("report").await;
    let due = ["--slot", job["next_occurrence"].as_str().unwrap()];
    assert_eq!(calendar.run_at("2027-03-02T05:00:00Z", &due).await, "2027-03-02T02:00:00Z 1");
    assert_eq!(calendar.run_at("2027-03-02T05:01:00Z", &nightly).await, "", "the occurrence ran twice");
}

#[tokio::test]
async fn every_night_runs_once_when_the_clocks_change() {
    let Some(calendar) = Calendar::start().await else { return };
    let early = ["--cron", "30 1 * * *", "--tz", "Europe/Berlin"];
    for time in ["2027-03-27T00:30:00Z", "2027-03-28T00:30:00Z", "2027-03-28T23:30:00Z"] {
        assert_eq!(calendar.run_at(time, &early).await, format!("{time} 1"));
    }
    // 02:30 occurs twice in October, and not at all in March.
    let changing = ["--cron", "30 2 * * *", "--tz", "Europe/Berlin"];
    for (time, expected) in [
        ("2027-10-31T00:30:00Z", "2027-10-31T00:30:00Z 1"),
        ("2027-10-31T01:30:00Z", ""),
        ("2028-03-26T01:00:00Z", "2028-03-26T01:00:00Z 1"),
    ] {
        assert_eq!(calendar.run_at(time, &changing).await, expected);
    }
}

#[tokio::test]
async fn every_month_runs_and_a_period_of_months_is_refused() {
    let Some(calendar) = Calendar::start().await else { return };
    for month in 1..=4 {
        let time = format!("2027-0{month}-03T03:00:00Z");
        assert_eq!(calendar.run_at(&time, &["--cron", "0 3 3 * *"]).await, format!("{time} 1"));
    }
    for period in ["1month", "1 Year", "2months 1d"] {
        let output = calendar.run(&["--once-per", period], "echo ran").await;
        assert_eq!((output.code, &*output.out), (Some(64), ""), "{output:?}");
        assert!(output.err.contains("--cron @monthly"), "{output:?}");
    }
    for options in [["--cron", "@monthly"], ["--once-per", "30d"], ["--once-per", "5m"]] {
        assert_eq!(calendar.run(&options, "echo ran").await.out, "ran\n", "{options:?}");
    }
}

#[tokio::test]
async fn the_replacement_for_a_period_of_months_runs_once_and_quietly_in_any_zone() {
    let Some(calendar) = Calendar::start().await else { return };
    let refused = calendar.run(&["--once-per", "1month"], "echo ran").await;
    let options = refused.err.split('`').nth(1).unwrap();
    let line: Vec<_> =
        ["-q", "run", "a"].into_iter().chain(options.split(' ')).chain(["echo", "ran"]).collect();
    for (zone, expected) in [("Europe/Berlin", "ran\n"), ("UTC", ""), ("Europe/Berlin", "")] {
        let output = execute(leasehold(&calendar.server, &line).env("TZ", zone)).await;
        assert_eq!((output.code, &*output.out, &*output.err), (Some(0), expected, ""), "{zone}");
    }
}

#[tokio::test]
async fn a_host_that_is_ahead_runs_the_coming_midnight() {
    let Some(calendar) = Calendar::start().await else { return };
    let midnight = ["--cron", "@daily"];
    assert_eq!(calendar.run_at("2027-03-01T00:00:00Z", &midnight).await, "2027-03-01T00:00:00Z 1");
    assert_eq!(calendar.run_at("2027-03-01T23:59:59Z", &midnight).await, "2027-03-02T00:00:00Z 1");
    assert_eq!(calendar.run_at("2027-03-02T00:00:01Z", &["--cron", "0 0 0 * * *"]).await, "");
}

#[tokio::test]
async fn a_failed_job_is_not_repeated_on_the_other_hosts() {
    let Some(calendar) = Calendar::start().await else { return };
    calendar.set("2027-03-01T02:00:00Z").await;
    let options = ["--cron", "0 2 * * *", "-E", "0", "--label", "web"];
    let hosts = [(); 5].map(|()| calendar.command(&options, "echo mail; exit 3").spawn().unwrap());
    let mut results = Vec::new();
    for host in hosts {
        let output = wait_for_exit(host).await;
        assert!(output.err.contains("the job exited with 3"), "{output:?}");
        assert_eq!(output.err.contains("`leasehold retry report`"), output.code == Some(76), "{output:?}");
        results.push((output.code.unwrap(), output.out));
    }
    results.sort();
    assert_eq!(results[0], (3, "mail\n".to_owned()));
    assert_eq!(results[1..], [(); 4].map(|()| (76, String::new())));
    let failure = &calendar.job("report").await["last_failure"];
    assert_eq!(
        (&failure["exit_code"], &failure["label"], &failure["attempt"]),
        (&3.into(), &"web".into(), &1.into())
    );
}

#[tokio::test]
async fn a_hung_run_is_reported_by_the_later_occurrences_even_when_quiet() {
    let cron = ["--cron", "0 * * * *"];
    for (hung_options, options) in
        [(&cron[..], cron), (&["--once-per", "1h"], ["--once-per", "1h"]), (&[], cron)]
    {
        let Some(calendar) = Calendar::start().await else { return };
        let options = [&options[..], &["-n", "-E", "0"]].concat();
        calendar.set("2027-03-01T02:00:00Z").await;
        let mut hung = calendar.hang(hung_options).await;
        assert_eq!(
            calendar.run_at("2027-03-01T02:10:00Z", &options).await,
            "",
            "the same occurrence is silent"
        );
        calendar.set("2027-03-01T04:00:00Z").await;
        let late = calendar.run(&options, "echo ran").await;
        assert!(
            late.out.is_empty() && late.err.contains("cannot start for 2027-03-01T04:00:00Z"),
            "{late:?}"
        );
        assert!(
            late.err.contains("2027-03-01T02:00:") && late.err.contains("still holds the lock"),
            "{late:?}"
        );
        let job = calendar.job("report").await;
        assert_eq!([&job["running"], &job["overdue"]], [!hung_options.is_empty(); 2]);
        drop(hung.stdin.take());
        wait_for_exit(hung).await;
    }
}

#[tokio::test]
async fn a_hung_run_is_reported_by_another_named_slot() {
    let Some(calendar) = Calendar::start().await else { return };
    let _hung = calendar.hang(&["--slot", "monday", "--retention=1d"]).await;
    for (slot, warns) in [("monday", false), ("tuesday", true)] {
        let output = calendar.run(&["--slot", slot, "--retention=1d", "-n", "-E", "0"], "true").await;
        assert_eq!(output.err.contains("the run for monday"), warns, "{output:?}");
    }
}

#[tokio::test]
async fn show_tells_a_failure_from_a_job_that_never_started_and_from_a_wrong_name() {
    let Some(calendar) = Calendar::start().await else { return };
    let show = async |name| execute(&mut leasehold(&calendar.server, &["show", name])).await.out;
    calendar.set("2027-03-01T02:00:00Z").await;
    calendar.run(&["--cron", "0 2 * * *"], "exit 3").await;
    let failed = show("report").await;
    for part in
        ["last failure by", "2027-03-01T02:00:00Z, attempt 1", "the job exited with 3", "the job is failed\n"]
    {
        assert!(failed.contains(part), "{failed}");
    }
    calendar.run_at("2027-03-02T02:00:00Z", &["--cron", "0 2 * * *"]).await;
    calendar.set("2027-03-03T09:00:00Z").await;
    let overdue = show("report").await;
    assert!(
        overdue.contains("the job is overdue\n") && overdue.contains("2027-03-03T02:00:00.000Z, 7 h"),
        "{overdue}"
    );
    let json =
        execute(&mut leasehold(&calendar.server, &["show", "report", "--json"])).await.json_lines().remove(0);
    assert_eq!(json["job"]["state"], "overdue");
    assert_eq!(show("reprot").await, "reprot is free\nno job is recorded under this name\n");
}

#[tokio::test]
async fn the_zone_of_the_host_is_the_default_and_a_new_schedule_is_no_warning() {
    let Some(calendar) = Calendar::start().await else { return };
    calendar.set("2027-03-01T12:00:00Z").await;
    for (cron, zone, slot) in [
        ("0 2 * * *", "Asia/Tokyo", "2027-02-28T17:00:00Z\n"),
        ("0 3 * * *", "UTC", "2027-03-01T03:00:00Z\n"),
    ] {
        let output = execute(calendar.command(&["--cron", cron], "echo $LOCK_SLOT").env("TZ", zone)).await;
        assert_eq!((&*output.out, &*output.err), (slot, ""));
    }
}

#[tokio::test]
async fn every_way_to_fail_uses_an_attempt_and_leaves_a_record() {
    let Some(calendar) = Calendar::start().await else { return };
    let last_failure = async || calendar.job("report").await["last_failure"].clone();
    for (slot, options, job, code, cause) in [
        ("signal", &[][..], "kill -9 $$", 137, "killed by signal 9"),
        ("hung", &["--max-hold", "200ms"], "exec sleep 600", 124, "--max-hold"),
    ] {
        let options = [options, &["--slot", slot, "--retention=1d", "--attempts", "1"]].concat();
        let output = calendar.run(&options, job).await;
        assert!(output.code == Some(code) && output.err.contains(cause), "{output:?}");
        assert!(last_failure().await["error"].as_str().unwrap().contains(cause));
        assert_eq!(calendar.run(&options, "true").await.code, Some(76));
    }

    let options = ["--slot", "crash", "--retention=1d", "--attempts", "1"];
    let crashed = calendar.hang(&options).await;
    send(pid(&crashed), Signal::KILL);
    let next = calendar.run(&options, "true").await;
    assert!(next.code == Some(76) && next.err.contains("without a result"), "{next:?}");
    assert_eq!(
        (&last_failure().await["slot"], &last_failure().await["error"]),
        (&"crash".into(), &Value::Null)
    );
}

#[tokio::test]
async fn a_retry_waits_for_the_delay_unless_it_may_not_wait() {
    let Some(calendar) = Calendar::start().await else { return };
    calendar.set("2027-03-01T02:00:00Z").await;
    let options = ["--cron", "0 2 * * *", "--attempts", "3", "--retry-after"];
    calendar.run(&[&options[..], &["10m"]].concat(), "false").await;
    for wait in ["-n", "--wait=1m"] {
        let output = calendar.run(&[&options[..], &["10m", wait, "-E", "0"]].concat(), "echo ran").await;
        assert!(
            output.code == Some(75) && output.out.is_empty() && output.err.contains("may start in"),
            "{output:?}"
        );
    }
    let output = calendar.run(&[&options[..], &["1500ms", "--summary-fd", "1"]].concat(), "true").await;
    assert_eq!(
        (&output.json_lines()[0]["slot"], &output.json_lines()[0]["attempt"]),
        (&"2027-03-01T02:00:00Z".into(), &2.into())
    );
    let job = client(&calendar.server).await.lock("report").unwrap().job_status().await.unwrap().unwrap();
    let gap =
        job.last_success().unwrap().finished_at().duration_since(job.last_failure().unwrap().failed_at());
    assert!(gap.unwrap().as_millis() >= 1_500);
}

#[tokio::test]
async fn bad_input_exits_64_before_anything_is_written() {
    let server = Server::dedicated().await;
    let long = "1,".repeat(5_000);
    for (arguments, cause) in [
        (&["run", "a", "--cron", "0 2 * *"][..], "fields"),
        (&["run", "a", "--cron", "0 0 30 2 *"], "never"),
        (&["run", "a", "--cron", &long], "bytes"),
        (&["run", "a", "--cron", "@daily", "--tz", "Europe/Atlantis"], "zone"),
        (&["run", "a", "--cron", "@daily", "--retry-after", "1m"], "--attempts"),
        (&["run", "a", "--cron", "@daily", "--once-per", "1d"], "cannot be used with"),
        (&["run", "a", "--cron", "@daily", "--shared"], "cannot be used with"),
        (&["run", "a", "--once-per", "1d", "--tz", "UTC"], "cannot be used with"),
        (&["run", "a", "--slot", ""], "empty"),
        (&["run", "a", "--slot", &long], "at most 256"),
        (&["run", "a", "--slot", "x", "--retention=1d", "--attempts", "0"], "at least 1"),
        (&["run", "a", "--attempts", "2"], "--cron"),
        (&["run", "a", "--force"], "--cron"),
        (&["run", "a", "--tz", "UTC"], "--cron"),
        (&["cron", "a", "61 * * * *"], "minute"),
        (&["cron", "a", "@daily", "--max-lateness", "0"], "lateness"),
        (&["cron", "a", "@daily", "--ttl", "1ms", "-k", "0"], "lease"),
    ] {
        let output = execute(leasehold(&server, arguments).args(["--", "true"])).await;
        assert!(output.code == Some(64) && output.err.contains(cause), "{:?}: {output:?}", &arguments[..3]);
    }
    assert_eq!(server.admin().await.call(&["DBSIZE"]).await.int(), 0);
}

#[tokio::test]
async fn the_job_learns_the_slot_of_its_last_success() {
    let Some(calendar) = Calendar::start().await else { return };
    for (day, code, expected) in [(1, 0, ""), (2, 3, "2027-03-01T02:00:00Z"), (4, 0, "2027-03-01T02:00:00Z")]
    {
        calendar.set(&format!("2027-03-0{day}T02:00:00Z")).await;
        let job = format!("printf %s \"$LOCK_LAST_SUCCESS\"; exit {code}");
        let mut command = calendar.command(&["--cron", "0 2 * * *"], &job);
        let output = execute(command.env("LOCK_LAST_SUCCESS", "that of an enclosing job")).await;
        assert_eq!((output.code, &*output.out), (Some(code), expected), "day {day}");
    }
}
