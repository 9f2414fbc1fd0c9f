//! Environment variables that are empty, or that come from an environment file.

use leasehold_testkit::Server;

use crate::support::{execute, leasehold, temp_dir, unconfigured};

const VARIABLES: [&str; 16] = [
    "URL",
    "USER",
    "PASSWORD",
    "PASSWORD_FILE",
    "SENTINEL_PASSWORD_FILE",
    "REPLICAS",
    "REDISSON",
    "CA",
    "CERT",
    "KEY",
    "PREFIX",
    "TIMEOUT",
    "CONFIG",
    "TTL",
    "LABEL",
    "KILL_AFTER",
];

#[tokio::test]
async fn an_empty_url_never_selects_another_server() {
    let server = Server::start().await;
    let file = temp_dir("empty-url").join("leasehold.toml");
    std::fs::write(&file, format!("url = {:?}\n", server.url())).unwrap();
    for empty in ["", "\r", "\"\""] {
        let mut command = leasehold(&server, &["show", "a", "--config", file.to_str().unwrap()]);
        let output = execute(command.env("REDIS_URL", empty)).await;
        assert!(output.code == Some(78) && output.err.contains("REDIS_URL is empty"), "{output:?}");
        let output = execute(command.env("LEASEHOLD_URL", server.url())).await;
        assert_eq!(output.code, Some(1), "{output:?}");
    }
    let mut command = unconfigured(&["show", "a", "--config", "/dev/null"]);
    let output = execute(command.env("LEASEHOLD_URL", "")).await;
    assert!(output.code == Some(78) && output.err.contains("LEASEHOLD_URL is empty"), "{output:?}");
}

#[tokio::test]
async fn other_empty_variables_are_not_set() {
    let server = Server::start().await;
    let home = temp_dir("empty-variables");
    std::fs::create_dir(home.join(".config")).unwrap();
    let text = format!("prefix = {:?}\nttl = 77\nlabel = {:?}\n", server.prefix(), "long".repeat(10));
    std::fs::write(home.join(".config/leasehold.toml"), text).unwrap();
    for empty in ["", "\r"] {
        let mut command = leasehold(&server, &["run", "a", "printenv", "LOCK_KEY", "LOCK_TTL_MS"]);
        command.envs(VARIABLES.map(|name| (format!("LEASEHOLD_{name}"), empty)));
        let output = execute(command.env("XDG_CONFIG_HOME", "").env("HOME", &home)).await;
        assert_eq!(output.out, format!("{}a\n77000\n", server.prefix()), "{output:?}");
    }
}

#[tokio::test]
async fn quotes_and_line_ends_from_an_environment_file_are_removed_or_named() {
    let server = Server::start().await;
    let home = temp_dir("environment-file");
    let (user, password) = server.credentials();
    std::fs::write(home.join("password"), password).unwrap();
    let values = [
        ("URL", server.address()),
        ("USER", user),
        ("PASSWORD_FILE", "~/password"),
        ("REPLICAS", "0"),
        ("REDISSON", "False"),
        ("TIMEOUT", "1m"),
        ("CONFIG", "/dev/null"),
        ("TTL", "77S"),
        ("KILL_AFTER", "1"),
    ];
    let mut command = leasehold(&server, &["run", "a", "printenv", "LOCK_TTL_MS"]);
    command.envs(values.map(|(name, value)| (format!("LEASEHOLD_{name}"), format!("\"{value}\"\r"))));
    let output = execute(command.env("HOME", &home)).await;
    assert_eq!((&*output.out, &*output.err), ("77000\n", ""), "{output:?}");

    command.env_remove("LEASEHOLD_PASSWORD_FILE").env("LEASEHOLD_PASSWORD", format!("{password}\r"));
    let output = execute(&mut command).await;
    assert!(output.code == Some(77) && output.err.contains("ends with white space"), "{output:?}");
    let output = execute(command.env("LEASEHOLD_PREFIX", format!("{}\r", server.prefix()))).await;
    assert!(output.code == Some(64) && output.err.contains("carriage return"), "{output:?}");
}
