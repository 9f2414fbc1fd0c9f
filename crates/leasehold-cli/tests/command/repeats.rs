//! Setups in which a job would run twice, or lose a run in silence.

use rustix::process::Signal;

use crate::calendar::Calendar;
use crate::support::{execute, leasehold, pid, read_until, send, wait_for_exit};

const NIGHTLY: [&str; 2] = ["--cron", "0 2 * * *"];
const JOB: &str = "echo $LOCK_SLOT";

#[tokio::test]
async fn a_host_in_another_zone_is_refused_until_it_names_one() {
    let Some(calendar) = Calendar::start().await else { return };
    let run = async |time, zone, options: &[&str]| {
        calendar.set(time).await;
        execute(calendar.command(&[&NIGHTLY, options].concat(), JOB).env("TZ", zone)).await
    };
    assert_eq!(run("2027-03-01T01:00:00Z", "Europe/Berlin", &[]).await.out, "2027-03-01T01:00:00Z\n");
    let refused = run("2027-03-01T02:00:00Z", "UTC", &[]).await;
    assert!(refused.code == Some(78) && refused.out.is_empty(), "{refused:?}");
    assert!(refused.err.contains("`--tz Europe/Berlin`"), "{refused:?}");
    let named = run("2027-03-01T02:00:00Z", "UTC", &["--tz", "Europe/Berlin"]).await;
    assert_eq!((named.code, &*named.out, &*named.err), (Some(0), "", ""));

    let mut cron = leasehold(&calendar.server, &["-q", "cron", "report", NIGHTLY[1], "true"]);
    let mut cron = cron.env("TZ", "UTC").spawn().unwrap();
    read_until(&mut cron.stderr, "`--tz Europe/Berlin`").await;
    send(pid(&cron), Signal::TERM);
    assert_eq!(wait_for_exit(cron).await.code, Some(0));

    // A zone with the same times shares the job.
    assert_eq!(run("2027-03-02T01:00:00Z", "Europe/Paris", &[]).await.out, "2027-03-02T01:00:00Z\n");
}

#[tokio::test]
async fn a_change_of_the_zone_the_schedule_or_the_command_line_loses_no_run() {
    let Some(calendar) = Calendar::start().await else { return };
    for (time, options, job) in [
        ("2027-03-01T02:00:00Z", &NIGHTLY[..], JOB),
        ("2027-03-02T02:00:00Z", &NIGHTLY, "echo  $LOCK_SLOT"),
        ("2027-03-03T04:00:00Z", &["--cron", "0 4 * * *"], JOB),
        ("2027-03-04T03:00:00Z", &["--cron", "0 4 * * *", "--tz", "Europe/Berlin"], JOB),
    ] {
        calendar.set(time).await;
        let output = calendar.run(options, job).await;
        assert_eq!((output.code, output.out.trim()), (Some(0), time), "{output:?}");
    }
    let job = calendar.job("report").await;
    assert_eq!((&job["zone"], &job["lost_runs"]), (&"Europe/Berlin".into(), &0.into()));
}

#[tokio::test]
async fn a_named_slot_needs_a_retention_and_stays_closed_for_it() {
    let Some(calendar) = Calendar::start().await else { return };
    for name in ["v1.2", "2027-03-01T02:00:00Z"] {
        let refused = calendar.run(&["--slot", name], JOB).await;
        assert!(refused.code == Some(64) && refused.err.contains("--retention 90d"), "{refused:?}");
    }
    let options = ["--slot", "v1.2", "--retention", "90d"];
    assert_eq!(calendar.run_at("2027-03-01T00:00:00Z", &options).await, "v1.2 1");
    assert_eq!(calendar.run_at("2027-05-29T00:00:00Z", &options).await, "");
    assert_eq!(calendar.run_at("2027-05-31T00:00:00Z", &options).await, "v1.2 1");
}

