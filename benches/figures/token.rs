//! The cost of the fencing token: the acquire script compared with the same script without the code that
//! issues the token.

use std::time::{Duration, Instant};

use fred::clients::Client as FredClient;
use leasehold::{Client, Lock};
use leasehold_testkit::{Admin, Server};

use crate::measure::{Call, Failure, Ratio, Results, Target, raw_client, record_calls, start_server};

const ROUNDS: usize = 101;
/// Acquisitions per round and variant.
const CYCLES: u32 = 300;

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let client = Client::builder(&server.url()).prefix(server.prefix()).connect().await?;
    let lock = client.lock("bench")?;
    let cycle = async |lock: &Lock| {
        let guard = lock.try_acquire().await?.acquired().ok_or("expected the lock to be free")?;
        guard.release().await.map(drop).map_err(Failure::from)
    };
    let script = first_script(&server, cycle(&lock)).await?;
    let calls = record_calls(&server, cycle(&lock)).await?;
    let [acquire, release] = calls.as_slice() else { return Err("expected two script calls".into()) };
    let tokenless_acquire = without_token(&script, acquire, &mut server.admin().await).await?;
    let calls = record_calls(&server, cycle(&lock.clone().anonymous())).await?;
    let [anonymous_acquire, anonymous_release] = calls.as_slice() else {
        return Err("expected two script calls".into());
    };

    let fred = raw_client(&server).await?;
    let cycles = results.iterations(CYCLES);
    let (mut token_ratio, mut anonymous_ratio) = (Ratio::default(), Ratio::default());
    for round in 0..=results.rounds(ROUNDS) {
        let anonymous = time_acquire(&fred, anonymous_acquire, anonymous_release, cycles).await?;
        let normal = time_acquire(&fred, acquire, release, cycles).await?;
        let tokenless = time_acquire(&fred, &tokenless_acquire, release, cycles).await?;
        // The first round is a warm-up.
        if round > 0 {
            token_ratio.record(normal, tokenless);
            anonymous_ratio.record(anonymous, normal);
        }
    }
    token_ratio.report(results, "acquire script with a token vs without", Target::AtMost(1.15, ""));
    anonymous_ratio.report(results, "acquire script of an anonymous lock vs a normal one", Target::None);
    Ok(())
}

/// Acquires and releases `cycles` times, and returns the mean duration of an acquisition.
async fn time_acquire(
    fred: &FredClient,
    acquire: &Call,
    release: &Call,
    cycles: u32,
) -> Result<Duration, Failure> {
    let mut total = Duration::ZERO;
    for _ in 0..cycles {
        let start = Instant::now();
        acquire.send(fred).await?;
        total += start.elapsed();
        release.send(fred).await?;
    }
    Ok(total / cycles)
}

/// Returns the same call to a script whose fast path uses the clock as the token and never touches the
/// counter. The benchmark's lock is always free, so the slow path does not run.
async fn without_token(script: &str, acquire: &Call, admin: &mut Admin) -> Result<Call, Failure> {
    const CALL: &str = "try_clock_token(fence, fence_ttl, now, stamp)";
    let missing = "cannot find the definition and the call of try_clock_token in the acquire script";
    let (before, rest) = script.split_once(&format!("local function {CALL}\n")).ok_or(missing)?;
    let (_body, rest) = rest.split_once("\nend\n").ok_or(missing)?;
    let (between, after) = rest.split_once(CALL).ok_or(missing)?;
    let sha = admin.call(&["SCRIPT", "LOAD", &format!("{before}{between}true{after}")]).await.text();
    Ok(acquire.with_script(&sha))
}

/// Flushes the server's script cache and returns the text of the first script that `work` sends.
async fn first_script(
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
        if let Some((_, arguments)) = line.split_once("] \"EVAL\" \"") {
            let end = arguments.find("\" \"").ok_or("cannot parse a line of MONITOR output")?;
            return Ok(arguments[..end].replace("\\n", "\n").replace("\\\"", "\"").replace("\\\\", "\\"));
        }
    }
}
