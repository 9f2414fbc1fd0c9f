//! Error replies reach the caller as the server has sent them.

use leasehold::Client;
use leasehold_fencing::{FenceError, FencedCommand, RedisClaim};
use leasehold_testkit::{Direction, Fault, Proxy, Relay, Server};
use leasehold_tests::COMMAND_TIMEOUT;

use super::{claim, fence_of, increment};

async fn error_of(claim: &RedisClaim, command: FencedCommand) -> (fred::error::ErrorKind, String) {
    let Err(FenceError::Store(error)) = claim.call(command).await else {
        panic!("the command has not failed")
    };
    (error.kind().clone(), error.details().to_owned())
}

#[tokio::test]
async fn the_error_of_a_command_keeps_its_text_and_is_permanent() {
    let server = Server::builder().dedicated().acl("~* &* +@all -lpush").start().await;
    let claim = claim(&fence_of(&Client::connect(&server.url()).await.unwrap()), "{a}").await;
    let create_group =
        FencedCommand::new("XGROUP").arg("CREATE").key("stream").arg("group").arg("$").arg("MKSTREAM");
    claim.call(create_group.clone()).await.unwrap();
    for (command, part) in [
        (create_group, "BUSYGROUP"),
        (FencedCommand::new("INCR").key("stream"), "WRONGTYPE"),
        (FencedCommand::new("LPUSH").key("list").arg("x"), "run"),
        (FencedCommand::new("NOSUCH"), "command"),
    ] {
        let error = error_of(&claim, command.clone()).await;
        assert!(error.1.contains(part), "{error:?}");
        assert!(!claim.call(command).await.unwrap_err().is_temporary(), "{error:?}");
    }
}

#[tokio::test]
async fn only_a_leading_code_affects_the_routing() {
    let server = Server::builder().dedicated().acl("~* &* +@all").start().await;
    let proxy = Proxy::to(&server);
    let client = Client::builder(&proxy.url()).command_timeout(COMMAND_TIMEOUT).connect().await.unwrap();
    let claim = claim(&fence_of(&client), "{a}").await;
    let (connections, mut used) = tokio::sync::mpsc::unbounded_channel();
    let mut answer = async |reply: &str| {
        let mut fault = Some(Fault::Answered(format!("-{reply}\r\n")));
        let connections = connections.clone();
        proxy.on_request(move |request| {
            request.script?;
            connections.send(request.conn).unwrap();
            fault.take()
        });
        assert_eq!(error_of(&claim, increment("{a}")).await.1, reply);
        // A replacement of the connection would be open by now.
        tokio::time::sleep(leasehold_tests::ms(200)).await;
        std::iter::from_fn(|| used.try_recv().ok()).collect::<Vec<_>>()
    };
    let first = answer("ERR no such group 'MOVED 1 127.0.0.1:1'").await;
    for reply in
        ["NOGROUP READONLY MASTERDOWN", "BUSY Redis is busy", "ASKED 1 127.0.0.1:1", "no upstream host"]
    {
        assert_eq!(answer(reply).await, first, "{reply}");
    }
    let of_redis_6 =
        "ERR Error running script (call to f_0): @user_script:1: @user_script: 1: -READONLY You can't write";
    let mut refusal = Some(Fault::Answered(format!("-{of_redis_6}\r\n")));
    proxy.on_request(move |request| refusal.take_if(|_| request.script.is_some()));
    // The command has not run, so the client sends it again.
    assert_eq!(claim.call(increment("{a}")).await.unwrap().as_u64(), Some(1));
}

/// fred closes the connection at the first call's reply, and gives that reply to the second call too.
#[tokio::test]
async fn a_reply_that_ends_the_connection_says_that_the_command_may_have_run() {
    use fred::error::ErrorKind::{Auth, Cluster};

    for (reply, kind) in
        [("NOAUTH Authentication required.", Auth), ("CLUSTERDOWN The cluster is down", Cluster)]
    {
        let server = Server::builder().dedicated().acl("~* &* +@all").start().await;
        let proxy = Proxy::to(&server);
        let relay = Relay::to_address(&proxy.address());
        let client = Client::connect(&server.url_through(&relay.address())).await.unwrap();
        let claim = claim(&fence_of(&client).timeout(super::TIMEOUT), "{a}").await;
        let mut fault = Some(Fault::Answered(format!("-{reply}\r\n")));
        proxy.on_request(move |request| request.script.and_then(|_| fault.take()));
        relay.pause(Direction::ToClient);
        let resume = async {
            let has_run = async || crate::support::exists(&server, "{a}:count").await;
            leasehold_testkit::eventually("the second write has run", super::TIMEOUT, has_run).await;
            relay.resume();
        };
        let write = || error_of(&claim, increment("{a}"));
        let (first, second, ()) = tokio::join!(write(), write(), resume);
        let expected = (kind, format!("{reply}; the command may or may not have run"));
        assert_eq!([&first, &second], [&expected; 2]);
    }
}
