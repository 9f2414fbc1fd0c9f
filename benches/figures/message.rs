//! The baseline for a hand-over: the latency of one message published by a script. Each sample follows the
//! same idle time as a hand-over, because an idle machine responds more slowly.

use std::time::{Duration, Instant};

use fred::clients::Client as FredClient;
use fred::interfaces::{EventInterface, PubsubInterface};
use leasehold_testkit::Server;

use super::contention::pause;
use crate::measure::{Call, Failure, median, raw_client, subscriber};

/// A publisher and a subscriber.
pub(super) struct MessageBaseline {
    sender: FredClient,
    receiver: FredClient,
    /// A script that only publishes.
    publish: Call,
    /// A script that only extends an expiry.
    extend: Call,
}

impl MessageBaseline {
    pub(super) async fn new(server: &Server) -> Result<Self, Failure> {
        let channel = format!("{}push:floor", server.prefix());
        let receiver = subscriber(server).await?;
        receiver.subscribe(channel.as_str()).await?;
        let mut admin = server.admin().await;
        let key = format!("{}floor", server.prefix());
        admin.call(&["SET", &key, "held"]).await;
        let mut script = async |command: String, argument: String| {
            let text = format!("return redis.call({command}, ARGV[1])");
            let sha = admin.call(&["SCRIPT", "LOAD", &text]).await.text();
            Call::new([sha, "1".into(), key.clone(), argument])
        };
        // The payload has the size of a grant message.
        let publish = script(format!("'PUBLISH', '{channel}'"), "g".repeat(120)).await;
        let extend = script("'PEXPIRE', KEYS[1]".into(), "30000".into()).await;
        Ok(Self { sender: raw_client(server).await?, receiver, publish, extend })
    }

    /// Returns the median time from sending the script until its message arrives.
    pub(super) async fn message_only(&self, idle: Duration, times: usize) -> Result<Duration, Failure> {
        self.measure(idle, times, async || Ok(())).await
    }

    /// Like `message_only`, plus the round trip of one more script.
    pub(super) async fn message_and_script(&self, idle: Duration, times: usize) -> Result<Duration, Failure> {
        self.measure(idle, times, async || self.extend.send(&self.sender).await.map(drop)).await
    }

    async fn measure(
        &self,
        idle: Duration,
        times: usize,
        then: impl AsyncFn() -> Result<(), Failure>,
    ) -> Result<Duration, Failure> {
        let mut messages = self.receiver.message_rx();
        let mut baselines = Vec::with_capacity(times);
        for _ in 0..times {
            pause(idle).await;
            let started = Instant::now();
            let (published, received) = tokio::join!(self.publish.send(&self.sender), async {
                messages.recv().await?;
                then().await?;
                Ok::<_, Failure>(started.elapsed())
            });
            published?;
            baselines.push(received?);
        }
        Ok(median(&baselines))
    }
}
