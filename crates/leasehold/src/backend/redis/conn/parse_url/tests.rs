use proptest::prelude::*;

use super::*;
use crate::base::seed::seeded;

fn error(url: &str) -> String {
    parse(url).err().unwrap_or_else(|| panic!("{url} was accepted")).to_string()
}

#[test]
fn the_database_comes_from_the_path_or_the_parameter() {
    for (url, database) in [
        ("redis://h", None),
        ("redis://h/?#", None),
        ("redis://h/3\r\n", Some(3)),
        ("redis://h?db=3&", Some(3)),
        ("redis://h/3?db=3&%64b=%33", Some(3)),
        ("h:7/3?ssl=False&protocol=2", Some(3)),
    ] {
        assert_eq!(parse(url).unwrap().config.database, database, "{url}");
    }
}

#[test]
fn tls_comes_from_the_scheme_or_the_parameter() {
    for url in [
        "valkeys://h",
        "redis://h?ssl=True",
        "redis://h?db=1&tls=1",
        "rediss://h?ssl=true&ssl_cert_reqs=CERT_REQUIRED&ssl_check_hostname=true",
    ] {
        assert!(parse(url).unwrap().tls, "{url}");
    }
}

#[test]
fn a_parameter_that_cannot_be_honoured_is_refused_by_name() {
    for (url, message) in [
        ("rediss://h?ssl=false", "`ssl` contradicts"),
        ("redis://h?ssl=true&tls=false", "`tls` contradicts"),
        ("redis://h/0?db=1", "`db` contradicts"),
        ("redis://h?db=256", "`db` must be"),
        ("redis://h?db=", "`db` must be"),
        ("redis://h?db=1;ssl=true", "`db` must be"),
        ("redis://h?ssl", "`ssl` needs a value"),
        ("redis://h/1?DB=2", "`DB` contradicts"),
        ("redis://h?protocol=4", "`protocol`"),
        ("redis://h?pass=a", "`pass` is not supported"),
        #[cfg(feature = "unix-sockets")]
        ("unix://:a@localhost/s?pass=b", "`pass` contradicts"),
        ("redis://h?password=a@b", "`password` is not supported"),
        ("rediss://h?ssl_cert_reqs=none", "`ssl_cert_reqs` cannot"),
        ("redis://h?ssl_cert_reqs=required", "`ssl_cert_reqs` needs TLS"),
    ] {
        assert!(error(url).contains(message), "{url}: {}", error(url));
    }
}

#[test]
fn an_unescaped_password_is_explained_and_not_repeated() {
    for password in ["a/s3cret", "a?s3cret", "a#s3cret", "1/s3cret", "1?s3cret=x", "1#s3cret", "a@b?s3cret="]
    {
        let error = error(&format!("redis://user:{password}@h"));
        assert!(error.contains("percent-encode") && !error.contains("s3cret"), "{password}: {error}");
    }
}

#[test]
fn cluster_and_sentinel_urls_list_their_seeds() {
    for (url, topology, seeds, service) in [
        ("redis://a", Topology::Auto, "a:6379", None),
        ("redis://a?topology=Proxy", Topology::Proxy, "a:6379", None),
        ("redis://u:p,q@a:1,b:2", Topology::Cluster, "a:1, b:2", None),
        (
            "valkey+cluster://a,[::1]:2/0?node=c:3&node=d",
            Topology::Cluster,
            "a:6379, [::1]:2, c:3, d:6379",
            None,
        ),
        (
            "redis-sentinel://a,b:2/1?sentinelServiceName=My%20App",
            Topology::Sentinel,
            "a:26379, b:2",
            Some("My App"),
        ),
        ("redis+sentinel://a?sentinelMasterId=m&node=b", Topology::Sentinel, "a:26379, b:26379", Some("m")),
        ("redis-sentinel://a#m", Topology::Sentinel, "a:26379", Some("m")),
    ] {
        let route = parse(url).unwrap().route;
        assert_eq!(
            (route.topology(), &*route.describe_seeds(), route.service.as_deref()),
            (topology, seeds, service)
        );
        assert_eq!(route.check(), Ok(()), "{url}");
    }
}

