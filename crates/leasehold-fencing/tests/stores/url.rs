//! `connect_url`. `tests/libraries` tests it without a TLS feature, and `tests/manual` with a trusted certificate.

use fred::error::ErrorKind;
use leasehold_fencing::Issuer;
use leasehold_testkit::{Server, free_port};

#[tokio::test]
async fn an_untrusted_certificate_is_refused() {
    let server = Server::builder().tls().start().await;
    let error = Issuer::connect_url(&server.url()).await.unwrap_err();
    assert!(error.to_string().to_lowercase().contains("certificate"), "{error}");
}

#[tokio::test]
async fn an_invalid_url_is_refused_without_quoting_its_password() {
    let address = format!("127.0.0.1:{}", free_port());
    for (url, cause) in [
        (format!("redis+tls://:secret@{address}"), "scheme"),
        (format!("secret:secret@{address}"), "scheme"),
        ("rediss+unix://:secret@localhost/missing.sock".to_owned(), "scheme"),
        (format!("redis://:secret@{address}?ssl=true"), "rediss://"),
        (format!("redis://:secret@{address}?db=5"), "in the path"),
        (format!("redis://user:secret/secret@{address}"), "invalid port"),
        (format!("redis-cluster://{address}?node=:secret@{address}"), "cluster node"),
    ] {
        let error = Issuer::connect_url(&url).await.unwrap_err();
        let text = format!("{error:?}");
        assert!(*error.kind() == ErrorKind::Config && text.contains(cause), "{url}: {text}");
        assert!(!text.contains("secret"), "{text}");
    }
}
