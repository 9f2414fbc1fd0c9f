//! `watch` and `top`, with locks of every kind.

use std::process::Stdio;

use leasehold::Outcome;
use leasehold_testkit::{Server, scale_timeout};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};

use crate::inspect::{CONTROL_CHARS, assert_no_control_chars, leasehold_as_admin, populate};
use crate::support::TIMEOUT;

#[tokio::test]
async fn watch_reports_each_change() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let guard = populate(&server, &mut admin).await;
    let mut watch = leasehold_as_admin(&server, &["watch", "*", "--every", "20ms"]).spawn().unwrap();
    let mut lines = BufReader::new(watch.stdout.take().unwrap()).lines();
    let mut next = async || {
        let line =
            tokio::time::timeout(scale_timeout(TIMEOUT), lines.next_line()).await.unwrap().unwrap().unwrap();
        assert_no_control_chars(&line);
        let event: Value = serde_json::from_str(&line).unwrap();
        let text = |field: &str| event[field].as_str().unwrap().to_owned();
        (text("event"), text("state"), text("name"))
    };
    let mut held = Vec::new();
    while held.len() < 8 {
        let (event, state, name) = next().await;
        assert_eq!(event, "held");
        held.push((name, state));
    }
    for (name, state) in
        [("java", "redisson"), ("my-lock", "foreign"), ("orders:{42}", "held"), (CONTROL_CHARS, "held")]
    {
        assert!(held.contains(&(name.to_owned(), state.to_owned())), "{name}: {held:?}");
    }
    let event = |event: &str, state: &str, name: &str| (event.to_owned(), state.to_owned(), name.to_owned());
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert_eq!(next().await, event("released", "held", "orders:{42}"));
    admin.call(&["DEL", &format!("{}my-lock", server.prefix())]).await;
    assert_eq!(next().await, event("released", "foreign", "my-lock"));
    admin.call(&["SET", &format!("{}new-lock", server.prefix()), "you"]).await;
    assert_eq!(next().await, event("acquired", "foreign", "new-lock"));
}

/// Uses `script` to give the command a terminal.
#[tokio::test]
async fn top_shows_every_kind_of_lock_and_quits_on_q() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let guard = populate(&server, &mut admin).await;
    let line = format!("stty cols 150 rows 30; exec {} top --every 50ms", env!("CARGO_BIN_EXE_leasehold"));
    let template = leasehold_as_admin(&server, &[]);
    let mut script = tokio::process::Command::new("script");
    script.args(["-qec", &line, "/dev/null"]).env("TERM", "xterm-256color").kill_on_drop(true);
    script.envs(template.as_std().get_envs().filter_map(|(name, value)| Some((name, value?))));
    let mut top = script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let (mut keys, mut screen) = (top.stdin.take().unwrap(), top.stdout.take().unwrap());
    let mut shown = String::new();
    // Match single words, because cursor movements separate them in the output.
    let wanted = ["orders:{42}", "web-3", "Redisson", "0b1c7e6e-", "foreign", r"x\u{1b}[2J\u{9b}"];
    let shows = async {
        while !wanted.iter().all(|text| shown.contains(text)) {
            let mut chunk = [0; 4096];
            let length = screen.read(&mut chunk).await.unwrap();
            assert_ne!(length, 0, "{shown}");
            shown.push_str(&String::from_utf8_lossy(&chunk[..length]));
        }
    };
    tokio::time::timeout(scale_timeout(TIMEOUT), shows).await.expect("top shows every lock");
    keys.write_all(b"q").await.unwrap();
    let mut rest = Vec::new();
    let ended = async {
        screen.read_to_end(&mut rest).await.unwrap();
        top.wait().await.unwrap()
    };
    assert!(tokio::time::timeout(scale_timeout(TIMEOUT), ended).await.expect("top exits").success());
    assert!(String::from_utf8_lossy(&rest).contains("\u{1b}[?1049l"), "the screen is restored");
    assert!(guard.is_held());
}
