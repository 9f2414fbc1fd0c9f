//! Client certificates, servers that ask for one, and servers with a self-signed certificate.

use std::net::TcpListener;
use std::path::Path;
use std::sync::Arc;

use fred::rustls::pki_types::PrivatePkcs8KeyDer;
use fred::rustls::sign::{CertifiedKey, SingleCertAndKey};
use fred::rustls::{ALL_VERSIONS, ServerConfig, ServerConnection, crypto};
use leasehold::{Client, ClientBuilder, Error, ErrorKind, Outcome};
use leasehold_testkit::{Builder, Server, eventually};
use leasehold_tests::{acquire_free, client_builder};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, date_time_ymd};

use crate::fencing::client_fence::{claim, fence_of, write_eventually};
use crate::support::TIMEOUT;
use crate::topology::error_messages::assert_message;

/// Returns the parameters that `openssl req -x509` uses, which mark the certificate as a CA.
pub(super) fn like_openssl(names: &[&str]) -> CertificateParams {
    let mut params =
        CertificateParams::new(names.iter().map(ToString::to_string).collect::<Vec<_>>()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params
}

/// Returns `true` if servers run in containers, where they cannot read the test's files.
pub(super) async fn skip_in_container() -> bool {
    Server::start().await.skip_in_container()
}

/// Starts a TLS server, with each of `settings` pointing to a file that contains `pem`.
pub(super) async fn start_with_file(mut builder: Builder, settings: &[&str], pem: &str) -> Server {
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{}.pem", fastrand::u64(..)));
    std::fs::write(&file, pem).unwrap();
    for setting in settings {
        builder = builder.arg(setting, &format!("\"{}\"", file.display()));
    }
    let server = builder.tls().start().await;
    std::fs::remove_file(file).unwrap();
    server
}

/// Starts a server with a self-signed certificate, and returns it and that certificate.
async fn self_signed(builder: Builder, params: &CertificateParams, key: &KeyPair) -> (Server, String) {
    let certificate = params.self_signed(key).unwrap().pem();
    let pem = format!("{certificate}{}", key.serialize_pem());
    (start_with_file(builder, &["tls-cert-file", "tls-key-file"], &pem).await, certificate)
}

fn trusting(server: &Server, certificate: &str) -> ClientBuilder {
    client_builder(server).authorities(certificate.as_bytes())
}

async fn assert_locks(builder: ClientBuilder) {
    let lock = builder.connect().await.unwrap().lock("a").unwrap();
    assert_eq!(acquire_free(&lock).await.release().await.unwrap(), Outcome::Released);
}

async fn assert_fails(builder: ClientBuilder, expected: &str) -> Error {
    let error = builder.connect().await.expect_err(expected);
    assert!(error.to_string().contains(expected), "{error}");
    error
}

#[tokio::test]
async fn given_self_signed_certificate_is_trusted() {
    if skip_in_container().await {
        return;
    }
    let key = KeyPair::generate().unwrap();
    for protocol in ["TLSv1.2", "TLSv1.3"] {
        for params in [like_openssl(&[]), like_openssl(&["127.0.0.1"]), CertificateParams::default()] {
            let (server, certificate) =
                self_signed(Server::builder().arg("tls-protocols", protocol), &params, &key).await;
            assert_locks(trusting(&server, &certificate)).await;
        }
    }
}

#[tokio::test]
async fn other_self_signed_certificates_are_not_trusted() {
    if skip_in_container().await {
        return;
    }
    let key = KeyPair::generate().unwrap();
    let trusted = like_openssl(&[]).self_signed(&key).unwrap().pem();
    let other_key = KeyPair::generate().unwrap();
    for (params, key, expected) in [
        (like_openssl(&[]), &other_key, "is not trusted"),
        (like_openssl(&["127.0.0.1"]), &key, "is not trusted"),
        // The trusted key has signed it, so it is an ordinary certificate and must list the host.
        (CertificateParams::default(), &key, "was issued for another host name"),
    ] {
        let (server, _) = self_signed(Server::builder(), &params, key).await;
        assert_fails(trusting(&server, &trusted), expected).await;
    }
}

#[tokio::test]
async fn self_signed_certificate_must_be_valid_now_and_for_the_host() {
    if skip_in_container().await {
        return;
    }
    let mut expired = like_openssl(&[]);
    let mut early = like_openssl(&[]);
    expired.not_after = date_time_ymd(2001, 1, 1);
    early.not_before = date_time_ymd(3001, 1, 1);
    let ordinary = |mut params: CertificateParams| {
        params.is_ca = IsCa::NoCa;
        params
    };
    for (params, expected) in [
        (ordinary(expired.clone()), "has expired"),
        (ordinary(like_openssl(&["other.example"])), "was issued for another host name"),
        (expired, "has expired"),
        (early, "is not valid yet"),
        (like_openssl(&["other.example"]), "was issued for another host name"),
        (like_openssl(&["127.0.0.2"]), "was issued for another host name"),
    ] {
        let (server, certificate) =
            self_signed(Server::builder(), &params, &KeyPair::generate().unwrap()).await;
        let error = assert_fails(trusting(&server, &certificate), expected).await;
        assert_message(&error, &format!("the certificate of {} {expected}", server.address()));
        assert!(!error.may_have_changed_server());
    }
}

/// Redis does not start with a key that does not match its certificate, so this test uses a bare TLS listener.
#[tokio::test]
async fn server_must_have_the_key_of_the_trusted_certificate() {
    #[allow(deprecated, reason = "the library uses ring too")]
    let provider = Arc::new(crypto::ring::default_provider());
    let certificate = like_openssl(&[]).self_signed(&KeyPair::generate().unwrap()).unwrap();
    let other_key = PrivatePkcs8KeyDer::from(KeyPair::generate().unwrap().serialize_der());
    let other_key = provider.key_provider.load_private_key(other_key.into()).unwrap();
    let identity = CertifiedKey::new(vec![certificate.der().clone()], other_key);
    for version in ALL_VERSIONS {
        let config = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[version])
            .unwrap()
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(identity.clone())));
        let config = Arc::new(config);
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("rediss://{}", listener.local_addr().unwrap());
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let mut connection = ServerConnection::new(Arc::clone(&config)).unwrap();
                std::thread::spawn(move || connection.complete_io(&mut stream));
            }
        });
        assert_fails(Client::builder(&url).authorities(certificate.pem().as_bytes()), "is not trusted").await;
    }
}

