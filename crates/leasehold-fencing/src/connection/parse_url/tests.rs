//! Compares this parser with that of the lock client.

use fred::types::config::{Config, ServerConfig};
use leasehold::ConnectionInfo;

use self::Reading::{FirstHostOnly, Refused, Same};
use super::parse_url;

/// How a fence reads a URL.
enum Reading {
    Same,
    /// The lock client reads further hosts or a topology from the parameters. The fence ignores those.
    FirstHostOnly,
    /// The error contains this advice.
    Refused(&'static str),
}

/// Every form and parameter that the lock client accepts.
const URLS: &[(&str, Reading)] = &[
    // Servers and schemes
    ("redis://h", Same),
    ("valkey://u:secret@h:7/3", Same),
    (" REDIS://u:secret,%2F@h/\n", Same),
    ("rediss://:secret@h/2", Same),
    ("valkeys://h", Same),
    ("redis://[::1]:7", Same),
    ("rediss://[::1]", Same),
    ("h:7", Refused("scheme is unknown")),
    ("redis+ssl://h", Refused("scheme is unknown")),
    ("redis+tls://h", Refused("scheme is unknown")),
    ("redis+cluster://h", Refused("scheme is unknown")),
    ("valkey+sentinel://h/m", Refused("scheme is unknown")),
    ("127.0.0.1:7", Refused("write redis")),
    ("'redis://h'", Refused("write redis")),
    ("\u{feff}redis://h", Refused("write redis")),
    ("redis://h/3/", Refused("write redis")),
    ("redis-ssl://h", Refused("write redis")),
    ("redis-tls://h", Refused("write redis")),
    ("rediss+cluster://h", Refused("write redis")),
    ("a:1,b:2", Refused("write redis")),
    ("u:secret@h:7", Refused("write redis")),
    ("\"redis://h\"", Refused("write redis")),
    ("redis://h//2", Refused("write redis")),
    // Databases
    ("redis://h?db=0", Same),
    ("redis://h/2?db=2&database=2", Same),
    ("redis://:secret@h?db=2", Refused("in the path")),
    ("redis://:secret@h?DB=2", Refused("in the path")),
    ("redis://:secret@h?%64b=2", Refused("in the path")),
    ("redis://:secret@h?database=2", Refused("in the path")),
    ("redis://:secret@h?defaultDatabase=2", Refused("in the path")),
    ("redis://:secret@h?default-database=2", Refused("in the path")),
    ("redis://:secret@h?virtual_host=2", Refused("in the path")),
    ("redis-sentinel://h?sentinelServiceName=m&database=2", Refused("in the path")),
    ("redis-cluster://h/2", Refused("redis_fence")),
    ("redis-cluster://h?database=2", Refused("redis_fence")),
    // TLS
    ("redis://h?ssl=False&tls=no&ssl=0&skip_verify=false", Same),
    ("rediss://h?ssl=true&ssl_cert_reqs=required&ssl_check_hostname=true&verifyPeer=FULL", Same),
    ("redis://:secret@h?ssl=true", Refused("write rediss://")),
    ("redis://:secret@h?TLS=yes", Refused("write rediss://")),
    ("redis://:secret@h?_ssl=1", Refused("write rediss://")),
    // Clusters
    ("redis-cluster://a:1,b:2", Same),
    ("redis-cluster://a,b/0", Same),
    ("rediss-cluster://u:secret,@[::1],[::2]:2, c\n", Same),
    ("valkey-cluster://a,b?node=c:3", Same),
    ("redis-cluster://a?node=b", Refused("host:port")),
    ("redis://a:1,b:2", Refused("-cluster://")),
    ("redis-cluster://a?addr=b:2", FirstHostOnly),
    ("redis://a?node=b:2", FirstHostOnly),
    ("redis://a?topology=cluster", FirstHostOnly),
    ("valkeys-cluster://a,b", Same),
    ("redis-cluster://a?node=[::1]:2", Refused("host:port,host:port")),
    ("redis-cluster://a,b?ssl=true", Refused("rediss-cluster://")),
    // Sentinels
    ("valkeys-sentinel://a,b?sentinelServiceName=m", Same),
    ("valkey-sentinel://a?sentinelServiceName=m&addr=b", FirstHostOnly),
    ("redis-sentinel://a,b,c:3?sentinelServiceName=m", Same),
    ("rediss-sentinel://u:secret@a:1,[::1]/2?sentinelServiceName=a%2Bb&node=c:3", Same),
    ("redis-sentinel://a?sentinelServiceName=m&master_name=m#m", Same),
    ("redis-sentinel://a?sentinelServiceName=m&sentinelUsername=u&sentinelPassword=secret", Same),
    ("redis://a?master_name=m", Refused("sentinelServiceName=NAME")),
    ("redis-sentinel://a?master_name=m", Refused("sentinelServiceName=NAME")),
    ("redis-sentinel://a?sentinelServiceName=a+b", Refused("sentinelServiceName=NAME")),
    ("redis-sentinel://a#m", Refused("sentinelServiceName=NAME")),
    ("redis-sentinel://a/m", Refused("sentinelServiceName=NAME")),
    ("redis-sentinel://a/m/2", Refused("sentinelServiceName=NAME")),
    ("redis://a?topology=sentinel&sentinelServiceName=m", Refused("sentinelServiceName=NAME")),
    ("redis://a?topology=sentinel&sentinelMasterId=m", Refused("sentinelServiceName=NAME")),
    ("redis://a?topology=sentinel&sentinel_master_name=m", Refused("sentinelServiceName=NAME")),
    ("redis://a?topology=sentinel&service_name=m", Refused("sentinelServiceName=NAME")),
    // Sockets
    ("redis+unix:///a,b", Same),
    ("redis+unix:/s?user=&pass=", Same),
    ("valkey+unix://u:secret@localhost/s?user=u&pass=secret", Same),
    ("redis+unix:///s?user=u", Refused("user:password@")),
    ("redis+unix:///s?pass=secret", Refused("user:password@")),
    ("redis+unix:///s?virtual_host=2", Refused("`Config`")),
    ("redis+unix:///a%20b", Refused("`Config`")),
    ("/s", Refused("write redis")),
    ("unix:///s", Refused("scheme is unknown")),
    ("unix:/s", Refused("scheme is unknown")),
    ("socket:///s", Refused("scheme is unknown")),
    ("redis-socket:///s", Refused("scheme is unknown")),
    ("redis-unix:///s", Refused("redis+unix://")),
    ("redis+socket:///s", Refused("redis+unix://")),
    // Parameters that select nothing
    ("redis://h?topology=auto&replicas=1&protocol=resp3", Same),
    ("redis://h?topology=standalone", Same),
    ("redis://h?topology=proxy", Same),
    ("redis://h?ssl_handshake_timeout=1&max_retries=1&pool_size=1&max_idle_conns=1&max_connections=1", Same),
    ("redis://h?keepalive=1&health_check_interval=1&client_name=a&family=6&decode_responses=true", Same),
];

/// Returns the kind of deployment, and where it is.
fn deployment(mut server: ServerConfig) -> ServerConfig {
    if let ServerConfig::Clustered { hosts, .. } | ServerConfig::Sentinel { hosts, .. } = &mut server {
        hosts.sort();
    }
    server
}

fn session(config: &Config) -> (Option<&str>, &str, u8, bool) {
    let password = config.password.as_deref().unwrap_or_default();
    (config.username.as_deref(), password, config.database.unwrap_or(0), config.uses_tls())
}

#[track_caller]
fn assert_refused(url: &str, advice: &str) {
    let error = parse_url(url).err().unwrap_or_else(|| panic!("{url} was accepted")).to_string();
    assert!(error.contains(advice) && !error.contains("secret"), "{url}: {error}");
}

#[test]
fn a_url_of_the_lock_client_means_the_same_or_is_refused() {
    for (url, reading) in URLS {
        let locks = ConnectionInfo::from_url(url).unwrap_or_else(|error| panic!("{url}: {error}"));
        if let Refused(advice) = reading {
            assert_refused(url, advice);
            continue;
        }
        let locks = locks.to_fred_config().unwrap();
        let fence = parse_url(url).unwrap_or_else(|error| panic!("{url}: {error}"));
        assert_eq!(session(&fence), session(&locks), "{url}");
        if let FirstHostOnly = reading {
            assert_eq!(fence.server.hosts(), locks.server.hosts()[..1], "{url}");
        } else {
            assert_eq!(deployment(fence.server), deployment(locks.server), "{url}");
        }
    }
}

#[test]
fn a_url_that_contradicts_itself_is_refused_by_both() {
    for (url, advice) in [
        ("redis://:secret@h?ssl_cert_reqs=required", "rediss://"),
        ("redis://:secret@h?ssl_cert_reqs=none", "rediss://"),
        ("redis://:secret@h?ssl-check-hostname=true", "rediss://"),
        ("redis://:secret@h?verifyPeer=FULL", "rediss://"),
        ("redis://:secret@h?ssl_ca_certs=ca.pem", "rediss://"),
        ("redis://:secret@h?tls_server_name=h", "rediss://"),
        ("redis-cluster://a:1,redis://b", "host:port,host:port"),
        ("redis://h?db=", "in the path"),
        ("redis://h/2?db=0", "in the path"),
        ("redis://h?password=secret", "user:password@"),
        ("redis://u:secret@h?username=v", "user:password@"),
        ("redis-sentinel://a?sentinelServiceName=m&sentinelServiceName=n", "NAME"),
        ("redis-cluster://a,", "host:port,host:port"),
        ("redis-cluster://a:1,password=secret,ssl=true", "host:port,host:port"),
    ] {
        assert!(ConnectionInfo::from_url(url).is_err(), "{url}");
        assert_refused(url, advice);
    }
}

#[test]
fn a_refused_database_gets_the_advice_for_its_kind_of_server() {
    for (url, advice) in [
        ("redis://h?database=2", "in the path"),
        ("redis+unix:///s?database=2", "in a `Config`"),
        ("redis-sentinel://h?sentinelServiceName=m&database=2", "in the path"),
        ("redis-cluster://h?database=2", "`Client::redis_fence`"),
        ("redis-cluster://h/2", "`Client::redis_fence`"),
    ] {
        assert_refused(url, advice);
    }
}

#[test]
fn other_parameters_are_ignored() {
    let config =
        parse_url("redis://h/2?keyPrefix=a&verbose&username=default&password=&sslmode=disable").unwrap();
    assert_eq!(session(&config), (None, "", 2, false));
    assert!(!parse_url("redis://h?ssl=false&ssl_cert_reqs=none").unwrap().uses_tls());
}
