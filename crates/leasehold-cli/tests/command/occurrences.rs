//! Starts that could be taken for the wrong occurrence.

use leasehold::Slot;

use crate::calendar::Calendar;
use crate::support::{client, execute};

const BERLIN: [&str; 4] = ["--cron", "0 2 * * *", "--tz", "Europe/Berlin"];
const NIGHT: &str = "2027-05-17T00:00:00Z";

#[tokio::test]
async fn a_time_in_slot_selects_its_occurrence_or_is_told_why_not() {
    let Some(calendar) = Calendar::start().await else { return };
    let unscheduled = "2027-05-15T02:00+02:00";
    assert_eq!(
        calendar.run_at(NIGHT, &["--slot", unscheduled, "--retention=1d"]).await,
        format!("{unscheduled} 1")
    );
    calendar.run_at(NIGHT, &BERLIN).await;
    let run =
        async |name| calendar.run(&["--slot", name, "--retention=1d"], "printf %s \"$LOCK_SLOT\"").await;
    // The library takes every name literally.
    let lock = client(&calendar.server).await.lock("report").unwrap();
    let literal = "2027-05-16T02:00+02:00";
    let _ = lock
        .once(&Slot::named(literal, std::time::Duration::from_hours(7 * 24)).unwrap(), async |_| {
            Ok::<_, ()>(())
        })
        .await
        .unwrap();
    for closed in [
        literal,
        "2027-05-17T02:00:00+02:00",
        "2027-05-17 02:00:00.000 +0200",
        "2027-05-16 19:00-05",
        "2027-05-17t00:00z",
        "2027-05-17 00:00:00 utc",
        "20270517T000000Z",
        "2027-05-17T02:00[Europe/Berlin]",
        "Mon, 17 May 2027 00:00:00 GMT",
        "@1810512000",
    ] {
        let output = run(closed).await;
        assert_eq!((output.code, &*output.out, &*output.err), (Some(0), "", ""), "{closed}");
    }
    assert_eq!(run("2027-05-14T02:00+02:00").await.out, "2027-05-14T00:00:00Z");
    for (name, warning) in [
        ("2027-05-17 02:00", "zone offset"),
        ("20270517T0200", "zone offset"),
        ("Mon May 17 02:00:00 CEST 2027", "zone offset"),
        ("2027-05-17T02:00:00Z", "not an occurrence of 0 2 * * * in Europe/Berlin"),
        ("2027-05-17T00:00:00.500Z", "not an occurrence"),
        ("2027-05-17", ""),
        ("v1.000Z", ""),
    ] {
        let output = run(name).await;
        assert_eq!((&*output.out, output.err.is_empty()), (name, warning.is_empty()), "{output:?}");
        assert!(output.err.contains(warning), "{output:?}");
    }
    assert_eq!(calendar.run_at(NIGHT, &["--slot", literal, "--force"]).await, "2027-05-16T00:00:00Z 1");
}

#[tokio::test]
async fn a_timer_that_disagrees_with_the_schedule_is_reported_even_when_quiet() {
    let Some(calendar) = Calendar::start().await else { return };
    calendar.set("2027-05-17T02:00:00Z").await;
    for (zone, warns) in [("Europe/Berlin", true), ("Nowhere", true), ("Etc/UTC", false), ("", false)] {
        let output = execute(calendar.command(&BERLIN[..2], "true").env("CRON_TZ", zone)).await;
        assert_eq!((output.code, output.err.contains("--tz")), (Some(0), warns), "{zone}: {output:?}");
    }
    calendar.set("2027-05-18T00:00:00Z").await;
    let late = calendar.run(&BERLIN[..2], "true").await;
    assert!(late.code == Some(0) && late.err.contains("was 22 h 00 m ago"), "{late:?}");
}

#[tokio::test]
async fn a_time_in_slot_draws_a_warning_if_the_zone_rules_differ() {
    let Some(calendar) = Calendar::start().await else { return };
    calendar.run_at(NIGHT, &BERLIN).await;
    // The recorded times are now an hour off, as if another host had other rules.
    let key = format!("{{{}report}}:fence:job", calendar.server.prefix());
    let mut admin = calendar.server.admin().await;
    let next_run = admin.call(&["HGET", &key, "next_run"]).await.text().replace("Berlin", "London");
    admin.call(&["HSET", &key, "next_run", &next_run]).await;
    let output = calendar.run(&["--slot", "2027-05-17T02:00+02:00"], "echo ran").await;
    assert!(output.out.is_empty() && output.err.contains("different rules for Europe/London"), "{output:?}");
}

#[tokio::test]
async fn a_run_that_is_made_up_counts_as_its_occurrence() {
    let Some(calendar) = Calendar::start().await else { return };
    let state = async || {
        let job = calendar.job("report").await;
        format!("{}, {} lost", job["state"].as_str().unwrap(), job["lost_runs"])
    };
    let make_up = |time| ["--slot", time, "--force"];
    calendar.run_at(NIGHT, &BERLIN).await;
    calendar.run_at("2027-05-19T08:00:00Z", &make_up("2027-05-18T02:00+02:00")).await;
    assert_eq!(state().await, "overdue, 0 lost");
    calendar.run_at("2027-05-19T08:10:00Z", &make_up("2027-05-19T02:00+02:00")).await;
    assert_eq!(state().await, "ok, 0 lost");
    calendar.run_at("2027-05-20T00:00:00Z", &BERLIN).await;
    assert_eq!(state().await, "ok, 0 lost");

    // A night that has already been counted does not count again if the attempt to make it up fails.
    calendar.set("2027-05-22T00:00:00Z").await;
    calendar.run(&BERLIN, "true").await;
    assert_eq!(state().await, "ok, 1 lost");
    calendar.run(&make_up("2027-05-21T02:00+02:00"), "false").await;
    assert_eq!(state().await, "failed, 1 lost");
}
