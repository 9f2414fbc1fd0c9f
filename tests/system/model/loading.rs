//! A server that is loading its data.

use std::time::Duration;

use leasehold_model::Mode;
use leasehold_model::compare::{Pair, is_modeled};
use leasehold_testkit::{Server, eventually};

use super::Seen;
use super::Steps as _;

#[tokio::test]
async fn the_same_commands_are_refused() {
    // The server replies after each kilobyte that it has loaded, and needs 100 s for all keys.
    let builder = Server::builder().arg("key-load-delay", "10000").arg("rdbcompression", "no");
    let builder = builder.arg("loading-process-events-interval-bytes", "1024");
    let server = builder.arg("enable-debug-command", "yes").start().await;
    if !is_modeled(&server) {
        return;
    }
    let mut pair = Pair::new(&server, None, Mode::Standalone).await;
    let mut loader = server.admin().await;
    loader.call(&["DEBUG", "POPULATE", "10000", "key", "1024"]).await;
    let loading = eventually("the server is loading", Duration::from_secs(20), async || {
        pair.admin.call(&["INFO", "persistence"]).await.text().contains("\nloading:1")
    });
    tokio::select! {
        reply = loader.call(&["DEBUG", "RELOAD"]) => panic!("the server has finished loading: {reply:?}"),
        () = loading => {}
    }
    pair.model.set_loading(true);
    pair.connect([1]).await;
    let mut seen = Seen::default();
    let commands = "PING,GET a,SET a b,EVAL return 0,EVALSHA 0 0,SCRIPT FLUSH,WAIT 0 0,ASKING,CLUSTER SLOTS,INFO server,\
        CLIENT ID,CLIENT SETNAME a,CLIENT KILL ID 9,PUBLISH a b,SPUBLISH a b,PUBSUB NUMSUB a,SUNSUBSCRIBE a,QUIT";
    for command in commands.split(',') {
        seen.add(pair.call(1, command).await);
    }
    seen.assert_includes(&["LOADING", "OK"]);
}
