use super::*;

#[test]
fn parses_standalone_urls() {
    for (url, address) in [
        ("redis://h", "h:6379"),
        ("valkey://h:7000/3", "h:7000"),
        ("redis://user:pa%2Fss@h:1", "h:1"),
        ("redis://[::1]:7000", "[::1]:7000"),
    ] {
        assert_eq!(Endpoint::from_url(url).unwrap().address, address, "{url}");
    }
    let endpoint = Endpoint::from_url("redis://user:pa%2Fss@h:1/2").unwrap();
    assert_eq!(endpoint.config.password.as_deref(), Some("pa/ss"));
    assert_eq!(endpoint.config.database, Some(2));
    assert_eq!(Endpoint::from_url("redis://h?db=3").unwrap().config.database, Some(3));
    assert!(matches!(Endpoint::from_url("redis://h?shard=3"), Err(EndpointError::Parameter { .. })));
    let endpoint = endpoint.with_credentials(None, "other".to_owned());
    assert_eq!((endpoint.config.username, endpoint.config.password.as_deref()), (None, Some("other")));
}

#[test]
fn sentinels_get_only_their_own_login() {
    let login = |url| {
        let endpoint = Endpoint::from_url(url).unwrap();
        let config = endpoint.sentinel_at(&Address::new("s", 1)).config().unwrap();
        (config.username, config.password)
    };
    assert_eq!(login("redis-sentinel://u:p@s#m"), (None, None));
    assert_eq!(login("redis-sentinel://u:p@s?sentinelPassword=S%26#m"), (None, Some("S&".to_owned())));
}

#[test]
fn seeds_must_agree_with_the_first_url() {
    let add = |seed| Endpoint::from_url("redis://u:p@a").unwrap().with_seed(seed);
    for seed in ["b:1", "redis://u:p@b:1", "redis://a,b:1"] {
        assert_eq!(add(seed).unwrap().describe(), "a:6379, b:1", "{seed}");
    }
    for seed in
        ["redis://u:other@b", "redis://b/1", "rediss://b", "redis://b?replicas=1", "redis-sentinel://b"]
    {
        assert!(matches!(add(seed), Err(EndpointError::Inconsistent(_))), "{seed}");
    }
}

#[cfg(feature = "unix-sockets")]
#[test]
fn tls_through_a_socket_is_rejected() {
    assert!(matches!(Endpoint::from_url("rediss+unix:///run/r.sock"), Err(EndpointError::Malformed(_))));
}

#[test]
fn errors_and_debug_output_omit_the_password() {
    let bad = [
        "redis://u:s3cret@h:port",
        "redis://u:s3cret@",
        "redis://u:s3cret@h/x",
        "http://u:s3cret@h",
        "s3cret",
    ];
    for url in bad {
        let error = Endpoint::from_url(url).unwrap_err();
        assert!(!format!("{error} {error:?}").contains("s3cret"), "{url}");
    }
    let debug = format!("{:?}", Endpoint::from_url("redis://u:s3cret@h").unwrap());
    assert!(debug.contains("h:6379") && !debug.contains("s3cret"), "{debug}");
}

#[cfg(not(any(feature = "tls-aws-lc", feature = "tls-ring")))]
#[test]
fn tls_names_its_feature() {
    for url in ["rediss://h", "redis://h?ssl=true"] {
        let error = Endpoint::from_url(url).unwrap_err().to_string();
        assert!(error.contains("feature `tls`"), "{error}");
    }
}

#[cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))]
#[test]
fn a_pem_without_certificates_is_refused() {
    let endpoint = Endpoint::from_url("valkeys://u:p@h:7/1").unwrap();
    assert!(endpoint.tls.is_some() && endpoint.config.database == Some(1));
    assert!(matches!(endpoint.with_ca(b"nothing"), Err(EndpointError::Tls(_))));
    let plain = Endpoint::from_url("redis://h").unwrap();
    assert!(matches!(plain.with_ca(b""), Err(EndpointError::Tls(message)) if message.contains("rediss://")));
}

#[test]
fn unix_sockets_by_url_or_path() {
    for url in ["redis+unix:///run/r.sock", "unix:///run/r.sock", "/run/r.sock"] {
        match Endpoint::from_url(url) {
            Ok(endpoint) => assert_eq!(endpoint.address, "/run/r.sock", "{url}"),
            Err(error) => {
                assert!(matches!(error, EndpointError::NeedsFeature { feature: "`unix-sockets`", .. }));
            }
        }
    }
}

#[cfg(feature = "unix-sockets")]
#[test]
fn socket_path_and_database_are_decoded() {
    for (url, path, database) in [
        ("/run/my locks#1/r%20.sock", "/run/my locks#1/r%20.sock", None),
        ("redis+unix:///run/my%20locks/r.sock?db=3", "/run/my locks/r.sock", Some(3)),
        ("unix:///run/%C3%A4.sock", "/run/\u{e4}.sock", None),
        ("unix:///run/100%.sock", "/run/100%.sock", None),
        ("redis+unix://u:p@placeholder/run/redis@main.sock", "/run/redis@main.sock", None),
    ] {
        let endpoint = Endpoint::from_url(url).unwrap();
        assert_eq!((endpoint.address.as_str(), endpoint.config.database), (path, database), "{url}");
    }
    for bad in ["unix:///r.sock?db=x", "unix:///r.sock?shard=3", "unix:///r.sock?ssl=true", "/r.sock?db=1"] {
        assert!(Endpoint::from_url(bad).is_err(), "{bad}");
    }
}

#[test]
fn reads_the_configuration_of_a_fred_client() {
    let config = Config::from_url("redis://u:p@h:7").unwrap();
    let client = fred::types::Builder::from_config(config).build().unwrap();
    assert_eq!(Endpoint::from_client(&client).address, "h:7");
    let config = Config::from_url("redis-cluster://h:7").unwrap();
    let client = fred::types::Builder::from_config(config).build().unwrap();
    assert_eq!(Endpoint::from_client(&client).route.topology, Topology::Cluster);
}

#[test]
fn loopback_addresses_and_unix_sockets_are_local() {
    for (url, resolved, is_local) in [
        ("redis://127.0.0.2", None, true),
        ("redis://[::1]", None, true),
        ("redis://[::ffff:127.0.0.1]", None, true),
        ("redis://0.0.0.0", None, true),
        ("redis://localhost", Some("127.0.0.1:6379"), true),
        #[cfg(unix)]
        ("unix:///run/redis.sock", None, true),
        ("redis://10.0.0.1", None, false),
        ("redis://redis", Some("172.17.0.2:6379"), false),
    ] {
        let resolved = resolved.map(|address| address.parse().unwrap());
        assert_eq!(Endpoint::from_url(url).unwrap().is_local(resolved), is_local, "{url}");
    }
}
