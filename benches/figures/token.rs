//! What the fencing token costs the script that acquires: beside the same text without the lines that
//! issue it.

use std::time::{Duration, Instant};

use fred::clients::Client as Fred;
use leasehold::{Client, Lock};
use leasehold_fencing::lua::ISSUE;
use leasehold_testkit::{Admin, Server};

use crate::measure::{Bound, Call, Failure, Ratio, Sheet, bare, recorded, server};

const CLOCKED: &str = include_str!("../../crates/leasehold/src/backend/redis/lua/clocked.lua");

const ROUNDS: usize = 101;
const PAIRS: u32 = 300;

pub(crate) async fn measure(sheet: &mut Sheet) -> Result<(), Failure> {
    let server = server(sheet).await;
    let client = Client::builder(&server.url()).prefix(server.prefix()).connect().await?;
    let lock = client.lock("bench")?;
    let once = async |lock: &Lock| {
        let guard = lock.try_acquire().await?.acquired().ok_or("the lock is free")?;
        guard.release().await.map(drop).map_err(Failure::from)
    };
    let text = first_text(&server, once(&lock)).await?;
    let calls = recorded(&server, once(&lock)).await?;
    let [take, pass] = calls.as_slice() else { return Err("not two calls".into()) };
    let bald = without_token(&text, take, &mut server.admin().await).await?;
    let anonymous = recorded(&server, once(&lock.clone().anonymous())).await?;
    let [lean_take, lean_pass] = anonymous.as_slice() else { return Err("not two calls".into()) };
    let fred = bare(&server).await?;
    let pairs = sheet.count(PAIRS);
    let (mut ratio, mut leaner) = (Ratio::default(), Ratio::default());
    for round in 0..=sheet.rounds(ROUNDS) {
        let lean = takes(&fred, lean_take, lean_pass, pairs).await?;
        let (with, without) =
            (takes(&fred, take, pass, pairs).await?, takes(&fred, &bald, pass, pairs).await?);
        // The first is for warming up.
        if round > 0 {
            ratio.note(with, without);
            leaner.note(lean, with);
        }
    }
    ratio.say(sheet, "acquire script, with a token", Bound::Most(1.15, ""));
    leaner.say(sheet, "that of an anonymous lock: over the usual one", Bound::None);
    Ok(())
}

/// One take and release after the other; what a take took.
async fn takes(fred: &Fred, take: &Call, pass: &Call, pairs: u32) -> Result<Duration, Failure> {
    let mut taken = Duration::ZERO;
    for _ in 0..pairs {
        let began = Instant::now();
        take.send(fred).await?;
        taken += began.elapsed();
        pass.send(fred).await?;
    }
    Ok(taken / pairs)
}

/// The same call of a text that numbers its holds by the clock alone. A free lock takes the first of its ways to a
/// token, by the counter's last value and the clock.
async fn without_token(text: &str, take: &Call, admin: &mut Admin) -> Result<Call, Failure> {
    let bald = without(text, CLOCKED, "local clocked = true\n")?;
    let bald = without(&bald, ISSUE, "local token, fault = now, nil\n")?;
    let sha = admin.call(&["SCRIPT", "LOAD", &bald]).await.text();
    Ok(take.with_script(&sha))
}

fn without(text: &str, part: &str, instead: &str) -> Result<String, Failure> {
    let part: String =
        part.split_inclusive('\n').filter(|line| !line.trim_start().starts_with("--")).collect();
    if text.contains(&part) {
        Ok(text.replace(&part, instead))
    } else {
        Err("the script issues no token".into())
    }
}

/// The text of the first script that `work` sends to a server that knows none.
async fn first_text(
    server: &Server,
    work: impl Future<Output = Result<(), Failure>>,
) -> Result<String, Failure> {
    let (mut admin, mut monitor) = (server.admin().await, server.admin().await);
    admin.call(&["SCRIPT", "FLUSH"]).await;
    monitor.call(&["MONITOR"]).await;
    work.await?;
    loop {
        // `<time> [<database> <client>] "EVAL" "<text>" "4" …`
        let line = monitor.next().await.text();
        if let Some((_, words)) = line.split_once("] \"EVAL\" \"") {
            let end = words.find("\" \"").ok_or("a line of MONITOR that is not understood")?;
            return Ok(words[..end].replace("\\n", "\n").replace("\\\"", "\"").replace("\\\\", "\\"));
        }
    }
}
