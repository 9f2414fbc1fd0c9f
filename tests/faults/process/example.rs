//! Runs the `three_replicas` example and checks its output.

use std::process::Stdio;
use std::time::Duration;

use leasehold_testkit::scale_timeout;
use tokio::process::Command;

/// One log line of the example.
#[derive(Debug)]
struct Line<'a> {
    process: &'a str,
    token: u64,
    message: &'a str,
}

fn parse_line(line: &str) -> Option<Line<'_>> {
    let (_time, rest) = line.split_once(" s  ")?;
    let (process, rest) = rest.split_once("  token ")?;
    let (token, message) = rest.split_once("  ")?;
    Some(Line { process: process.trim_end(), token: token.parse().ok()?, message })
}

#[tokio::test]
async fn example_writes_one_report_and_serves_waiters_in_order() {
    let run = Command::new(env!("CARGO_BIN_EXE_three-replicas"))
        .env_remove("LEASEHOLD_URL")
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output();
    let output = tokio::time::timeout(scale_timeout(Duration::from_secs(90)), run)
        .await
        .expect("the example timed out")
        .unwrap();
    let stdout = String::from_utf8(output.stdout).unwrap();
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{stdout}{stderr}");
    let lines: Vec<_> = stdout.lines().filter_map(parse_line).collect();
    let matching = |part: &str| lines.iter().filter(|line| line.message.contains(part)).collect::<Vec<_>>();

    // One instance writes the report, which takes several leases. The others skip it and name the holder.
    let [winner] = matching("writes the report")[..] else { panic!("{stdout}") };
    let skips = matching("skips the report");
    assert_eq!(skips.len(), 2, "{stdout}");
    for skip in skips {
        assert_ne!(skip.process, winner.process);
        assert_eq!(skip.token, winner.token);
        assert!(skip.message.contains(&format!("held by {} (process ", winner.process)), "{stdout}");
        assert!(
            skip.message.contains(") for "),
            "the message must say how long the lock has been held: {stdout}"
        );
    }
    let pages = matching("wrote page");
    assert_eq!(pages.len(), 10, "{stdout}");
    assert!(
        pages.iter().all(|page| (page.process, page.token) == (winner.process, winner.token)),
        "{stdout}"
    );

    // Waiters acquire the lock in arrival order, with increasing tokens. The fourth holder is killed.
    let order = ["instance-3", "instance-1", "instance-2", "instance-3", "instance-1", "instance-2"];
    let turns = matching("sends its invoices");
    assert_eq!(turns.iter().map(|turn| turn.process).collect::<Vec<_>>(), order, "{stdout}");
    assert!(turns.windows(2).all(|pair| pair[0].token < pair[1].token), "{stdout}");
    let waits: Vec<_> = matching("waits at position").iter().map(|wait| wait.process).collect();
    assert_eq!(waits, ["instance-3", "instance-1", "instance-2", "instance-1", "instance-2"], "{stdout}");
    let [killed] = matching("is killed (SIGKILL)")[..] else { panic!("{stdout}") };
    assert_eq!((killed.process, killed.token), (turns[3].process, turns[3].token), "{stdout}");
    let sent: Vec<_> = matching("sent 2 batches").iter().map(|sent| sent.process).collect();
    assert_eq!(sent, ["instance-3", "instance-1", "instance-2", "instance-1", "instance-2"], "{stdout}");
    assert!(matching("lost").is_empty(), "{stdout}");
}
