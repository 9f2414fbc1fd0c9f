//! How a client reads `INFO`. Its warning about the eviction policy shows that a reading has succeeded.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use leasehold::Client;
use leasehold_testkit::{Fault, Proxy, Server};
use leasehold_tests::log::Log;

use crate::support::TIMEOUT;

async fn evicting_server() -> Server {
    Server::builder().arg("maxmemory", "100mb").arg("maxmemory-policy", "volatile-lru").start().await
}

/// Connects through `proxy`, and waits for the warning that is the `count`th in `log`.
async fn read_through(proxy: &Proxy, server: &Server, log: &Log, count: usize) {
    let client = Client::builder(&proxy.url()).prefix(server.prefix()).connect().await.unwrap();
    log.wait_for_count("maxmemory-policy is volatile-lru", count).await;
    client.close_within(TIMEOUT).await;
}

/// Returns a proxy that gives `reply` to each `INFO` that selects the section `memory`.
fn answer_selections(server: &Server, reply: &'static str) -> Proxy {
    let proxy = Proxy::to(server);
    proxy.on_request(move |request| {
        let is_selection = request.args[0] == b"INFO" && request.args.iter().any(|arg| arg == b"memory");
        is_selection.then(|| Fault::Answered(reply.to_owned()))
    });
    proxy
}

#[tokio::test]
async fn client_does_not_download_the_error_statistics() {
    let server = evicting_server().await;
    if server.lacks("INFO errorstats", (6, 2)) {
        return;
    }
    let log = Log::capture();
    let proxy = Proxy::to(&server);
    let plain_requests = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&plain_requests);
    proxy.on_request(move |request| {
        counter.fetch_add(usize::from(request.args == [b"INFO"]), Ordering::Relaxed);
        None
    });
    read_through(&proxy, &server, &log, 1).await;
    assert_eq!(plain_requests.load(Ordering::Relaxed), 0);
}

#[tokio::test]
async fn client_reads_the_plain_info_if_a_selection_is_refused_or_incomplete() {
    let server = evicting_server().await;
    let log = Log::capture();
    let replies = ["-ERR syntax error\r\n", "-not supported\r\n", "$0\r\n\r\n", "$10\r\n# Server\r\n\r\n"];
    for (count, reply) in (1..).zip(replies) {
        read_through(&answer_selections(&server, reply), &server, &log, count).await;
    }
}

#[tokio::test]
async fn info_that_is_not_utf_8_is_read() {
    let server = evicting_server().await;
    let log = Log::capture();
    // The plain `INFO` repeats the first word of each error.
    let reply = server.admin().await.try_call(&["EVAL", r"return {err = 'BAD\255 byte'}", "0"]).await;
    assert!(reply.is_err_and(|error| error.to_string().contains("utf-8")));
    read_through(&answer_selections(&server, "-ERR syntax error\r\n"), &server, &log, 1).await;
}
