//! Refuses the parameters that select something for the lock client, but that fred has ignored.

use fred::types::config::{Config, ServerConfig};
use url::{Url, form_urlencoded};

pub(super) const SENTINEL_FORM: &str =
    "write redis[s]-sentinel://[user:password@]host:port,host:port[/database]?sentinelServiceName=NAME";

pub(super) const NO_DATABASE_IN_CLUSTER: &str =
    "fred uses only database 0 of a cluster; for another one, use `Client::redis_fence` of leasehold";

const NO_LOGIN: &str =
    "a parameter cannot set the login; write user:password@ before the host, which is localhost for a socket";

const NO_TLS: &str = "a parameter implies TLS, but the scheme has none; write rediss://, rediss-cluster:// or \
                      rediss-sentinel://";

/// Fails if a parameter of `url` contradicts `config`, which is fred's reading of it.
pub(super) fn check(url: &Url, config: &Config) -> Result<(), String> {
    // Unlike fred, the lock client does not read `+` as a space.
    let query = url.query().unwrap_or_default().replace('+', "%2B");
    for (name, value) in form_urlencoded::parse(query.as_bytes()) {
        let name = name.replace(['_', '-'], "").to_ascii_lowercase();
        if implies_tls(&name, &value) && !config.uses_tls() {
            return Err(NO_TLS.to_owned());
        }
        if !value.is_empty() {
            check_selection(&name, &value, config)?;
        }
    }
    Ok(())
}

fn implies_tls(name: &str, value: &str) -> bool {
    let is_off = matches!(&*value.to_ascii_lowercase(), "false" | "no" | "0" | "off" | "disable");
    match name {
        // Turning verification off still leaves the connection encrypted.
        "sslcertreqs" | "sslcheckhostname" | "verifypeer" => true,
        "ssl" | "tls" | "usessl" | "usetls" | "sslmode" | "skipverify" => !is_off,
        // A certificate or a key, as in `ssl_ca_certs`.
        _ => {
            let setting = name.strip_prefix("ssl").or(name.strip_prefix("tls")).unwrap_or_default();
            ["ca", "cert", "key"].iter().any(|file| setting.starts_with(file)) && !value.is_empty()
        }
    }
}

/// Checks a parameter that may select the database, the login or a Sentinel's primary.
fn check_selection(name: &str, value: &str, config: &Config) -> Result<(), String> {
    let primary = match &config.server {
        ServerConfig::Sentinel { service_name, .. } => Some(service_name.as_str()),
        _ => None,
    };
    match name {
        "db" | "database" | "defaultdatabase" | "virtualhost"
            if value.parse() != Ok(config.database.unwrap_or(0)) =>
        {
            Err(format!("a parameter cannot select the database; {}", database_advice(&config.server)))
        }
        "user" | "username" if value != config.username.as_deref().unwrap_or("default") => {
            Err(NO_LOGIN.to_owned())
        }
        "pass" | "password" if Some(value) != config.password.as_deref() => Err(NO_LOGIN.to_owned()),
        "mastername" | "servicename" | "sentinelservicename" | "sentinelmasterid" | "sentinelmastername"
            if Some(value) != primary =>
        {
            Err(format!(
                "a parameter names a primary that fred would not use; {SENTINEL_FORM}, with %2B for a plus sign"
            ))
        }
        _ => Ok(()),
    }
}

fn database_advice(server: &ServerConfig) -> &'static str {
    if server.is_clustered() {
        NO_DATABASE_IN_CLUSTER
    } else if server.is_unix_socket() {
        "for a socket, pass it to `connect` in a `Config`"
    } else {
        "put it in the path, as in redis://host/1"
    }
}
