//! The default expiry of marks. These tests step the server's clock.

use super::*;

const HOUR: i64 = 3_600_000;
const DAY: i64 = 24 * HOUR;

/// Sets the server's clock to `millis` after its start.
fn set_clock(f: &Fixture, millis: i64) {
    f.world.network().machines[0].clock_offset = millis;
}

fn set_policy(f: &Fixture, policy: &str) {
    f.server(0, |server| server.set_memory_info(&format!("maxmemory:0\r\nmaxmemory_policy:{policy}\r\n")));
}

async fn connect(f: &Fixture) -> (Client, RedisFence) {
    set_policy(f, "noeviction");
    let client = f.connect(f.builder()).await;
    let fence = client.redis_fence("orders").unwrap();
    (client, fence)
}

async fn issue(client: &Client, name: &str) -> Token {
    client.issuer().issue(name, [1; 16]).await.unwrap()
}

async fn claim(fence: &RedisFence, token: &Token) -> Result<RedisClaim, FenceError<Error>> {
    fence.claim(token, format!("mark:{}", token.resource())).await
}

fn expiry(f: &Fixture, key: &str) -> Option<i64> {
    f.server(0, |server| server.entries()[key.as_bytes()].expires_at())
}

#[test]
fn redis_stays_bounded_and_safe_for_1000_days() {
    Fixture::run(Standalone, async |f| {
        let (client, fence) = connect(&f).await;
        let mut rng = fastrand::Rng::with_seed(1);
        let leader = claim(&fence, &issue(&client, "orders:leader").await).await.unwrap();
        let mut stale = Vec::new();
        for day in 1..=1_000 {
            set_clock(&f, day * DAY);
            for order in 0..rng.u32(1..=3) {
                let name = format!("orders:{day}-{order}");
                stale.push(issue(&client, &name).await);
                claim(&fence, &issue(&client, &name).await).await.unwrap();
            }
            if day % 40 == 0 {
                increment(&leader).await.unwrap();
            }
            let token = &stale[rng.usize(..stale.len())];
            assert!(claim(&fence, token).await.unwrap_err().is_refused(), "{token} on day {day}");
            let keys = f.server(0, |server| server.entries().len());
            assert!(keys <= 3 * 43, "{keys} keys on day {day}");
        }
        for token in &stale {
            assert!(claim(&fence, token).await.unwrap_err().is_refused(), "{token}");
        }
    });
}

#[test]
fn a_stale_token_is_refused_although_a_clock_is_ahead_or_set_back() {
    for (ahead, is_renewed) in [(0, false), (21 * DAY, false), (21 * DAY, true)] {
        Fixture::run(Standalone, async |f| {
            let (client, fence) = connect(&f).await;
            set_clock(&f, ahead);
            let (stale, valid) = (issue(&client, "orders:1").await, issue(&client, "orders:1").await);
            set_clock(&f, 0);
            let valid = claim(&fence, &valid).await.unwrap();
            if is_renewed {
                f.admin(0..1, &["PERSIST", "mark:orders:1"]);
                increment(&valid).await.unwrap();
            }
            for hour in (0..70 * 24).step_by(6) {
                for set_back in [0, 12] {
                    set_clock(&f, (hour - set_back) * HOUR);
                    assert!(claim(&fence, &stale).await.unwrap_err().is_refused(), "in hour {hour}");
                }
            }
            assert!(!f.has(0, "mark:orders:1"));
        });
    }
}

#[test]
fn a_call_renews_the_expiry_at_most_hourly() {
    Fixture::run(Standalone, async |f| {
        let (client, fence) = connect(&f).await;
        let claim = claim(&fence, &issue(&client, "orders:1").await).await.unwrap();
        let first = expiry(&f, "mark:orders:1").unwrap();
        for (clock, is_renewed) in [(HOUR / 2, false), (HOUR * 2, true)] {
            set_clock(&f, clock);
            increment(&claim).await.unwrap();
            assert_eq!(expiry(&f, "mark:orders:1").unwrap() > first, is_renewed);
        }
    });
}

#[test]
fn a_mark_has_an_expiry_only_while_the_policy_is_noeviction() {
    Fixture::run(Standalone, async |f| {
        let (client, fence) = connect(&f).await;
        let held = claim(&fence, &issue(&client, "orders:held").await).await.unwrap();
        for policy in ["volatile-lru", "noeviction", "allkeys-lru", "noeviction", ""] {
            set_policy(&f, policy);
            sleep(SECOND * 5).await;
            increment(&held).await.unwrap();
            claim(&fence, &issue(&client, "orders:new").await).await.unwrap();
            for mark in ["mark:orders:held", "mark:orders:new"] {
                assert_eq!(expiry(&f, mark).is_some(), policy == "noeviction", "{mark} with {policy:?}");
            }
        }
        // Another client may have let the mark expire.
        let old = issue(&client, "orders:old").await;
        set_clock(&f, 41 * DAY);
        assert!(matches!(claim(&fence, &old).await, Err(FenceError::TooOld { .. })));
    });
}

#[test]
fn the_first_claim_of_a_new_client_sets_the_expiry() {
    for layout in [Standalone, Sentinel, Cluster] {
        Fixture::run(layout, async |f| {
            let primary = f.deployment.primaries()[f.deployment.shard_of(MARK)];
            f.server(primary, |server| server.set_memory_info("maxmemory_policy:noeviction\r\n"));
            let fence = f.connect(f.builder()).await.redis_fence("a").unwrap();
            fence.claim(&Token::new("a:1", 1 << 52, [1; 16]).unwrap(), MARK).await.unwrap();
            assert!(f.server(primary, |server| server.entries()[MARK.as_bytes()].expires_at().is_some()));
        });
    }
}
