//! URL parameters, and errors that must not contain a secret.

use leasehold::{Client, ErrorKind};
use leasehold_testkit::{Relay, Server};
use leasehold_tests::{acquire_free, client_builder};

#[tokio::test]
async fn the_ssl_parameter_turns_tls_on() {
    let server = Server::builder().tls().start().await;
    let url = format!("{}?ssl=true", server.url().replacen("rediss", "redis", 1));
    let builder = Client::builder(&url).prefix(server.prefix());
    let client = builder.authorities(server.ca_certificate().unwrap().as_bytes()).connect().await.unwrap();
    let _ = acquire_free(&client.lock("a").unwrap()).await.release().await.unwrap();
}

#[tokio::test]
async fn a_conflicting_database_or_a_fragment_is_refused_before_connecting() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    for suffix in ["/2?db=1", "#insecure", "#?db=1"] {
        let error = Client::connect(&format!("{}{suffix}", relay.url())).await.expect_err(suffix);
        assert_eq!(error.kind(), ErrorKind::Invalid, "{suffix}: {error}");
    }
    assert_eq!(relay.accepted(), 0);
}

/// The address appears in `Debug` output and in every connection error.
#[test]
fn a_misplaced_password_does_not_become_part_of_the_address() {
    for url in [
        "redis://host,password=s3cret",
        "redis://host;password=s3cret",
        "redis://user:pass@s3cret#x@host",
        "redis://user:pass@s3cret?@host",
        "redis+unix://user:12/s3cret@localhost/run/redis.sock",
        "/run/redis.sock?password=s3cret",
    ] {
        let debug = format!("{:?}", Client::builder(url));
        assert!(!debug.contains("s3cret"), "{debug}");
    }
}

#[tokio::test]
async fn a_private_key_given_as_an_authority_is_not_printed() {
    let server = Server::builder().tls().start().await;
    let numbers = format!("{:?}", b"s3cret");
    for pem in [
        "-----BEGIN PRIVATE KEY-----\\ns3cret00\\n-----END PRIVATE KEY-----\\n",
        "-----BEGIN PRIVATE KEY----- s3cret00 -----END PRIVATE KEY-----",
        "-----BEGIN PRIVATE KEY-----\ns3cret00\n-----END PRIVATE KEY-----\n",
    ] {
        let builder = client_builder(&server).authorities(pem.as_bytes());
        let debug = format!("{builder:?}");
        let error = builder.connect().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Invalid);
        let printed = format!("{debug} {error} {error:?}");
        assert!(!printed.contains("s3cret"), "{printed}");
        assert!(!printed.contains(numbers.trim_matches(['[', ']'])), "{printed}");
    }
}
