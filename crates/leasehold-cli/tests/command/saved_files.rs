//! Configuration, password and PEM files as editors save them.

use leasehold_testkit::Server;
use rcgen::{CertificateParams, KeyPair};

use crate::support::{execute, leasehold, temp_dir, unconfigured};

const PASSWORD: &str = "Xq7hunter2Zk";

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[tokio::test]
async fn a_password_file_works_or_the_cause_is_named() {
    let server = Server::builder().password(PASSWORD).start().await;
    let file = temp_dir("saved-password").join("password");
    for (content, code, cause) in [
        (format!("{PASSWORD}\r\n\r\n").into_bytes(), 1, ""),
        (format!("{PASSWORD}\r").into_bytes(), 1, ""),
        (format!("\u{feff}{PASSWORD}\n").into_bytes(), 1, ""),
        (format!("{PASSWORD} \n").into_bytes(), 77, "white space"),
        (format!("\"{PASSWORD}\"\n").into_bytes(), 77, "in quotes"),
        (format!("\n{PASSWORD}\n").into_bytes(), 77, "is empty"),
        (Vec::new(), 77, "is empty"),
        (utf16(&format!("\u{feff}{PASSWORD}")), 78, "save it as UTF-8"),
    ] {
        std::fs::write(&file, &content).unwrap();
        let output = execute(leasehold(&server, &["show", "a", "--password-file"]).arg(&file)).await;
        assert_eq!(output.code, Some(code), "{content:?}: {output:?}");
        assert!(output.err.contains(cause) && !output.err.contains(PASSWORD), "{content:?}: {output:?}");
    }
}

#[tokio::test]
async fn a_configuration_file_works_or_the_cause_is_named() {
    let server = Server::start().await;
    let file = temp_dir("saved-configuration").join("leasehold.toml");
    let text = format!("prefix = \"{}saved:\"\r\n", server.prefix());
    for (content, code, printed) in [
        (format!("\u{feff}{text}").into_bytes(), 1, "saved:a"),
        (utf16(&format!("\u{feff}{text}")), 78, "save it as UTF-8"),
        (text.replacen(' ', "\u{a0}", 1).into_bytes(), 78, "line 1"),
        (text.replace("saved:", "saved:\\r").into_bytes(), 78, "line break"),
    ] {
        std::fs::write(&file, &content).unwrap();
        let mut command = leasehold(&server, &["show", "--json", "a", "--config"]);
        let output = execute(command.arg(&file).env_remove("LEASEHOLD_PREFIX")).await;
        assert_eq!(output.code, Some(code), "{output:?}");
        assert!(output.out.contains(printed) || output.err.contains(printed), "{printed}: {output:?}");
    }
}

#[tokio::test]
async fn a_pem_file_works_or_the_cause_is_named() {
    let server = Server::builder().tls().start().await;
    let dir = temp_dir("saved-pem");
    let ca = server.ca_certificate().unwrap();
    let key = KeyPair::generate().unwrap();
    let other = CertificateParams::default().self_signed(&key).unwrap();
    std::fs::write(dir.join("cert"), format!("\u{feff}{}", other.pem())).unwrap();
    std::fs::write(dir.join("key"), format!("\u{feff}{}", key.serialize_pem())).unwrap();
    let indented = format!("  {}", ca.replace('\n', "\t\r\n  "));
    for (content, code, cause) in [
        (format!("\u{feff}{ca}").into_bytes(), 1, ""),
        (format!("{}\u{feff}{ca}", other.pem()).into_bytes(), 1, ""),
        (format!("{}{ca}", other.pem().trim_end()).into_bytes(), 1, ""),
        (indented.into_bytes(), 1, ""),
        (utf16(&format!("\u{feff}{ca}")), 78, "must be UTF-8 text"),
        (other.der().to_vec(), 78, "no certificate found"),
    ] {
        std::fs::write(dir.join("ca"), &content).unwrap();
        let mut command = leasehold(&server, &["show", "a", "--ca", "ca", "--cert", "cert", "--key", "key"]);
        let output = execute(command.current_dir(&dir)).await;
        assert!(output.code == Some(code) && output.err.contains(cause), "{content:?}: {output:?}");
    }
}

#[tokio::test]
async fn paths_in_the_configuration_file_start_at_its_directory_or_at_home() {
    let server = Server::builder().password(PASSWORD).start().await;
    let dir = temp_dir("configured-paths");
    for name in ["etc/beside", "home/at-home", "work/here"] {
        std::fs::create_dir_all(dir.join(name).parent().unwrap()).unwrap();
        std::fs::write(dir.join(name), PASSWORD).unwrap();
    }
    let file = dir.join("etc/leasehold.toml");
    for (line, code) in [
        ("password_file = 'beside'\nkill_after = '1S'\nsentinel_password_file = 'beside'", 1),
        ("password-file = '~/at-home'", 1),
        ("password-file = 'here'", 1),
        (&format!("password-file = '{PASSWORD}'"), 78),
    ] {
        std::fs::write(&file, format!("url = {:?}\n{line}\n", server.address())).unwrap();
        let mut command = unconfigured(&["show", "a", "--prefix", server.prefix()]);
        command.env("LEASEHOLD_CONFIG", "~/../etc/leasehold.toml").env("HOME", dir.join("home"));
        let output = execute(command.current_dir(dir.join("work"))).await;
        assert!(output.code == Some(code) && !output.err.contains(PASSWORD), "{line}: {output:?}");
    }
}

#[tokio::test]
async fn a_file_above_the_size_limit_is_refused() {
    let file = temp_dir("huge").join("huge");
    std::fs::File::create(&file).unwrap().set_len((4 << 20) + 1).unwrap();
    let server = Server::builder().tls().start().await;
    let sentinel = format!("redis-sentinel://{}#main", server.address());
    // The finite file comes first, so that a missing limit fails the test before it exhausts the memory.
    for path in [file.to_str().unwrap(), "/dev/zero"] {
        for options in [
            &["--config", path][..],
            &["--password-file", path],
            &["--ca", path],
            &["--cert", path, "--key", "/dev/null"],
            &["--cert", "/dev/null", "--key", path],
        ] {
            let output = execute(leasehold(&server, &["show", "a"]).args(options)).await;
            assert!(output.code == Some(78) && output.err.contains("4 MiB"), "{options:?}: {output:?}");
        }
        let mut command = leasehold(&server, &["show", "a", "--sentinel-password-file", path]);
        let output = execute(command.env("REDIS_URL", &sentinel)).await;
        assert!(output.code == Some(78) && output.err.contains("4 MiB"), "{output:?}");
    }
}
