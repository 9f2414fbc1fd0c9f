//! No error or log line contains a password or a private key.

use std::path::{Path, PathBuf};

use leasehold_testkit::Server;
use rcgen::{CertificateParams, KeyPair};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::Command;

use crate::support::{Output, execute, leasehold, temp_dir, unconfigured};

const PASSWORD: &str = "Xq7hunter2Zk";

/// Asserts that no 8 consecutive bytes of `secret` were printed, as text or as a list of numbers.
#[track_caller]
fn assert_hidden(output: &Output, secret: &str) {
    let printed = format!("{}{}", output.out, output.err);
    let lines = secret.lines().filter(|line| !line.starts_with("-----"));
    for part in lines.flat_map(|line| line.as_bytes().windows(8)) {
        let numbers = format!("{part:?}");
        for form in [&*String::from_utf8_lossy(part), numbers.trim_matches(['[', ']'])] {
            assert!(!printed.contains(form), "{form:?} is in {output:?}");
        }
    }
}

/// Asserts that the command exits with `code` and names `cause` without printing `secret`.
async fn assert_refused(command: &mut Command, code: i32, cause: &str, secret: &str) {
    let output = execute(command).await;
    assert_hidden(&output, secret);
    assert_eq!(output.code, Some(code), "{output:?}");
    assert!(output.err.contains(cause), "{cause}: {output:?}");
}

/// A TLS server, and valid files for `--ca`, `--cert` and `--key`.
struct Tls {
    server: Server,
    dir: PathBuf,
    key: String,
}

impl Tls {
    async fn start(name: &str) -> Self {
        let server = Server::builder().tls().dedicated().start().await;
        let dir = temp_dir(name);
        let key = KeyPair::generate().unwrap();
        let cert = CertificateParams::default().self_signed(&key).unwrap();
        std::fs::write(dir.join("CA"), server.ca_certificate().unwrap()).unwrap();
        std::fs::write(dir.join("CERT"), cert.pem()).unwrap();
        std::fs::write(dir.join("KEY"), key.serialize_pem()).unwrap();
        Self { server, dir, key: key.serialize_pem() }
    }

    fn show(&self) -> Command {
        let mut command = leasehold(&self.server, &["-vv", "show", "a"]);
        command.envs(["CA", "CERT", "KEY"].map(|name| (format!("LEASEHOLD_{name}"), self.dir.join(name))));
        command
    }

    fn show_with(&self, flag: &str, content: &str) -> Command {
        let mut command = self.show();
        command.arg(flag).arg(write(&self.dir, "given.pem", content));
        command
    }
}

fn write(dir: &Path, name: &str, content: &str) -> PathBuf {
    let path = dir.join(name);
    std::fs::write(&path, content).unwrap();
    path
}

#[tokio::test]
async fn a_malformed_pem_file_is_explained_and_not_printed() {
    let tls = Tls::start("malformed-pem").await;
    let key = &tls.key;
    for (content, cause) in [
        (key.replace('\n', "\\n"), "real line breaks"),
        (key.trim_end().replace('\n', "\\n"), "real line breaks"),
        (key.replace('\n', " "), "line of its own"),
        (key.replacen('\n', "", 1), "line of its own"),
        (key.replace("-----END", "END"), "END line"),
        (key.replacen("\nM", "\n!", 1), "base64"),
    ] {
        for flag in ["--key", "--cert", "--ca"] {
            assert_refused(&mut tls.show_with(flag, &content), 78, cause, key).await;
        }
    }
}