#[tokio::test]
async fn a_start_waits_for_a_server_whose_clock_is_behind() {
    let Some(calendar) = Calendar::start().await else { return };
    // This host's clock has passed these dates.
    assert_eq!(calendar.run_at("2021-03-01T01:59:45Z", &NIGHTLY).await, "2021-03-01T02:00:00Z 1");
    calendar.set("2021-03-02T01:57:00Z").await;
    for (option, ran) in [("--no-wait", ""), ("--wait=1s", ""), ("--force", "2021-03-01T02:00:00Z 2\n")] {
        let output = calendar.run(&[NIGHTLY[0], NIGHTLY[1], option], "echo $LOCK_SLOT $LOCK_ATTEMPT").await;
        assert!(output.out == ran && output.err.contains("behind this host's"), "{output:?}");
    }
    let mut waiting = calendar.command(&NIGHTLY, JOB).spawn().unwrap();
    read_until(&mut waiting.stderr, "waits for 2021-03-02T02:00:00Z").await;
    calendar.set("2021-03-02T02:00:00Z").await;
    assert_eq!(wait_for_exit(waiting).await.out, "2021-03-02T02:00:00Z\n");

    calendar.set("2021-03-02T02:07:00Z").await;
    let frequent = calendar.run(&["--cron", "*/5 * * * *"], JOB).await;
    assert!(frequent.out == "2021-03-02T02:05:00Z\n" && !frequent.err.contains("behind"), "{frequent:?}");
}

#[tokio::test]
async fn a_second_job_with_the_same_name_and_schedule_is_refused() {
    let Some(calendar) = Calendar::start().await else { return };
    calendar.set("2027-03-01T02:00:00Z").await;
    let with = |option| [NIGHTLY[0], NIGHTLY[1], option];
    assert_eq!(calendar.run(&NIGHTLY, "echo backup").await.out, "backup\n");
    let refused = calendar.run(&NIGHTLY, "echo vacuum").await;
    assert!(
        refused.code == Some(78) && refused.err.contains("Two jobs that exclude each other"),
        "{refused:?}"
    );
    for output in
        [calendar.run(&NIGHTLY, "echo backup").await, calendar.run(&with("--polling"), "echo vacuum").await]
    {
        assert_eq!((output.code, &*output.out, &*output.err), (Some(0), "", ""));
    }

    // Another host may have another command line.
    let key = format!("{{{}report}}:fence:slot=2027-03-01T02%3A00%3A00Z", calendar.server.prefix());
    let mut admin = calendar.server.admin().await;
    let success = admin.call(&["GET", &key]).await.text();
    let (start, rest) = success.split_once(" w").unwrap();
    admin.call(&["SET", &key, &format!("{start} w1|{}", rest.split_once('|').unwrap().1), "KEEPTTL"]).await;
    assert_eq!(calendar.run(&NIGHTLY, "echo vacuum").await.code, Some(0));
    assert_eq!(calendar.run(&with("--force"), "echo vacuum").await.out, "vacuum\n");
}

#[tokio::test]
async fn a_recorded_schedule_with_weekday_numbers_still_selects_its_occurrences() {
    let Some(calendar) = Calendar::start().await else { return };
    let refused = calendar.run(&["--cron", "0 0 9 ? * 2-6"], JOB).await;
    assert!(refused.code == Some(64) && refused.err.contains("TUE,WED,THU,FRI,SAT in Spring"), "{refused:?}");
    let names = ["--cron", "0 0 9 ? * TUE,WED,THU,FRI,SAT"];
    calendar.run_at("2027-03-02T09:00:00Z", &names).await;
    let key = format!("{{{}report}}:fence:job", calendar.server.prefix());
    let mut admin = calendar.server.admin().await;
    let next_run = admin.call(&["HGET", &key, "next_run"]).await.text().replace("TUE,WED,THU,FRI,SAT", "2-6");
    admin.call(&["HSET", &key, "next_run", &next_run]).await;
    assert_eq!(calendar.run(&["--slot", "2027-03-01T09:00:00Z"], JOB).await.code, Some(64));
    assert_eq!(
        calendar.run_at("2027-03-03T09:00:00Z", &["--slot", "2027-03-03T10:00+01:00"]).await,
        "2027-03-03T09:00:00Z 1"
    );
    assert_eq!(calendar.run_at("2027-03-03T09:01:00Z", &[names[0], names[1]]).await, "");
}
