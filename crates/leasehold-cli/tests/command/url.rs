//! The command and the library read a URL the same way.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;

use leasehold::{Client, ErrorKind};
use leasehold_testkit::{Cluster, Relay, Sentinel, Server};

use crate::support::{Output, TIMEOUT, client, execute, leasehold, leasehold_at, temp_dir, unconfigured};

/// Tries the lock `a` once.
async fn try_lock(server: &Server, url: &str) -> Output {
    execute(leasehold(server, &["run", "a", "-n", "true"]).env("REDIS_URL", url)).await
}

/// Asserts that a lock taken by the library through `library_url` excludes the command at `command_url`.
async fn assert_same_lock(server: &Server, library_url: &str, command_url: &str) {
    let client = Client::builder(library_url).prefix(server.prefix()).connect().await;
    let lock = client.unwrap_or_else(|error| panic!("{library_url}: {error}")).lock("a").unwrap();
    let guard = lock.no_wait().acquire().await.unwrap();
    let output = try_lock(server, command_url).await;
    assert_eq!(output.code, Some(75), "{command_url}: {output:?}");
    let _ = guard.release().await.unwrap();
}

#[tokio::test]
async fn the_db_parameter_selects_the_same_database_in_the_library_and_the_command() {
    let server = Server::dedicated().await;
    let url = |suffix: &str| format!("{}{suffix}", server.url());
    for (library, command) in [
        ("?db=1", "?db=1"),
        ("/1", "?db=1"),
        ("/1?db=1", "/?db=1"),
        ("", "?db=0"),
        ("/2", "?database=2"),
        ("/2", "?virtual_host=2"),
    ] {
        assert_same_lock(&server, &url(library), &url(command)).await;
    }
}

#[tokio::test]
async fn the_sentinel_urls_of_other_clients_select_the_same_lock() {
    let Some(group) = Sentinel::builder().replicas(1).down_after(TIMEOUT).start().await else { return };
    let url = group.url();
    let (start, query) = url.split_once("?sentinelServiceName=").unwrap();
    let (name, rest) = query.split_once('&').unwrap_or((query, ""));
    let (login, sentinels) = start.strip_prefix("redis-sentinel://").unwrap().split_once('@').unwrap();
    let (user, password) = login.split_once(':').unwrap();
    let client = Client::builder(&url.replacen('?', "/2?", 1)).prefix(group.prefix()).connect().await;
    let _guard = client.unwrap().lock("a").unwrap().acquire().await.unwrap();
    for url in [
        format!("redis+sentinel://{sentinels}/{name}/2?{rest}"),
        format!("redis-sentinel://{sentinels}?database=2&master_name={name}&{rest}"),
        format!("redis://{sentinels}/2?master_name={name}&{rest}"),
    ] {
        let mut command = leasehold_at(&url, group.prefix(), &["run", "a", "-n", "true"]);
        command.env("LEASEHOLD_USER", user).env("LEASEHOLD_PASSWORD", password);
        let output = execute(&mut command).await;
        assert_eq!(output.code, Some(75), "{url}: {output:?}");
    }
}

/// Asserts that every subcommand that works without a terminal refuses `url`, and gives `advice`.
async fn assert_wrong_url(url: &str, advice: &str) {
    let hold = execute(&mut leasehold(&Server::start().await, &["acquire", "a"])).await.out;
    for line in [
        "run a true",
        "run a -w 1m true",
        "cron a @hourly true",
        "jobs",
        "list",
        "show a",
        "wait a",
        "watch a*",
        "acquire a",
        &format!("renew {}", hold.trim()),
        &format!("release {}", hold.trim()),
        "force-release a --seen",
        "fence show a",
        "fence raise a --at-least 5",
        "doctor",
    ] {
        let output = execute(leasehold_at(url, "", &[]).args(line.split(' '))).await;
        assert!(output.code == Some(78) && output.err.contains(advice), "{line}: {output:?}");
    }
}

#[tokio::test]
async fn a_sentinel_in_place_of_a_server_is_a_wrong_url_in_every_subcommand() {
    let Some(group) = Sentinel::builder().replicas(1).start().await else { return };
    let sentinel = group.sentinels()[0].address();
    let (user, password) = group.sentinel_credentials();
    assert_wrong_url(
        &format!("redis://{user}:{password}@{sentinel}"),
        "[/database]?sentinelServiceName=NAME",
    )
    .await;
    assert_wrong_url(&format!("redis-sentinel://{sentinel}"), "?sentinelServiceName=NAME").await;
}

#[tokio::test]
async fn a_database_that_a_cluster_lacks_is_a_wrong_url_in_every_subcommand() {
    let Some(cluster) = Cluster::builder().primaries(1).start().await else { return };
    assert_wrong_url(&format!("{}/2", cluster.url()), "database").await;
}

#[tokio::test]
async fn db_parameter_also_applies_to_the_raw_connection() {
    let server = Server::dedicated().await;
    let url = format!("{}?db=1", server.admin_url());
    let client = Client::builder(&url).prefix(server.prefix()).connect().await.unwrap();
    let _guard = client.lock("lock:listed").unwrap().acquire().await.unwrap();
    let output = execute(leasehold(&server, &["list"]).env("REDIS_URL", &url)).await;
    assert!(output.out.contains("lock:listed"), "{output:?}");
}

