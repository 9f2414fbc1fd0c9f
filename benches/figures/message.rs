//! The lower limit for a hand-over: the latency of one message that a script publishes.

use std::time::{Duration, Instant};

use fred::clients::Client;
use fred::interfaces::{ClientLike, EventInterface, LuaInterface, PubsubInterface};
use fred::types::Builder;
use fred::types::config::Config;

use crate::measure::Failure;
use crate::peers::Timer;

const MESSAGES: usize = 500;

/// Returns the time in seconds from each script call until its message arrives. Each follows `idle`, as a release
/// follows its hold, because an idle machine responds more slowly.
pub(super) async fn latencies(url: &str, idle: Duration) -> Result<Vec<f64>, Failure> {
    let sender = raw_client(url).await?;
    let receiver = raw_client(url).await?;
    receiver.subscribe("baseline").await?;
    // `subscribe` returns before the server has confirmed it.
    tokio::time::sleep(Duration::from_millis(100)).await;
    let script: String = sender.script_load("return redis.call('PUBLISH', 'baseline', ARGV[1])").await?;
    let measure = async move {
        let mut messages = receiver.message_rx();
        let mut timer = Timer::new()?;
        let mut latencies = Vec::new();
        for _ in 0..MESSAGES {
            timer.sleep(idle).await?;
            // The payload has the size of a grant.
            let publish = sender.evalsha::<i64, _, _, _>(&script, (), "g".repeat(120));
            let sent = Instant::now();
            let (published, latency) =
                tokio::join!(publish, async { messages.recv().await.map(|_| sent.elapsed()) });
            published?;
            latencies.push(latency?.as_secs_f64());
        }
        sender.quit().await?;
        receiver.quit().await?;
        Ok(latencies)
    };
    tokio::spawn(measure).await?
}

/// Connects a client of fred, the Redis client that the library uses.
pub(super) async fn raw_client(url: &str) -> Result<Client, Failure> {
    let client = Builder::from_config(Config::from_url(url)?)
        .with_connection_config(|connection| connection.tcp.nodelay = Some(true))
        .build()?;
    client.init().await?;
    Ok(client)
}