#[tokio::test]
async fn a_pem_file_of_the_wrong_kind_is_explained_and_named() {
    let tls = Tls::start("wrong-pem").await;
    let other = KeyPair::generate().unwrap().serialize_pem();
    for (flag, content, cause) in [
        ("--ca", other.clone(), "a private key instead of a certificate"),
        ("--cert", other.clone(), "a private key instead of a certificate"),
        ("--ca", other.replace("PRIVATE KEY", "CERTIFICATE"), "given.pem"),
        ("--key", other.replace("PRIVATE KEY", "CERTIFICATE"), "no private key"),
        ("--key", other.replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY"), "encrypted"),
        ("--key", other.clone(), "does not match"),
    ] {
        assert_refused(&mut tls.show_with(flag, &content), 78, cause, &other).await;
    }
}

#[tokio::test]
async fn a_valid_client_certificate_is_presented_and_its_key_is_not_logged() {
    let tls = Tls::start("client-certificate").await;
    if tls.server.skip_in_container() {
        return;
    }
    let cert = tls.dir.join("CERT");
    let require = ["CONFIG", "SET", "tls-auth-clients", "yes", "tls-ca-cert-file", cert.to_str().unwrap()];
    assert_eq!(tls.server.admin().await.call(&require).await.error(), None);
    let output = execute(&mut tls.show()).await;
    assert_eq!(output.code, Some(1), "{output:?}");
    assert_hidden(&output, &tls.key);
    let output = execute(tls.show().env_remove("LEASEHOLD_CERT").env_remove("LEASEHOLD_KEY")).await;
    assert_eq!(output.code, Some(69), "{output:?}");
}

#[tokio::test]
async fn pem_text_in_place_of_a_path_is_not_printed() {
    let tls = Tls::start("pem-as-path").await;
    let key = &tls.key;
    let body: String = key.lines().filter(|line| !line.starts_with("-----")).collect();
    for option in ["key", "cert", "ca", "password-file", "config"] {
        let variable = format!("LEASEHOLD_{}", option.to_uppercase().replace('-', "_"));
        for (value, cause) in [(key, "PEM text"), (&key.replace('\n', "\\n"), "PEM text"), (&body, &variable)]
        {
            assert_refused(tls.show().env(&variable, value), 78, cause, key).await;
            assert_refused(tls.show().arg(format!("--{option}={value}")), 78, cause, key).await;
        }
        assert_refused(tls.show().arg(format!("--{option}")).arg(key), 64, "PEM text", key).await;
    }
    let config = format!("url = {:?}\nkey = '''\n{key}'''\n", tls.server.url());
    let mut command = tls.show();
    command.env_remove("REDIS_URL").env_remove("LEASEHOLD_KEY");
    command.arg("--config").arg(write(&tls.dir, "leasehold.toml", &config));
    assert_refused(&mut command, 78, "PEM text", key).await;
}

#[tokio::test]
async fn a_password_in_place_of_a_path_is_not_printed_but_a_mistyped_path_is() {
    let server = Server::start().await;
    let show = |value: &str| {
        let mut command = leasehold(&server, &["show", "a"]);
        command.env("LEASEHOLD_PASSWORD_FILE", value);
        command
    };
    for value in [PASSWORD.to_owned(), format!("/{PASSWORD}"), format!("{PASSWORD}/x.y")] {
        assert_refused(&mut show(&value), 78, "LEASEHOLD_PASSWORD_FILE", PASSWORD).await;
    }
    for path in ["/etc/no-such-folder/password", "no-such-file.txt"] {
        assert_refused(&mut show(path), 78, path, PASSWORD).await;
    }
}

#[tokio::test]
async fn configuration_errors_give_the_line_and_not_its_value() {
    let server = Server::start().await;
    let dir = temp_dir("configuration-errors");
    let digits = "8675309123";
    for (line, cause, secret) in [
        (format!("password = {digits}"), "quotes", digits),
        (format!("password = {digits}.5"), "quotes", digits),
        (format!("password = {digits}{digits}{digits}"), "line 2", digits),
        (format!("password = {PASSWORD}"), "line 2", PASSWORD),
        (format!("password = \"{PASSWORD}"), "line 2", PASSWORD),
        (format!("password = \"\\{PASSWORD}\""), "line 2", PASSWORD),
        (format!("password = [\"{PASSWORD}\"]"), "line 2", PASSWORD),
        (format!("{PASSWORD} = 1"), "unknown", PASSWORD),
        (format!("passwort = \"{PASSWORD}\""), "passwort", PASSWORD),
        ("timeout = \"7correcthorse\"".to_owned(), "30s", "correcthorse"),
    ] {
        let file = write(&dir, "leasehold.toml", &format!("label = \"é\"\n{line}\n"));
        assert_refused(leasehold(&server, &["show", "a", "--config"]).arg(file), 78, cause, secret).await;
    }
}

#[tokio::test]
async fn usage_errors_do_not_repeat_a_misplaced_url_or_password() {
    let server = Server::start().await;
    let url = format!("redis://user:{PASSWORD}@{}", server.address());
    for (arguments, cause) in [
        (&[&url, "list"][..], "unrecognized subcommand"),
        (&["show", "a", &url], "unexpected argument"),
        (&["show", "a", PASSWORD], "unexpected argument"),
        (&["show", "a", "swordfish"], "unexpected argument '<hidden>'"),
        (&["show", &format!("--url:{url}")], "unexpected argument"),
        (&["show", "a", &format!("--password={PASSWORD}")], "'--password'"),
        (&["show", "a", "--timeout", &url], "--timeout"),
        (&["show", "a", "--log", PASSWORD], "--log"),
        (&["show", "a", &format!("--json={PASSWORD}")], "--json"),
        (&["shwo", "a"], "'shwo'"),
    ] {
        assert_refused(&mut leasehold(&server, arguments), 64, cause, PASSWORD).await;
    }
    let mut command = leasehold(&server, &["show", "a"]);
    assert_refused(command.env("LEASEHOLD_TIMEOUT", "7correcthorse"), 64, "30s", "correcthorse").await;
}

#[tokio::test]
async fn a_password_anywhere_in_the_url_is_refused_on_the_command_line() {
    let server = Server::start().await;
    let address = server.address();
    for url in [
        format!("redis://{address}?password={PASSWORD}"),
        format!("redis://{address}?db=1&Pass={PASSWORD}"),
        format!("redis://user:{PASSWORD}:@{address}"),
        format!("{address},password={PASSWORD}"),
    ] {
        let mut command = leasehold(&server, &["show", "a", "--url", &url]);
        assert_refused(&mut command, 64, "a password on the command line", PASSWORD).await;
    }
}

#[tokio::test]
async fn verbose_logs_and_doctor_print_neither_a_right_nor_a_wrong_password() {
    let server = Server::builder().password(PASSWORD).start().await;
    for password in [PASSWORD.to_owned(), format!("{PASSWORD}-wrong")] {
        for arguments in [&["run", "a", "true"][..], &["list"], &["doctor"], &["doctor", "--json"]] {
            for format in ["text", "json"] {
                let mut command = leasehold(&server, &["-vv", "--log", format]);
                command.args(arguments).env("LEASEHOLD_PASSWORD", &password).env("RUST_LOG", "trace");
                assert_hidden(&execute(&mut command).await, PASSWORD);
            }
        }
    }
}

/// A server or proxy that does not know a command repeats its arguments in the error.
#[tokio::test]
async fn a_password_that_the_server_repeats_is_not_printed() {
    let proxy = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("redis://:{PASSWORD}@{}", proxy.local_addr().unwrap());
    tokio::spawn(async move {
        let reply = format!("-ERR unknown command 'AUTH', with args beginning with: '{PASSWORD}' \r\n");
        while let Ok((mut stream, _)) = proxy.accept().await {
            while stream.read(&mut [0; 1024]).await.is_ok_and(|length| length > 0) {
                let _ = stream.write_all(reply.as_bytes()).await;
            }
        }
    });
    for arguments in [&["doctor"][..], &["show", "a"]] {
        let mut command = unconfigured(&["-vv", "--timeout", "60s"]);
        command.args(arguments).env("REDIS_URL", &url);
        assert_refused(&mut command, 77, "unknown command 'AUTH'", PASSWORD).await;
    }
}

#[tokio::test]
async fn a_value_or_an_argument_in_the_name_of_a_program_is_neither_printed_nor_stored() {
    let server = Server::start().await;
    let dir = temp_dir("secret-program");
    let assignment = format!("PGPASSWORD={PASSWORD}");
    write(&dir, &format!("file={PASSWORD}"), "");
    write(&dir, "my report", "");
    for (program, shown) in [
        (assignment.clone(), "run PGPASSWORD=...:"),
        (format!("{assignment} dump"), "run PGPASSWORD=...:"),
        (format!("dump -p{PASSWORD} --a=b"), "run dump ...:"),
        (format!("./dump\t{PASSWORD}"), "run ./dump ...:"),
        (format!("./file={PASSWORD}"), "run ./file=...:"),
        ("./my report".to_owned(), "run ./my report:"),
    ] {
        for arguments in [
            &["-vv", "run", "a", "--summary-fd=1", "--", &program][..],
            &["-vv", "cron", "a", "@yearly", "--tz=UTC", "--", &program],
            &["-vv", "run", "a", "--cron=@yearly", "--tz=UTC", "--", &program],
            &["jobs", "a", "--json"],
            &["show", "a"],
        ] {
            let output = format!("{:?}", execute(leasehold(&server, arguments).current_dir(&dir)).await);
            assert!(output.contains(shown) && !output.contains(PASSWORD), "{arguments:?}: {output}");
        }
    }
}
