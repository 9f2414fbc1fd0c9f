//! Password files that change, and self-signed server certificates.

use std::process::Stdio;

use leasehold_testkit::{Server, skip_optional};
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
use tokio::io::AsyncWriteExt as _;

use crate::support::{
    client, execute, inspectable, leasehold, leasehold_at, temp_dir, wait_for_exit, wait_for_owner,
    wait_for_renewal,
};

/// Returns the server's URL with a user name but no password.
fn url_without_password(server: &Server) -> String {
    format!("redis://{}@{}", server.user(), server.address())
}

#[tokio::test]
async fn run_keeps_its_lock_when_the_password_is_replaced() {
    let server = Server::dedicated().await;
    let dir = temp_dir("replaced-password");
    let file = dir.join("password");
    std::fs::write(&file, server.credentials().1).unwrap();
    let arguments = ["run", "job", "--ttl", "6s", "-k", "100ms", "cat"];
    let mut command = leasehold_at(&url_without_password(&server), server.prefix(), &arguments);
    let job = command.env("LEASEHOLD_PASSWORD_FILE", &file).stdin(Stdio::piped()).spawn().unwrap();
    wait_for_owner(&client(&server).await.lock("job").unwrap()).await;

    let mut admin = server.admin().await;
    std::fs::write(&file, "second-s3cret\n").unwrap();
    assert_eq!(
        admin.call(&["ACL", "SETUSER", server.user(), "resetpass", ">second-s3cret"]).await.error(),
        None
    );
    // The second time, the file is missing, as it can be while it is replaced.
    for _ in 0..2 {
        assert!(admin.call(&["CLIENT", "KILL", "USER", server.user()]).await.int() > 0);
        wait_for_renewal(&server, &format!("{}job", server.prefix())).await;
        let _ = std::fs::remove_file(&file);
    }
    let output = wait_for_exit(job).await;
    assert!(output.code == Some(0) && !output.err.contains("s3cret"), "{output:?}");
}

#[tokio::test]
async fn a_password_from_a_pipe_serves_every_connection() {
    let server = inspectable().dedicated().start().await;
    let arguments = ["list", "--password-file", "/dev/stdin"];
    let mut command = leasehold_at(&url_without_password(&server), server.prefix(), &arguments);
    let mut list = command.stdin(Stdio::piped()).spawn().unwrap();
    list.stdin.take().unwrap().write_all(server.credentials().1.as_bytes()).await.unwrap();
    let output = wait_for_exit(list).await;
    assert_eq!((output.code, &*output.err), (Some(0), ""), "{output:?}");
}

#[tokio::test]
async fn ca_accepts_the_self_signed_certificate_of_the_server() {
    let server = inspectable().tls().dedicated().start().await;
    let dir = temp_dir("self-signed");
    if server.skip_in_container() {
        return;
    }
    // `openssl req -x509` marks its certificate as a CA.
    let mut parameters = CertificateParams::new(["127.0.0.1".to_owned(), "localhost".to_owned()]).unwrap();
    parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let (key, cert_file, key_file) =
        (KeyPair::generate().unwrap(), dir.join("cert.pem"), dir.join("key.pem"));
    std::fs::write(&cert_file, parameters.self_signed(&key).unwrap().pem()).unwrap();
    std::fs::write(&key_file, key.serialize_pem()).unwrap();
    let files = [cert_file.to_str().unwrap(), key_file.to_str().unwrap()];
    let set = ["CONFIG", "SET", "tls-cert-file", files[0], "tls-key-file", files[1]];
    if server.admin().await.call(&set).await.error().is_some() {
        return skip_optional("the server cannot replace its certificate and key in one command");
    }
    for arguments in [&["run", "a", "true"][..], &["list"], &["doctor"]] {
        let output = execute(leasehold(&server, arguments).env("LEASEHOLD_CA", &cert_file)).await;
        assert_eq!(output.code, Some(0), "{output:?}");
    }
}

#[tokio::test]
async fn a_user_without_a_password_never_runs_as_default() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    for rule in ["default on nopass ~* +@all", "open on nopass ~* +@all", "closed on >s3cret ~* +@all"] {
        let command: Vec<_> = ["ACL", "SETUSER"].into_iter().chain(rule.split(' ')).collect();
        assert_eq!(admin.call(&command).await.error(), None);
    }
    let url = |user: &str| format!("redis://{user}@{}", server.address());
    for (user, code) in [("default", 0), ("open", 0), ("closed", 77)] {
        for mut command in [
            leasehold_at(server.address(), "", &["list", "--user", user]),
            leasehold_at(&url(user), "", &["list"]),
        ] {
            let output = execute(&mut command).await;
            assert_eq!(output.code, Some(code), "{user}: {output:?}");
            assert_eq!(output.err.contains("no password was given"), code == 77, "{user}: {output:?}");
        }
        assert_eq!(leasehold::Client::connect(&url(user)).await.is_ok(), code == 0, "{user}");
    }
}
