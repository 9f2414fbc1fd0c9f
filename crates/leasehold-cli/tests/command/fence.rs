//! The commands that depend on how long a fence counter is kept, and on its replication.

use std::time::Duration;

use leasehold_testkit::{Fault, Proxy, Replicated, Server};

use crate::support::{client, execute, leasehold};

fn counter(server: &Server) -> String {
    format!("{{{}orders}}:fence", server.prefix())
}

#[tokio::test]
async fn show_prints_the_token_of_a_hold_that_outlasted_its_counter() {
    let server = Server::start().await;
    let guard = client(&server).await.lock("orders").unwrap().acquire().await.unwrap();
    server.admin().await.call(&["DEL", &counter(&server)]).await;
    let shown = execute(&mut leasehold(&server, &["fence", "show", "orders"])).await;
    assert_eq!((shown.code, shown.out.trim()), (Some(0), &*guard.token().sequence().to_string()));
}

/// The command cannot know that the clients use plain tokens, which have no clock to fall back on.
#[tokio::test]
async fn raise_keeps_a_new_counter_for_a_day_and_a_plain_one_forever() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let counter = counter(&server);
    let raise = async || {
        let raised =
            execute(&mut leasehold(&server, &["fence", "raise", "orders", "--at-least", "500"])).await;
        assert_eq!((raised.code, raised.out.trim()), (Some(0), "500"));
    };
    raise().await;
    assert!(admin.call(&["PTTL", &counter]).await.int() > 86_000_000);
    admin.call(&["SET", &counter, "7"]).await;
    raise().await;
    assert_eq!(admin.call(&["PTTL", &counter]).await.int(), -1);
}

/// The second call writes no counter, and from Redis 7.2 `WAIT` covers only the writes of its own connection.
#[tokio::test]
async fn raise_fails_every_time_while_a_required_replica_is_frozen() {
    let Some(group) = Replicated::start(1).await else { return };
    let arguments = ["fence", "raise", "orders", "--at-least", "500", "--replicas", "1"];
    group.replicas()[0].pause().await;
    for attempt in 1..=2 {
        let output = execute(&mut leasehold(group.primary(), &arguments)).await;
        assert_eq!(output.code, Some(69), "attempt {attempt}: {output:?}");
        assert!(output.err.contains("0 of 1 replicas acknowledged"), "{output:?}");
    }
    group.replicas()[0].resume().await;
    group.wait_until_settled().await;
    let output = execute(&mut leasehold(group.primary(), &arguments)).await;
    assert_eq!((output.code, output.out.trim()), (Some(0), "500"), "{output:?}");
}

#[tokio::test]
async fn raise_fails_if_the_replicas_acknowledge_a_primary_without_the_counter() {
    let Some(group) = Replicated::start(1).await else { return };
    let proxy = Proxy::to(group.primary());
    // A proxy that moves the connection to another primary just before the wait has the same effect.
    let lose_counter = Fault::PrecededBy(vec!["DEL".to_owned(), counter(group.primary())]);
    proxy.on_request(move |request| (request.args[0] == b"WAIT").then(|| lose_counter.clone()));
    let url = format!("{}?topology=proxy", proxy.url());
    let arguments = ["fence", "raise", "orders", "--at-least", "500", "--replicas", "1"];
    let raise = async || execute(leasehold(group.primary(), &arguments).env("REDIS_URL", &url)).await;
    let output = raise().await;
    assert!(output.code == Some(69) && output.err.contains("is lower again"), "{output:?}");
    proxy.on_request(|_| None);
    let output = raise().await;
    assert_eq!((output.code, output.out.trim()), (Some(0), "500"), "{output:?}");
}

#[tokio::test]
async fn doctor_warns_against_setting_a_fast_clock_back_at_once() {
    let Some((server, clock)) = Server::builder().with_clock().await else { return };
    clock.set_ahead(&server, Duration::from_secs(600)).await;
    let report = execute(&mut leasehold(&server, &["doctor"])).await;
    assert!(report.out.contains("fencing tokens can decrease"), "{report:?}");
}

#[tokio::test]
async fn doctor_warns_that_a_replica_far_behind_can_issue_lower_tokens() {
    let Some((_other, clock)) = Server::builder().with_clock().await else { return };
    let primary = Server::dedicated().await;
    let replica = primary.replica_with_clock(&clock).await;
    clock.set_behind(&replica, Duration::from_secs(600)).await;
    let report = execute(&mut leasehold(&primary, &["doctor"])).await;
    assert_eq!(
        (report.code, report.out.contains("fencing tokens can decrease")),
        (Some(1), true),
        "{report:?}"
    );
}