#[test]
fn contradictory_topology_settings_are_refused() {
    for (url, message) in [
        ("redis-cluster://a?topology=proxy", "`topology` contradicts"),
        ("redis://a?topology=ring", "`topology` must be"),
        ("redis://a?replicas=all", "`replicas` must be"),
        ("redis-cluster://a?node=u:p@b", "percent-encode"),
        ("redis-cluster://a,", "invalid host"),
        ("redis-sentinel://a?sentinelServiceName=x#y", "`sentinelServiceName` contradicts"),
    ] {
        assert!(error(url).contains(message), "{url}: {}", error(url));
    }
    for url in ["redis-sentinel://a", "redis://a?sentinelServiceName=m", "redis://a,b?topology=standalone"] {
        assert!(parse(url).unwrap().route.check().is_err(), "{url}");
    }
    assert!(!error("redis-sentinel://a?sentinelPassword=a&s3cret=b").contains("s3cret"));
}

/// Returns everything that a URL selects.
fn meaning(url: &str) -> impl PartialEq + std::fmt::Debug + use<> {
    let Parsed { config, tls, route } = parse(url).unwrap_or_else(|error| panic!("{url}: {error}"));
    assert_eq!(route.check(), Ok(()), "{url}");
    let server = (config.server, config.password, config.database, tls, route.topology());
    (server, route.seeds, route.service, route.sentinel_user, route.sentinel_password)
}

#[test]
fn the_spellings_of_other_clients_mean_the_same() {
    let sentinel = "redis-sentinel://a:1,b:2/3?sentinelServiceName=Main";
    for (theirs, ours) in [
        ("redis://h/2?socket_timeout=1&pool_size=4&family=6", "redis://h/2"),
        ("redis://h?database=2", "redis://h/2"),
        ("redis://h?DB=2&defaultDatabase=2", "redis://h/2"),
        ("redis+ssl://h?verifyPeer=FULL", "rediss://h"),
        ("redis+tls://h?skip_verify=false", "rediss://h"),
        ("redis://a:1?addr=b:2", "redis-cluster://a:1,b:2"),
        ("redis+sentinel://a:1,b:2/Main/3", sentinel),
        ("redis+sentinel://a:1,b:2/Main?db=3", sentinel),
        ("redis+sentinel://a:1,b:2/3?service_name=Main", sentinel),
        ("redis+sentinel://a:1,b:2/3?sentinel_master_name=Main", sentinel),
        ("redis://a:1/3?master_name=Main&addr=b:2", sentinel),
        ("redis+sentinel://:p@a/7/3", "redis-sentinel://:p@a/3#7"),
        (
            "redis-sentinel://:p@a?master_name=m&sentinel_username=u&sentinel_password=S",
            "redis-sentinel://:p@a?sentinelUsername=u&sentinelPassword=S#m",
        ),
        #[cfg(feature = "unix-sockets")]
        ("redis+socket:///a@b?virtual_host=2", "unix:///a@b?db=2"),
        #[cfg(feature = "unix-sockets")]
        ("redis-socket:///s?database=2", "socket:///s?db=2"),
    ] {
        assert_eq!(meaning(theirs), meaning(ours), "{theirs}");
    }
}

