//! Refuses the parameters that select something for the lock client, but that fred ignores.

use fred::types::config::{Config, ServerConfig};
use url::{Url, form_urlencoded};

pub(super) const SENTINEL_FORM: &str =
    "write redis[s]-sentinel://[user:password@]host:port,host:port[/database]?sentinelServiceName=NAME";

const NO_LOGIN: &str =
    "a parameter cannot set the login; write user:password@ before the host, which is localhost for a socket";

const NO_TLS: &str = "a parameter implies TLS, but the scheme has none; write rediss://, rediss-cluster:// or \
                      rediss-sentinel://, or remove the parameter if the server has no TLS";

/// Fails if a parameter of `url` contradicts `config`, which is fred's reading of it.
pub(super) fn check(url: &Url, config: &Config) -> Result<(), String> {
    // Unlike fred, the lock client does not read `+` in a primary's name as a space.
    let query = url.query().unwrap_or_default().replace('+', "%2B");
    let parameters = form_urlencoded::parse(query.as_bytes())
        .map(|(name, value)| (name.replace(['_', '-'], "").to_ascii_lowercase(), value));
    // A template may keep its TLS settings beside `ssl=false`.
    let has_switch = parameters.clone().any(|(name, _)| is_tls_switch(&name));
    for (name, value) in parameters {
        let implies_tls =
            if is_tls_switch(&name) { !is_off(&value) } else { !has_switch && is_tls_setting(&name, &value) };
        if implies_tls && !config.uses_tls() {
            return Err(NO_TLS.to_owned());
        }
        check_selection(&name, &value, config)?;
    }
    Ok(())
}

fn is_tls_switch(name: &str) -> bool {
    matches!(name, "ssl" | "tls" | "usessl" | "usetls")
}

fn is_off(value: &str) -> bool {
    matches!(&*value.to_ascii_lowercase(), "false" | "no" | "0" | "off" | "disable")
}

fn is_tls_setting(name: &str, value: &str) -> bool {
    match name {
        _ if value.is_empty() => false,
        // Turning verification off still leaves the connection encrypted.
        "sslcertreqs" | "sslcheckhostname" | "verifypeer" => true,
        // The lock client ignores every timeout.
        _ if name.contains("timeout") => false,
        _ => (name.starts_with("ssl") || name.starts_with("tls") || name == "skipverify") && !is_off(value),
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
        _ if value.is_empty() => Ok(()),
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

/// Returns the remedy for a database that fred would ignore.
pub(super) fn database_advice(server: &ServerConfig) -> &'static str {
    if server.is_clustered() {
        "use `Client::redis_fence` of leasehold on Valkey, because fred uses only database 0 of a cluster"
    } else if server.is_unix_socket() {
        "put the database in a `Config` for `connect`"
    } else {
        "put the database in the path, as in redis://host/1"
    }
}