#[tokio::test]
async fn the_ssl_parameter_turns_tls_on() {
    let server = Server::builder().tls().start().await;
    let ca = temp_dir("ssl-parameter").join("ca.pem");
    std::fs::write(&ca, server.ca_certificate().unwrap()).unwrap();
    let url = format!("{}?ssl=true", server.url().replacen("rediss", "redis", 1));
    // `list` also uses the raw connection.
    assert_eq!(server.admin().await.call(&["ACL", "SETUSER", server.user(), "+@read"]).await.error(), None);
    for arguments in [&["run", "a", "true"][..], &["list"]] {
        let mut command = leasehold(&server, arguments);
        let output = execute(command.env("REDIS_URL", &url).env("LEASEHOLD_CA", &ca)).await;
        assert_eq!(output.code, Some(0), "{output:?}");
    }
}

#[tokio::test]
async fn the_ssl_parameter_never_falls_back_to_clear_text() {
    let server = Server::start().await;
    let mut command = leasehold(&server, &["run", "a", "-n", "--timeout", "1s", "true"]);
    let output = execute(command.env("REDIS_URL", format!("{}?ssl=true", server.url()))).await;
    // 78 on a machine that trusts no authority.
    assert!(matches!(output.code, Some(69 | 78)), "{output:?}");
}

#[tokio::test]
async fn unsupported_and_conflicting_parts_are_refused_by_both_before_connecting() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    for (suffix, cause) in [
        ("?namespace=s3cret", "`namespace`"),
        ("?password=s3cret", "`password`"),
        ("?db=s3cret", "`db`"),
        ("?ssl=s3cret", "`ssl`"),
        ("/2?db=1", "`db`"),
        ("?db=1&db=2", "`db`"),
        ("?ssl=true&ssl=false", "`ssl`"),
        ("#s3cret", "`#`"),
        ("/1/2", "database"),
    ] {
        let url = format!("{}{suffix}", relay.url());
        let output = try_lock(&server, &url).await;
        assert_eq!(output.code, Some(78), "{suffix}: {output:?}");
        assert!(output.err.contains(cause) && !output.err.contains("s3cret"), "{suffix}: {output:?}");
        let error = Client::connect(&url).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Invalid, "{suffix}");
        assert!(output.err.contains(&error.to_string()), "{suffix}: {error}");
    }
    assert_eq!(relay.accepted(), 0);
}

#[tokio::test]
async fn a_socket_path_and_its_database_mean_the_same_in_both() {
    let server = Server::builder().unix().start().await;
    if server.skip_in_container() {
        return;
    }
    let url = format!("{}?db=1", server.url());
    assert_same_lock(&server, &url, &url).await;

    // Not in `temp_dir`: a socket path is limited to about 100 bytes.
    let socket = client(&server).await.address().to_owned();
    let link = format!("{socket} #1");
    std::os::unix::fs::symlink(&socket, &link).unwrap();
    let url = format!("{}%20%231", server.url());
    assert_same_lock(&server, &url, &url).await;
    // A bare path is literal. It has no login, so the server refuses the command.
    let output = try_lock(&server, &link).await;
    assert!(output.code == Some(77) && output.err.contains(&link), "{output:?}");
}

#[tokio::test]
async fn a_variable_that_is_not_utf8_is_refused_and_not_skipped() {
    let server = Server::start().await;
    let file = temp_dir("not-utf8").join("leasehold.toml");
    std::fs::write(&file, format!("url = {:?}\nprefix = {:?}\n", server.url(), server.prefix())).unwrap();
    for name in ["REDIS_URL", "LEASEHOLD_URL", "LEASEHOLD_PASSWORD"] {
        let mut command = unconfigured(&["-q", "show", "a", "--config", file.to_str().unwrap()]);
        let output = execute(command.env(name, OsStr::from_bytes(b"s3cret\xe9"))).await;
        assert_eq!(output.code, Some(78), "{name}: {output:?}");
        assert!(output.err.contains(name) && !output.err.contains("s3cret"), "{output:?}");
    }
}

#[tokio::test]
async fn an_address_from_an_environment_file_means_the_same_in_both() {
    let server = Server::dedicated().await;
    let url = format!("{}/1", server.url());
    let bare = url.replacen("redis://", "", 1);
    for written in [
        url.replacen("redis", "REDIS", 1),
        format!("\u{feff} {url} \r\n"),
        format!("\"{url}\"\r"),
        format!(" '{bare}'"),
        format!("{url}/"),
    ] {
        assert_same_lock(&server, &written, &url).await;
        assert_same_lock(&server, &url, &written).await;
    }
}

#[tokio::test]
async fn an_unescaped_password_and_a_broken_line_are_explained() {
    let server = Server::start().await;
    for (login, cause) in [
        (":a/s3cret", "percent-encode"),
        (":a#s3cret", "percent-encode"),
        (":a?s3cret", "percent-encode"),
        ("user:a/s3cret", "percent-encode"),
        ("user:a\ns3cret", "line break"),
    ] {
        let output = try_lock(&server, &format!("redis://{login}@{}", server.address())).await;
        assert_eq!(output.code, Some(78), "{login}: {output:?}");
        assert!(output.err.contains(cause) && !output.err.contains("s3cret"), "{login}: {output:?}");
    }
}