#[test]
fn other_forms_are_answered_with_ours_and_no_advice_moves_the_lock() {
    let plain = "host[:port][/database]";
    let sentinel = "[/database]?sentinelServiceName=NAME";
    for (url, advice) in [
        ("sentinel://:s3cret@a:1/2;sentinel://:s3cret@b:1/2", sentinel),
        ("redis://:s3cret@a:1/2?master_name=m", sentinel),
        ("redis://a:1/2?master_name=m&password=s3cret", "user:password@"),
        ("a:1,b:1,serviceName=m,password=s3cret", sentinel),
        ("redis+sentinel://a/2/m", sentinel),
        ("redis+sentinel://a/256#m", sentinel),
        ("redis+sentinel://a/m#n", sentinel),
        ("redis+sentinel://a/db2?sentinelServiceName=m", "contradicts"),
        ("redis+sentinel://u:1/s3cret@a", "percent-encode"),
        ("redis+sentinel://u:1/s3cret/2@a", "percent-encode"),
        ("redis+sentinel://a/m?sentinel_password=a&s3cret=b", "%26"),
        ("h:6380,password=s3cret=,ssl=True,defaultDatabase=2", "`defaultDatabase` is the database"),
        ("redis://h:6380,password=a@s3cret", plain),
        ("redis://:s3cret@a:1,redis://:s3cret@b:2", "list of URLs"),
        #[cfg(feature = "unix-sockets")]
        ("unix:///s?pass=a&s3cret=b", "%26"),
        ("redis://h?dbindex=2", plain),
        ("redis://h?timeout=1;db=2", plain),
        ("redis://u:1?pool=s3cret@h", "percent-encode"),
        ("redis://h#?db=2", plain),
        ("redis://h/1?database=2", "other clients use"),
        ("redis://h?keyPrefix=s3cret", "key prefix"),
        ("rediss://h?ssl_ca_certs=s3cret", "certificates"),
        ("rediss://h/2#insecure", "cannot turn verification off"),
    ] {
        let error = error(url);
        assert!(error.contains(advice), "{url}: {error}");
        assert!(!error.contains("s3cret") && !error.contains("remove"), "{url}: {error}");
    }
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn every_spelling_gives_the_same_server_login_and_database(
        scheme in "(?i-u:redis://|valkey://|)",
        password in r"\PC{1,8}",
        (port, database) in (1_u16.., any::<u8>()),
        (before, quote, slash, after) in ("\u{feff}?[ \t]?", "[\"']?", "/?", " ?\r?\n?"),
    ) {
        let encoded = percent_encoding::utf8_percent_encode(&password, percent_encoding::NON_ALPHANUMERIC);
        let url = format!("{before}{quote}{scheme}u:{encoded}@h:{port}/{database}{slash}{quote}{after}");
        let config = parse(&url).unwrap().config;
        prop_assert_eq!(config.server, ServerConfig::new_centralized("h", port));
        prop_assert_eq!((config.password, config.database), (Some(password), Some(database)));
    }

    #[test]
    fn a_password_with_a_delimiter_is_never_misread(login in "u?:[a1@,:]{0,3}[/?#][a1@,:/?#=]{0,3}") {
        let error = error(&format!("redis://{login}@h:1"));
        prop_assert!(error.contains("percent-encode"), "{}", error);
    }

    /// fred's parser is the reference for URLs without parameters.
    #[test]
    fn a_url_without_parameters_means_what_it_means_to_fred(
        url in r"redis://([a-z]{0,3}(:[a-z0-9%:@+ é]{0,6})?@)?([a-zA-Z0-9._-]{1,5}|\[::1\])(:[0-9]{0,5})?(/[0-9]{0,3})?",
    ) {
        let parts = |config: Config| (config.server, config.username, config.password, config.database);
        let ours = parse(&url).ok().map(|parsed| parts(parsed.config));
        prop_assert_eq!(ours, Config::from_url_centralized(&url).ok().map(parts));
    }

    #[cfg(all(unix, feature = "unix-sockets"))]
    #[test]
    fn a_url_of_redis_rs_means_what_it_means_there(
        start in prop_oneof![
            r"(redis|valkey)://(u?:(p|\+|%2F|@){1,3}@)?h(:7)?(/|/3|/12/)?\?",
            r"(redis\+|valkey\+)?unix:(//|//localhost)?/(s|%20|\+){1,3}\?(db=3&)?(user=u\+?&)?(pass=(P|\+|%2B|%26|@|=){1,3}&)?",
        ],
        options in "(protocol=(resp)?[23])?",
    ) {
        let url = format!("{start}{options}");
        let ours = parse(&url).unwrap().config;
        let theirs = url.parse::<redis::ConnectionInfo>().unwrap();
        let server = match theirs.addr().clone() {
            redis::ConnectionAddr::Tcp(host, port) => ServerConfig::new_centralized(host, port),
            path => socket(&path.to_string()).unwrap(),
        };
        let theirs = theirs.redis_settings();
        prop_assert_eq!((ours.server, i64::from(ours.database.unwrap_or(0))), (server, theirs.db()));
        prop_assert_eq!((ours.username.as_deref(), ours.password.as_deref()), (theirs.username(), theirs.password()));
    }

    #[test]
    fn no_input_panics(url in r"(redis://|rediss://|redis-sentinel://|unix://|/)?([:/@?#&=%,\[\] é1a]|db|ssl|node){0,12}") {
        let _ = parse(&url);
    }
}
