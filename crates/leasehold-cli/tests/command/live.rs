//! `watch` and `top`, with locks of every kind.

use std::process::Stdio;
use std::time::Duration;

use leasehold::{Client, Outcome};
use leasehold_testkit::{Fault, Proxy, Server, scale_timeout};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, Command};

use crate::inspect::{CONTROL_CHARS, assert_no_control_chars, leasehold_as_admin, populate};
use crate::support::{Output, TIMEOUT, Watch, client, inspectable, leasehold, leasehold_at, wait_for_exit};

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

#[tokio::test]
async fn watch_reports_each_holder_of_a_semaphore_and_a_replaced_value() {
    let server = inspectable().start().await;
    let pool = client(&server).await.semaphore("pool", 10).unwrap();
    let _first = pool.acquire().await.unwrap();
    let mut watch = Watch::start(&server.url(), server.prefix());
    assert_eq!(watch.next().await, "held pool");
    let mut admin = server.admin().await;
    let key = format!("{}nx", server.prefix());
    let _second = pool.acquire().await.unwrap();
    assert_eq!(watch.next().await, "changed pool");
    admin.call(&["SET", &key, "one"]).await;
    assert_eq!(watch.next().await, "acquired nx");
    admin.call(&["SET", &key, "two"]).await;
    assert_eq!([watch.next().await, watch.next().await], ["released nx", "acquired nx"]);
}

#[tokio::test]
async fn watch_of_one_name_reports_changes_without_waiting_for_the_next_poll() {
    let server = Server::start().await;
    let client = client(&server).await;
    let leadership = client.election("job").unwrap().campaign("me").await.unwrap();
    let mut watch = Watch::with_args(&server.url(), server.prefix(), &["job", "--every", "1h"]);
    assert_eq!(watch.next().await, "held job");
    drop(leadership);
    assert_eq!(watch.next().await, "released job");
    server.admin().await.call(&["SET", &format!("{}job", server.prefix()), "other", "PX", "5000"]).await;
    assert_eq!([watch.next().await, watch.next().await], ["acquired job", "expired job"]);
}

#[tokio::test]
async fn watch_forgets_all_ended_locks_after_one_scan() {
    const LOCKS: usize = 2_500;
    let server = inspectable().start().await;
    let mut admin = server.admin().await;
    let prefix = server.prefix();
    let for_each_lock = |call: &str| format!("for n = 1, {LOCKS} do redis.call({call}) end");
    admin.call(&["EVAL", &for_each_lock("'SET', ARGV[1] .. n, 'x'"), "0", prefix]).await;
    let mut watch = Watch::start(&server.url(), prefix);
    for _ in 0..LOCKS {
        assert!(watch.next().await.starts_with("held"));
    }
    admin.call(&["EVAL", &for_each_lock("'DEL', ARGV[1] .. n"), "0", prefix]).await;
    let mut released = 0;
    // The scan that finds the second marker has begun after the deletion.
    for marker in ["first", "second"] {
        admin.call(&["SET", &format!("{prefix}{marker}"), "x"]).await;
        while watch.next().await.starts_with("released") {
            released += 1;
        }
    }
    assert_eq!(released, LOCKS);
}

/// A running `top` command. `script` gives it a terminal.
struct Top {
    child: Child,
    shown: Vec<u8>,
}

impl Top {
    /// Starts `top` with the environment of `template`.
    fn start(template: &Command, columns: u16) -> Self {
        let line =
            format!("stty cols {columns} rows 30; exec {} top --every 50ms", env!("CARGO_BIN_EXE_leasehold"));
        let mut script = Command::new("script");
        script.args(["-qec", &line, "/dev/null"]).env("TERM", "xterm-256color").kill_on_drop(true);
        script.envs(template.as_std().get_envs().filter_map(|(name, value)| Some((name, value?))));
        Self {
            child: script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap(),
            shown: Vec::new(),
        }
    }

    /// Waits for single words, because cursor movements separate words in the output.
    async fn wait_for(&mut self, words: &[&str]) {
        while !words.iter().all(|word| self.shown().contains(word)) {
            let read = self.child.stdout.as_mut().unwrap().read_buf(&mut self.shown);
            let length = tokio::time::timeout(scale_timeout(TIMEOUT), read).await;
            assert!(matches!(length, Ok(Ok(1..))), "{words:?}: {:?}", self.shown());
        }
    }

    fn shown(&self) -> String {
        String::from_utf8_lossy(&self.shown).into_owned()
    }

    async fn exit(mut self, keys: &str) -> Output {
        let mut input = self.child.stdin.take().unwrap();
        input.write_all(keys.as_bytes()).await.unwrap();
        self.wait_for(&[RESTORE_SCREEN]).await;
        self.child.stdout.as_mut().unwrap().read_to_end(&mut self.shown).await.unwrap();
        Output { out: self.shown(), ..wait_for_exit(self.child).await }
    }
}

const RESTORE_SCREEN: &str = "\u{1b}[?1049l";

#[tokio::test]
async fn top_shows_every_kind_of_lock_and_quits_on_q() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let guard = populate(&server, &mut admin).await;
    admin.call(&["SET", &format!("{}my-lock", server.prefix()), "s3cret"]).await;
    let mut top = Top::start(&leasehold_as_admin(&server, &[]), 150);
    top.wait_for(&["orders:{42}", "web-3", "Redisson", "0b1c7e6e-", "foreign", r"x\u{1b}[2J\u{9b}"]).await;
    let output = top.exit("q").await;
    assert_eq!((output.code, output.out.contains("s3cret")), (Some(0), false), "{output:?}");
    assert!(guard.is_held());
}

#[tokio::test]
async fn top_shows_names_and_holders_at_80_columns() {
    let server = Server::start().await;
    let builder = Client::builder(&server.url()).prefix(server.prefix()).label("billing-worker");
    let client = builder.connect().await.unwrap();
    let _lock = client.lock("invoices:monthly:europe").unwrap().acquire().await.unwrap();
    let _reader = client.rw_lock("catalog").unwrap().read().await.unwrap();
    let mut top = Top::start(&leasehold_as_admin(&server, &[]), 80);
    top.wait_for(&["invoices:monthly:europe", "billing-worker", "catalog", "reader"]).await;
}

#[tokio::test]
async fn top_draws_and_quits_while_the_first_scan_runs() {
    let server = inspectable().start().await;
    let proxy = Proxy::to(&server);
    proxy.on_request(|request| {
        (request.args[0] == b"SCAN").then_some(Fault::Delayed(Duration::from_secs(3600)))
    });
    let mut template = leasehold_at(&proxy.url(), server.prefix(), &[]);
    let mut top = Top::start(template.env("LEASEHOLD_TIMEOUT", "60s"), 80);
    top.wait_for(&["LOCK", "scanning"]).await;
    assert_eq!(top.exit("q").await.code, Some(0));
}

#[tokio::test]
async fn top_prints_a_denied_scan_after_it_restores_the_screen() {
    let server = Server::start().await;
    let output = Top::start(&leasehold(&server, &[]), 80).exit("").await;
    assert_eq!(output.code, Some(77), "{output:?}");
    assert!(output.out.split_once(RESTORE_SCREEN).unwrap().1.contains("+scan"), "{output:?}");
}
