//! Measures an uncontended acquire and release of each other primitive, against a replay of its script calls.

use std::future::Future;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use leasehold::{Client, Guard};

use crate::measure::{Failure, Ratio, Results, Target, raw_client, record_calls, start_server};

const ROUNDS: usize = 9;
const PAIRS: u32 = 1_000;

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let client = Client::builder(&server.url()).prefix(server.prefix()).connect().await?;
    let (schema, pool) = (client.rw_lock("schema")?, client.semaphore("pool", 10)?);
    let (latch, both) = (client.latch("latch")?, client.all(["a", "b"])?);
    let pairs = results.iterations(PAIRS);
    let busy = "it is busy";

    let fred = raw_client(&server).await?;
    let mut compare = async |label: &str, pair: &dyn Fn() -> Pair| -> Result<(), Failure> {
        let library = async || -> Result<Duration, Failure> {
            let started = Instant::now();
            for _ in 0..pairs {
                pair().await?;
            }
            Ok(started.elapsed() / pairs)
        };
        // Warm up, which also loads the scripts.
        library().await?;
        let calls = record_calls(&server, pair()).await?;
        let (first, rest) = calls.split_first().ok_or("no call was sent")?;
        let mut ratio = Ratio::default();
        for _ in 0..results.rounds(ROUNDS) {
            let elapsed = library().await?;
            let started = Instant::now();
            for _ in 0..pairs {
                first.send(&fred).await?;
                // A multi-lock releases its locks concurrently.
                try_join_all(rest.iter().map(|call| call.send(&fred))).await?;
            }
            ratio.record(elapsed, started.elapsed() / pairs);
        }
        ratio.report(results, label, Target::AtMost(1.2, ""));
        Ok(())
    };

    compare("read-write lock, read", &|| {
        let schema = schema.clone();
        Box::pin(async move { release(schema.try_read().await?.acquired().ok_or(busy)?).await })
    })
    .await?;
    compare("read-write lock, write", &|| {
        let schema = schema.clone();
        Box::pin(async move { release(schema.try_write().await?.acquired().ok_or(busy)?).await })
    })
    .await?;
    compare("semaphore, 3 of 10 permits", &|| {
        let pool = pool.clone();
        Box::pin(async move { release(pool.try_acquire_many(3).await?.acquired().ok_or(busy)?).await })
    })
    .await?;
    compare("latch, `wait` when open", &|| {
        let latch = latch.clone();
        Box::pin(async move { Ok(latch.wait().await?) })
    })
    .await?;
    compare("multi-lock of two locks", &|| {
        let both = both.clone();
        Box::pin(async move {
            {
                let _ = both.try_acquire().await?.acquired().ok_or(busy)?.release().await?;
                Ok(())
            }
        })
    })
    .await
}

async fn release(guard: Guard) -> Result<(), Failure> {
    let _ = guard.release().await?;
    Ok(())
}

type Pair = std::pin::Pin<Box<dyn Future<Output = Result<(), Failure>>>>;
