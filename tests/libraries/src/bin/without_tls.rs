//! Checks that `connect_url` opens no connection for a scheme whose feature is missing. Unlike the workspace, this
//! project has no feature for TLS or Unix sockets.

use std::io::ErrorKind;
use std::net::TcpListener;

use leasehold_fencing::{Issuer, RedisFence};

#[tokio::main(flavor = "current_thread")]
async fn main() -> std::io::Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    listener.set_nonblocking(true)?;
    let address = listener.local_addr()?;
    for product in ["rediss", "valkeys", "REDISS", " Valkeys"] {
        for topology in ["", "-cluster", "-sentinel"] {
            let url = format!("{product}{topology}://:secret@{address}?sentinelServiceName=main");
            let of_issuer = Issuer::connect_url(&url).await.unwrap_err();
            let of_fence = RedisFence::connect_url(&url, "orders").await.unwrap_err();
            for text in [of_issuer, of_fence].map(|error| format!("{error:?}")) {
                assert!(text.contains("feature `tls`") && !text.contains("secret"), "{url}: {text}");
            }
        }
    }
    assert_eq!(listener.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
    let error = Issuer::connect_url("redis+unix:///missing.sock").await.unwrap_err();
    assert!(error.details().contains("`unix-sockets` of fred"), "{error}");
    println!("passed: without TLS");
    Ok(())
}
