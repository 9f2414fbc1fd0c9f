//! The application code that each instance runs.

use std::time::{Duration, Instant};

use leasehold::{Client, ClientHolder, Error, Holder, Outcome, Token};

/// How long a lock stays held after its holder dies. The default is 30 s; this is shorter to keep the example quick.
const LEASE: Duration = Duration::from_secs(3);

/// Creates the one client of this process. Other clients see `label` as the name of the holder.
pub(crate) async fn connect(url: &str, label: &str) -> Result<Client, Error> {
    Client::builder(url).label(label).lease(LEASE).connect().await
}

/// Writes the report, unless another instance is already writing it.
pub(crate) async fn daily_report(client: &Client) -> Result<(), Error> {
    let lock = client.lock("lock:daily-report")?;
    let guard = match lock.no_wait().acquire().await {
        Ok(guard) => guard,
        Err(error) => {
            let Some(busy) = error.busy() else { return Err(error) };
            let token = busy.holder().and_then(Holder::client).map_or(0, ClientHolder::token);
            log(token, &format!("skips the report: {busy}"));
            return Ok(());
        }
    };
    let token = guard.token().sequence();
    log(token, "acquired lock:daily-report and writes the report");

    // Seven seconds of computation, more than two leases, without a single await. The library's background
    // thread renews the lease for as long as the guard lives.
    let mut next_number = 2;
    for page in 1..=10 {
        let primes = count_primes(&mut next_number, Duration::from_millis(700));
        if !guard.is_held() {
            log(token, "lost the lock and stops");
            return Ok(());
        }
        write_page(page, primes, &guard.token());
    }

    // Any other outcome means that another instance may have worked at the same time. In that case the data is
    // protected only by the fencing token that was sent with each write.
    if guard.release().await? != Outcome::Released {
        log(token, "may have lost the lock before it finished");
    }
    Ok(())
}

/// Keeps the CPU busy for `duration`, and returns the number of primes it found.
fn count_primes(next_number: &mut u64, duration: Duration) -> u64 {
    let start = Instant::now();
    let mut primes = 0;
    while start.elapsed() < duration {
        let number = *next_number;
        primes += u64::from((2..=number.isqrt()).all(|divisor| !number.is_multiple_of(divisor)));
        *next_number += 1;
    }
    primes
}

fn write_page(page: u32, primes: u64, token: &Token) {
    // A real program sends the token with the write, to a store that rejects tokens older than the newest it has seen.
    log(token.sequence(), &format!("wrote page {page} of the report ({primes} primes)"));
}

/// Waits for the invoice lock and sends this instance's invoices.
pub(crate) async fn send_invoices(client: &Client, batches: u32) -> Result<(), Error> {
    let lock = client.lock("lock:invoices")?;
    // `run` waits without polling. If the lock is lost, it cancels the future at its next await.
    let done = lock
        .run(|held| async move {
            let token = held.token().sequence();
            log(token, "acquired lock:invoices and sends its invoices");
            for _ in 0..batches {
                tokio::time::sleep(Duration::from_millis(200)).await;
            }
            log(token, &format!("sent {batches} batches"));
            token
        })
        .await?;
    // `output` is the result of the work, and `release` is the result of releasing the lock.
    if done.release? != Outcome::Released {
        log(done.output, "may have lost the lock before it finished");
    }
    Ok(())
}

fn log(token: u64, message: &str) {
    leasehold_examples::replica::log(&format!("token {token}  {message}"));
}
