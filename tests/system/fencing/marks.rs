//! Tests the warning about a fenced command that can destroy its own mark.

use leasehold::Token;
use leasehold_fencing::FencedCommand;
use leasehold_testdb::redis::fence;
use leasehold_testkit::Server;
use leasehold_tests::log::Log;

#[tokio::test]
async fn command_on_the_key_of_its_mark_is_logged_once() {
    let server = Server::dedicated().await;
    let fence = fence(&server, "stock").await;
    let token = Token::new("stock", 7, [1; 16]).unwrap();
    let log = Log::capture();
    let delete = || FencedCommand::new("DEL").key("stock");

    fence.claim_and_call(&token, "mark", delete()).await.unwrap();
    assert_eq!(log.containing("key of its own mark"), [""; 0]);
    for _ in 0..2 {
        fence.claim(&token, "mark").await.unwrap().call(delete().key("mark")).await.unwrap();
    }
    assert_eq!(log.containing("key of its own mark").len(), 1);
}
