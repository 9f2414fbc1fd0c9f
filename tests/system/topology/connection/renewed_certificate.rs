//! The manual's recipe for a client certificate that is renewed on disk.

#[path = "../../../../docs/examples/renewed_certificate.rs"]
mod recipe;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use fred::rustls::crypto;
use leasehold::{Client, ClientBuilder, Outcome};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::{acquire_free, client_builder};
use rcgen::{CertificateParams, CertifiedIssuer, DnType, KeyPair};

use super::certificates::{
    assert_opens_later_connections, like_openssl, refusing_its_tickets, skip_in_container, start_with_file,
};
use crate::fencing::client_fence::{claim, fence_of, write_eventually};

/// A client certificate with a CA of its own, as PEM. Distrusting that CA imitates an expiry, without a race against
/// the clock.
struct Identity {
    authority: String,
    chain: String,
    key: String,
}

impl Identity {
    fn generate(name: &str) -> Self {
        let mut params = like_openssl(&[]);
        params.distinguished_name.push(DnType::CommonName, name);
        let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        let key = KeyPair::generate().unwrap();
        let chain = CertificateParams::default().signed_by(&key, &issuer).unwrap().pem();
        Self { authority: issuer.pem(), chain, key: key.serialize_pem() }
    }
}

/// Writes the recipe's files into a new directory, and returns that and the recipe's builder.
fn use_recipe(server: &Server, identity: &Identity) -> (PathBuf, ClientBuilder) {
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("tls-{}", fastrand::u64(..)));
    fs::create_dir(&directory).unwrap();
    fs::write(directory.join("ca.crt"), server.ca_certificate().unwrap()).unwrap();
    fs::write(directory.join("tls.crt"), &identity.chain).unwrap();
    fs::write(directory.join("tls.key"), &identity.key).unwrap();

    #[allow(deprecated, reason = "the library uses ring too")]
    let provider = Arc::new(crypto::ring::default_provider());
    let (host, _) = server.address().rsplit_once(':').unwrap();
    let (user, password) = server.credentials();
    let builder = recipe::builder(host, server.port(), &directory, provider).unwrap();
    (directory, builder.credentials(user, password).prefix(server.prefix()))
}

/// Makes the server accept only `identity`, and closes the clients' connections.
async fn accept_only(server: &Server, identity: &Identity, directory: &Path) {
    // A new path makes the server discard its TLS sessions, which a client could resume without a certificate.
    let file = directory.join(format!("{}.pem", fastrand::u64(..)));
    fs::write(&file, &identity.authority).unwrap();
    let mut admin = server.admin().await;
    assert_eq!(admin.call(&["CONFIG", "SET", "tls-ca-cert-file", file.to_str().unwrap()]).await.text(), "OK");
    assert!(admin.call(&["CLIENT", "KILL", "USER", server.user()]).await.int() > 0);
}

async fn assert_reconnects(client: &Client, situation: &str) {
    eventually(situation, Duration::from_secs(20), async || client.inspect("job").await.is_ok()).await;
}

#[tokio::test]
async fn hold_survives_the_renewal_of_the_client_certificate() {
    if skip_in_container().await {
        return;
    }
    let [old, new] = ["old", "new"].map(Identity::generate);
    let mutual_tls = Server::builder().arg("tls-auth-clients", "yes");
    let server = start_with_file(mutual_tls, &["tls-ca-cert-file"], &old.authority).await;
    let authority = server.ca_certificate().unwrap();
    let (directory, builder) = use_recipe(&server, &old);
    let write = |name: &str, pem: &str| fs::write(directory.join(name), pem).unwrap();

    let client = builder.connect().await.unwrap();
    let guard = acquire_free(&client.lock("job").unwrap()).await;
    let stem = format!("{}{{a}}", server.prefix());
    let claim = claim(&fence_of(&client), &stem).await;
    let fixed = client_builder(&server)
        .authorities(authority.as_bytes())
        .client_certificate(old.chain.as_bytes(), old.key.as_bytes())
        .connect()
        .await
        .unwrap();

    write("tls.crt", "");
    accept_only(&server, &old, &directory).await;
    assert_reconnects(&client, "the old pair is used while a file is empty").await;

    write("tls.crt", &new.chain);
    accept_only(&server, &old, &directory).await;
    assert_reconnects(&client, "the old pair is used while the files do not match").await;
    assert_reconnects(&fixed, "a fixed certificate works while the server accepts it").await;

    write("tls.key", &new.key);
    accept_only(&server, &new, &directory).await;
    assert_reconnects(&client, "the new pair is used").await;
    write_eventually(&claim, &stem).await;

    fs::remove_file(directory.join("tls.key")).unwrap();
    accept_only(&server, &new, &directory).await;
    assert_reconnects(&client, "the new pair is used while a file is missing").await;

    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    fixed.inspect("job").await.expect_err("the server refuses the fixed certificate");
    fs::remove_dir_all(&directory).unwrap();
}

#[tokio::test]
async fn reconnects_to_a_server_that_refuses_its_session_tickets() {
    if skip_in_container().await {
        return;
    }
    let identity = Identity::generate("client");
    let server =
        start_with_file(refusing_its_tickets("yes"), &["tls-ca-cert-file"], &identity.authority).await;
    let (directory, builder) = use_recipe(&server, &identity);
    assert_opens_later_connections(&server, builder).await;
    fs::remove_dir_all(directory).unwrap();
}
