//! Measures one round of one figure, and prints it in nanoseconds. `figures/release.rs` builds this program
//! against the working tree and against the last release, so it may use only the API of that release.
//!
//! Usage: `release-driver URL PREFIX FIGURE`, where `FIGURE` is `pair` or the hold time of a hand-over in ms.

use std::error::Error;
use std::time::{Duration, Instant};

use leasehold::{Client, Lock};

const PAIRS: u32 = 1_000;
const HAND_OVERS: usize = 40;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [url, prefix, figure] = &arguments[..] else { return Err("usage: URL PREFIX FIGURE".into()) };
    let connect = async || Client::builder(url).prefix(prefix).connect().await?.lock("release-bench");
    let time = if figure == "pair" {
        pair(&connect().await?).await?
    } else {
        gap([connect().await?, connect().await?], Duration::from_millis(figure.parse()?)).await?
    };
    println!("{}", time.as_nanos());
    Ok(())
}

/// The mean time of an uncontended acquire and release.
async fn pair(lock: &Lock) -> Result<Duration, Box<dyn Error>> {
    let mut elapsed = Duration::ZERO;
    // The first pass warms up.
    for pairs in [PAIRS / 5, PAIRS] {
        let started = Instant::now();
        for _ in 0..pairs {
            let _ = lock.try_acquire().await?.acquired().ok_or("the lock is busy")?.release().await?;
        }
        elapsed = started.elapsed();
    }
    Ok(elapsed / PAIRS)
}

/// The median time from the start of a release until the waiter of another client has its guard.
async fn gap(locks: [Lock; 2], hold: Duration) -> Result<Duration, Box<dyn Error>> {
    const WARM_UP: usize = 6;
    let mut guard = locks[0].acquire().await?;
    let mut gaps = Vec::new();
    for turn in 1..=WARM_UP + HAND_OVERS {
        let lock = locks[turn % 2].clone();
        let waiter = tokio::spawn(async move { (lock.acquire().await, Instant::now()) });
        tokio::time::sleep(hold).await;
        let released = Instant::now();
        let _ = guard.release().await?;
        let (next, acquired) = waiter.await?;
        guard = next?;
        gaps.push(acquired.duration_since(released));
    }
    let _ = guard.release().await?;
    let mut gaps = gaps.split_off(WARM_UP);
    gaps.sort_unstable();
    Ok(gaps[HAND_OVERS / 2])
}
