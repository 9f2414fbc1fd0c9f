//! Pub/sub and client tracking with several connections.

use leasehold_model::Mode;
use leasehold_model::compare::{Pair, Step, start};

use super::Seen;
use super::Steps as _;
use super::generate::{DATA, EXPIRY, Random};

const KEYS: &[&str] = &["a", "b", "c"];
const PUBLISH: &[&str] = &["PUBLISH K V", "SPUBLISH K V", "PUBSUB NUMSUB K K", "PUBSUB SHARDNUMSUB K"];
const SUBSCRIBE: &[&str] = &[
    "SUBSCRIBE K",
    "SUBSCRIBE __redis__:invalidate K",
    "SSUBSCRIBE K",
    "SSUBSCRIBE K K",
    "SUNSUBSCRIBE K",
    "SUNSUBSCRIBE a b c",
    "PING",
    "GET K",
];
const OTHER: &[&str] = &["CLIENT ID", "CLIENT SETNAME name", "PING", "CLIENT CACHING YES", "INFO server"];

#[tokio::test]
async fn messages_and_invalidations_agree() {
    let mut random = Random::new();
    let Some((server, clock)) = start().await else { return };
    let mut pair = Pair::new(&server, Some(&clock), Mode::Standalone).await;
    let mut seen = Seen::default();
    for first in (1..60).step_by(4) {
        let listeners = [first, first + 1];
        let writers = [first + 2, first + 3];
        pair.connect(first..first + 4).await;
        for _ in 0..250 {
            let listener = random.pick(&listeners);
            let writer = random.pick(&writers);
            let anyone = random.pick(&[listener, writer]);
            seen.add(match random.below(300) {
                0 => pair.call(anyone, "QUIT").await,
                1 => pair.call(writer, &format!("CLIENT KILL ID {anyone}")).await,
                2..5 => pair.call(writer, "FLUSHALL").await,
                5..25 => {
                    pair.call(writer, &format!("CLIENT TRACKING ON REDIRECT {listener} OPTIN NOLOOP")).await
                }
                25..60 => pair.call(listener, &random.line(&[SUBSCRIBE], KEYS)).await,
                60..90 => pair.advance(random.pick(&[500, 1_000, 5_000, 50_000])).await,
                choice => {
                    if choice % 2 == 0 {
                        pair.call(writer, "CLIENT CACHING YES").await;
                    }
                    if random.below(8) == 0 {
                        pair.call(writer, &random.line(&[OTHER], KEYS)).await;
                    }
                    pair.send(writer, random.request(&[DATA, DATA, EXPIRY, PUBLISH], KEYS)).await
                }
            });
        }
        pair.finish().await;
        for client in first..first + 4 {
            pair.run(&Step::Disconnect(client)).await;
        }
    }
    seen.assert_includes(&["\"message\", \"a\"", "smessage", "invalidate\", [", "invalidate\", (nil)"]);
}
