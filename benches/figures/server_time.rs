//! Measures the server time of each operation, as reported by `INFO commandstats`, against one `SET NX PX`.

use std::time::Duration;

use leasehold::{Client, Guard, Lock};
use leasehold_testkit::{Admin, Server};

use crate::measure::{Failure, Ratio, Results, Target, start_pinned, start_server};

const ROUNDS: usize = 5;
const LOCKS: u32 = 1_000;
const LEASE: Duration = Duration::from_millis(1_500);

// Measured on Redis 7.0.
const RENEWAL_CAUSE: &str =
    "24,200 instructions vs 7,900: reading two fields takes 8,800 and setting the expiry 7,100 (callgrind)";
/// Long enough for a new holder to claim its grant (about 2 s), but not to renew it (10 s).
const CLAIM_DELAY: Duration = Duration::from_secs(4);

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let first = start_server(results).await;
    measure_server(&first, results).await?;
    if !results.quick && !first.version().starts_with("valkey") {
        match start_pinned(Server::builder().source("package").try_start()).await {
            Ok(valkey) => measure_server(&valkey, results).await?,
            Err(reason) => results.missing("Valkey", reason),
        }
    }
    Ok(())
}

async fn measure_server(server: &Server, results: &mut Results) -> Result<(), Failure> {
    let client = || Client::builder(&server.url()).prefix(server.prefix());
    let (holder, waiting) = (client().connect().await?, client().connect().await?);
    let renewing = client().lease(LEASE).connect().await?;
    let locks = |client: &Client, round: usize| -> Result<Vec<Lock>, Failure> {
        Ok((0..LOCKS)
            .map(|name| client.lock(&format!("lock:{round}:{name:04}")))
            .collect::<Result<_, _>>()?)
    };
    // Warm up, which also loads the scripts.
    release_all(acquire_all(&locks(&holder, 0)?).await?).await?;

    let mut baseline = SetBaseline { admin: server.admin().await, next_key: 0 };
    let [mut acquire, mut release, mut renew, mut hand_over, mut claim] = [(); 5].map(|()| Ratio::default());
    for round in 1..=results.rounds(ROUNDS) {
        // Use new locks in each round. Waiters leave keys behind for a minute, which would slow the next
        // round.
        let (held, awaited, renewed) =
            (locks(&holder, round)?, locks(&waiting, round)?, locks(&renewing, round)?);
        let guards = baseline.compare(&mut acquire, 1, acquire_all(&held)).await?;
        baseline.compare(&mut release, 1, release_all(guards)).await?;

        let guards = acquire_all(&renewed).await?;
        // The renewal interval is a third of the lease, so any window of one lease has three renewals per
        // lock.
        tokio::time::sleep(LEASE).await;
        baseline.compare(&mut renew, 3, pause(LEASE)).await?;
        release_all(guards).await?;

        let guards = acquire_all(&held).await?;
        let waiters: Vec<_> = awaited.into_iter().map(|lock| tokio::spawn(wait(lock))).collect();
        for lock in &held {
            while lock.inspect().await?.held().is_none_or(|hold| hold.waiters() == 0) {}
        }
        let hand_over_all = async {
            release_all(guards).await?;
            let mut next = Vec::new();
            for waiter in waiters {
                next.push(waiter.await??);
            }
            Ok(next)
        };
        let guards = baseline.compare(&mut hand_over, 1, hand_over_all).await?;
        baseline.compare(&mut claim, 1, pause(CLAIM_DELAY)).await?;
        release_all(guards).await?;
    }
    let mut report = |label: &str, ratio: &Ratio, max, cause| {
        let label = format!("{label} vs one `SET`, {}", server.version());
        ratio.report(results, &label, Target::AtMost(max, cause));
    };
    report("acquire a free lock", &acquire, 13.4, "");
    report("release", &release, 7.1, "");
    report("renew one lock in a batch", &renew, 4.8, RENEWAL_CAUSE);
    report("release and hand over to a waiter", &hand_over, 33.9, "");
    report("claim a grant", &claim, 14.3, "");
    Ok(())
}

async fn wait(lock: Lock) -> Result<Guard, leasehold::Error> {
    lock.acquire().await
}

async fn pause(time: Duration) -> Result<(), Failure> {
    tokio::time::sleep(time).await;
    Ok(())
}

/// Acquires the locks sequentially, so that the client does not batch the calls.
async fn acquire_all(locks: &[Lock]) -> Result<Vec<Guard>, Failure> {
    let mut guards = Vec::new();
    for lock in locks {
        guards.push(lock.try_acquire().await?.acquired().ok_or("the lock is busy")?);
    }
    Ok(guards)
}

async fn release_all(guards: Vec<Guard>) -> Result<(), Failure> {
    for guard in guards {
        let _ = guard.release().await?;
    }
    Ok(())
}

/// Measures `SET` again before each comparison, because the processor's speed varies.
struct SetBaseline {
    admin: Admin,
    next_key: u32,
}

impl SetBaseline {
    /// Records the script time per operation against one `SET`. `work` runs `times` operations on each lock.
    async fn compare<T>(
        &mut self,
        ratio: &mut Ratio,
        times: u32,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let before = self.command_time("set").await;
        for _ in 0..LOCKS {
            // The value has the length of an owner ID.
            let value = "00000000-0000-0000-0000-000000000000:1";
            self.admin.call(&["SET", &format!("plain:{}", self.next_key), value, "NX", "PX", "30000"]).await;
            self.next_key += 1;
        }
        let set = self.command_time("set").await.saturating_sub(before);
        let before = self.command_time("evalsha").await;
        let result = work.await?;
        let scripts = self.command_time("evalsha").await.saturating_sub(before);
        ratio.record(scripts / LOCKS / times, set / LOCKS);
        Ok(result)
    }

    /// Returns the total server time spent in `command` so far.
    async fn command_time(&mut self, command: &str) -> Duration {
        let text = self.admin.call(&["INFO", "commandstats"]).await.text();
        let line = text
            .lines()
            .find_map(|line| line.strip_prefix("cmdstat_")?.strip_prefix(command)?.strip_prefix(':'));
        let micros = line.and_then(|line| line.split(',').find_map(|field| field.strip_prefix("usec=")));
        Duration::from_micros(micros.and_then(|micros| micros.parse().ok()).unwrap_or(0))
    }
}
