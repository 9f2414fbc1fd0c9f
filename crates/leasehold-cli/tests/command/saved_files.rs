//! Configuration and password files as editors save them.

use leasehold_testkit::Server;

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
        (format!("\n{PASSWORD}\n").into_bytes(), 77, "is empty"),
        (Vec::new(), 77, "is empty"),
        (utf16(PASSWORD), 78, "save it as UTF-8"),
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
        (text.replacen(' ', "\u{a0}", 1).into_bytes(), 78, "no-break space"),
    ] {
        std::fs::write(&file, &content).unwrap();
        let mut command = leasehold(&server, &["show", "--json", "a", "--config"]);
        let output = execute(command.arg(&file).env_remove("LEASEHOLD_PREFIX")).await;
        assert_eq!(output.code, Some(code), "{output:?}");
        assert!(output.out.contains(printed) || output.err.contains(printed), "{printed}: {output:?}");
    }
}

#[tokio::test]
async fn an_empty_configuration_file_does_not_select_the_default_server_silently() {
    let file = temp_dir("empty-configuration").join("leasehold.toml");
    std::fs::write(&file, "\n").unwrap();
    // `--ca` is refused without TLS, so the command never connects to the default server.
    let output = execute(unconfigured(&["show", "a", "--ca", "/dev/null", "--config"]).arg(&file)).await;
    assert_eq!(output.code, Some(78), "{output:?}");
    assert!(output.err.contains("leasehold.toml is empty"), "{output:?}");
}
