//! What counts towards the default timeout of a fenced call, and towards one that the user has set.

use super::*;

async fn first_write(fence: &RedisFence) -> Result<(), Error> {
    match fence.claim_and_call(&Token::new("a", 7, [1; 16]).unwrap(), MARK, set("1")).await {
        Ok(_) => Ok(()),
        Err(FenceError::Store(error)) => Err(error),
        Err(other) => panic!("{other}"),
    }
}

fn lazy_fence(f: &Fixture, builder: crate::ClientBuilder) -> RedisFence {
    builder.connect_lazy_in(f.process.environment(true)).unwrap().redis_fence("a").unwrap()
}

/// The clients take no lock. The last two URLs name another shard's primary, and a node that the client then leaves.
#[test]
fn the_first_write_to_a_distant_server_succeeds() {
    for (layout, url) in [
        (Standalone, None),
        (Sentinel, None),
        (Cluster, None),
        (Cluster, Some("redis://redis-0a")),
        (Cluster, Some("redis://redis-0b")),
    ] {
        for latency in [90, 125, 400, 600] {
            Fixture::run(layout, async |f| {
                f.world.network().latency = latency..=latency;
                let builder = url.map_or_else(|| f.builder(), Client::builder);
                let case = format!("{layout:?}, {url:?}, {latency} ms");
                first_write(&lazy_fence(&f, builder.clone())).await.expect(&case);
                first_write(&f.connect(builder).await.redis_fence("a").unwrap()).await.expect(&case);
            });
        }
    }
}

#[test]
fn a_write_outlasts_a_slow_opening_of_the_acknowledgement_connection() {
    Fixture::run(Sentinel, async |f| {
        let client = f.connect(f.builder().acknowledge(Ack::replicas(1))).await;
        f.world.network().latency = 125..=125;
        f.world.network().delay_handshakes(f.process.host, SECOND * 3);
        first_write(&client.redis_fence("a").unwrap()).await.unwrap();
    });
}

#[test]
fn a_reply_gets_a_second_and_two_round_trips_whatever_the_command_timeout_is() {
    for command_timeout in [ms(500), LEASE] {
        Fixture::run(Standalone, async |f| {
            f.world.network().latency = 100..=100;
            let claim = claim_of(&f.connect(f.builder().command_timeout(command_timeout)).await).await;
            f.freeze(0..1, true);
            let started = Instant::now();
            assert_error(increment(&claim).await, &FredKind::Timeout, &["may or may not"]);
            assert!((ms(1_400)..ms(1_405)).contains(&started.elapsed()), "{:?}", started.elapsed());
        });
    }
}

#[test]
fn a_call_that_cannot_be_sent_fails_after_a_minute() {
    for layout in [Standalone, Sentinel, Cluster] {
        Fixture::run(layout, async |f| {
            f.freeze(f.deployment.machines(), true);
            let started = Instant::now();
            let error = first_write(&lazy_fence(&f, f.builder())).await.unwrap_err();
            assert!(error.details().contains("has not run"), "{error}");
            assert!((SECOND * 59..ms(60_010)).contains(&started.elapsed()), "{:?}", started.elapsed());
        });
    }
}

#[test]
fn a_lazy_client_with_a_wrong_password_fails_at_once() {
    for layout in [Standalone, Sentinel, Cluster] {
        Fixture::run(layout, async |f| {
            let servers = f.deployment.machines().filter(|server| !f.deployment.sentinels().contains(server));
            servers.clone().for_each(|server| f.refuse_logins(server, true));
            let fence = lazy_fence(&f, f.builder());
            for fence in [fence.clone().timeout(Duration::MAX), fence.clone()] {
                let result = within(MOMENT, first_write(&fence)).await;
                assert_error(result, &FredKind::Auth, &["rejected the user name or password", "has not run"]);
            }
            servers.for_each(|server| f.refuse_logins(server, false));
            sleep(SECOND * 2).await;
            first_write(&fence).await.unwrap();
        });
    }
}

#[test]
fn a_users_timeout_covers_connecting_loading_the_script_and_redirections() {
    Fixture::run(Cluster, async |f| {
        let claim = claim(&f.connect(f.builder()).await.redis_fence("a").unwrap().timeout(SECOND)).await;
        let source = f.deployment.primaries()[SHARD];
        let limit = SECOND + ms(2);

        f.admin(source..source + 1, &["SCRIPT", "FLUSH"]);
        sleep(MOMENT).await;
        f.world.network().machines[source].request_delay = ms(600);
        assert_error(within(limit, increment(&claim)).await, &FredKind::Timeout, &["may or may not"]);
        sleep(SECOND * 5).await;

        f.reset(&f.connections());
        sleep(ms(10)).await;
        assert_error(
            within(limit, increment(&claim)).await,
            &FredKind::IO,
            &["no connection", "has not run"],
        );
        f.world.network().machines[source].request_delay = Duration::ZERO;
        sleep(SECOND * 5).await;

        let slot = fred::util::redis_keyslot(b"a");
        f.deployment
            .change_view(source, |view| drop(view.migrating.insert(slot, "redis-0a:6379".to_owned())));
        let result = within(limit, call(&claim, set("new key"))).await;
        assert_error(result, &FredKind::Cluster, &["still moving slot", "has not run"]);
    });
}

#[test]
fn a_first_call_that_cannot_connect_in_time_says_so() {
    Fixture::run(Standalone, async |f| {
        f.world.network().latency = 150..=150;
        let fence = f.connect(f.builder()).await.redis_fence("a").unwrap().timeout(SECOND);
        let error = fence.claim(&Token::new("a", 7, [1; 16]).unwrap(), MARK).await.unwrap_err();
        assert!(error.to_string().contains("the first connection"), "{error}");
        sleep(SECOND).await;
        claim(&fence).await;
    });
}

#[test]
fn a_timeout_that_fires_late_names_the_blocked_runtime() {
    for (blocked_for, advice) in [(ms(1_050), "check the server's load"), (ms(2_000), "`spawn_blocking`")] {
        Fixture::run(Standalone, async |f| {
            let claim = claim_of(&f.connect(f.builder()).await).await;
            // A blocked runtime reads no reply.
            f.freeze(0..1, true);
            let call = f.process.spawn(async move {
                let texts = ["did not reply in time; ", advice, "may or may not"];
                assert_error(increment(&claim).await, &FredKind::Timeout, &texts);
            });
            sleep(ms(1)).await;
            f.process.block_runtime_for(blocked_for).await;
            call.await.unwrap();
        });
    }
}
