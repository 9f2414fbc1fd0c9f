//! Literal configuration files with every key. Never edit one to make a test pass.

use leasehold_testkit::Server;
use rcgen::{CertificateParams, KeyPair};

use crate::support::{execute, temp_dir, unconfigured};

/// The test replaces `ADDRESS` and `USER`.
const WITH_DASHES: &str = r#"
url = "rediss://ADDRESS"
user = "USER"
password = "the password file takes precedence"
password-file = "password"
sentinel-password-file = "password"
replicas = 0
redisson = true
ca = "ca.pem"
cert = "cert.pem"
key = "key.pem"
prefix = "t:"
timeout = "30s"
ttl = "2m"
kill-after = "10s"
label = "web-1"
"#;

/// The other spelling of each key and value that has two.
const WITH_UNDERSCORES: &str = r#"
url = "rediss://ADDRESS"
user = "USER"
password = "the password file takes precedence"
password_file = "password"
sentinel_password_file = "password"
replicas = "0"
redisson = true
ca = "ca.pem"
cert = "cert.pem"
key = "key.pem"
prefix = "t:"
timeout = 30
ttl = 120
kill_after = 9.5
label = "web-1"
"#;

#[tokio::test]
async fn a_stored_file_with_every_key_configures_a_run() {
    // Redisson's counter is outside the prefix.
    let server = Server::builder().tls().dedicated().acl("~* &* +@all").start().await;
    let url = server.url();
    let (login, address) = url.split_once("://").unwrap().1.rsplit_once('@').unwrap();
    let (user, password) = login.split_once(':').unwrap();
    let dir = temp_dir("stored-config");
    let key = KeyPair::generate().unwrap();
    let cert = CertificateParams::default().self_signed(&key).unwrap();
    std::fs::write(dir.join("password"), password).unwrap();
    std::fs::write(dir.join("ca.pem"), server.ca_certificate().unwrap()).unwrap();
    std::fs::write(dir.join("cert.pem"), cert.pem()).unwrap();
    std::fs::write(dir.join("key.pem"), key.serialize_pem()).unwrap();

    let file = dir.join("leasehold.toml");
    for (name, text) in [("dashes", WITH_DASHES), ("underscores", WITH_UNDERSCORES)] {
        std::fs::write(&file, text.replace("ADDRESS", address).replace("USER", user)).unwrap();
        let mut run = unconfigured(&["run", name, env!("CARGO_BIN_EXE_leasehold"), "show", "--json", name]);
        let output = execute(run.env("LEASEHOLD_CONFIG", &file)).await;
        assert_eq!(output.code, Some(0), "{output:?}");
        let hold = &output.json_lines()[0];
        assert_eq!(hold["key"], format!("t:{name}"), "{hold}");
        assert_eq!((&hold["label"], &hold["lease_ms"]), (&"web-1".into(), &120_000.into()), "{hold}");
        let counter = format!("redisson_lock_token:{{t:{name}}}");
        assert_eq!(server.admin().await.call(&["GET", &counter]).await.text(), hold["token"].to_string());
    }
}