#[tokio::test]
async fn client_certificate_is_presented() {
    if skip_in_container().await {
        return;
    }
    let mut params = like_openssl(&[]);
    params.distinguished_name.push(rcgen::DnType::CommonName, "clients");
    let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    let server = start_with_file(
        Server::builder().arg("tls-auth-clients", "yes"),
        &["tls-ca-cert-file"],
        &issuer.pem(),
    )
    .await;
    let key = KeyPair::generate().unwrap();
    let chain = CertificateParams::default().signed_by(&key, &issuer).unwrap().pem();
    let builder = || trusting(&server, server.ca_certificate().unwrap());
    let with_key =
        |key: &KeyPair| builder().client_certificate(chain.as_bytes(), key.serialize_pem().as_bytes());

    assert_locks(with_key(&key)).await;
    builder().connect().await.expect_err("the server requires a certificate");
    let error = assert_fails(with_key(&KeyPair::generate().unwrap()), "does not match").await;
    assert_eq!(error.kind(), ErrorKind::Invalid);
}

/// Returns a server that issues session tickets for TLS 1.2, but ends the handshake if a client offers one.
pub(super) fn refusing_its_tickets(auth_clients: &str) -> Builder {
    let builder = Server::builder().arg("tls-protocols", "TLSv1.2").arg("tls-session-caching", "no");
    builder.arg("tls-auth-clients", auth_clients)
}

/// Checks that the client's fence can connect, and that a hold survives the loss of all connections.
pub(super) async fn assert_opens_later_connections(server: &Server, builder: ClientBuilder) {
    let client = builder.connect().await.unwrap();
    let guard = acquire_free(&client.lock("job").unwrap()).await;
    let stem = format!("{}{{a}}", server.prefix());
    let claim = claim(&fence_of(&client), &stem).await;

    assert!(server.admin().await.call(&["CLIENT", "KILL", "USER", server.user()]).await.int() > 0);
    eventually("the client has reconnected", TIMEOUT, async || client.inspect("job").await.is_ok()).await;
    write_eventually(&claim, &stem).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn client_reconnects_to_a_server_that_refuses_its_session_tickets() {
    let server = refusing_its_tickets("optional").tls().start().await;
    assert_opens_later_connections(&server, trusting(&server, server.ca_certificate().unwrap())).await;
}
