//! Lists of hosts and IPv6 addresses, which fred's parser does not support.

use fred::types::config::{Server, ServerConfig};
use url::Url;

const CLUSTER_PORT: u16 = 6379;
const SENTINEL_PORT: u16 = 26379;

/// Returns the URL with only its first host, and its further hosts.
pub(super) fn split(url: &str) -> (String, Vec<&str>) {
    let Some((scheme, rest)) = url.split_once("://") else { return (url.to_owned(), Vec::new()) };
    let (authority, tail) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
    // A password may contain a comma.
    let (login, list) = authority.split_at(authority.rfind('@').map_or(0, |at| at + 1));
    let mut hosts = list.split(',');
    let first = hosts.next().unwrap_or_default();
    (format!("{scheme}://{login}{first}{tail}"), hosts.collect())
}

/// Adds the `further` hosts to fred's result, and makes its IPv6 addresses valid names for TLS.
pub(super) fn complete(config: &mut ServerConfig, further: &[&str]) -> Result<(), &'static str> {
    if let ServerConfig::Centralized { server } = config {
        remove_brackets(server);
    }
    #[allow(
        clippy::match_wildcard_for_single_variants,
        reason = "a feature of fred adds a variant for sockets"
    )]
    let (hosts, default_port) = match config {
        ServerConfig::Clustered { hosts, .. } => (hosts, CLUSTER_PORT),
        ServerConfig::Sentinel { hosts, .. } => (hosts, SENTINEL_PORT),
        _ if further.is_empty() => return Ok(()),
        _ => return Err("a list of hosts needs redis[s]-cluster:// or redis[s]-sentinel://"),
    };
    for host in further {
        hosts.push(
            parse(host, default_port).ok_or("a host in the list is invalid; write host:port,host:port")?,
        );
    }
    hosts.iter_mut().for_each(remove_brackets);
    Ok(())
}

fn parse(host: &str, default_port: u16) -> Option<Server> {
    // .NET's clients put options such as `ssl=true` and `password=…` into this list. A list of URLs leaves
    // the second one's `redis:` in it.
    if host.contains('=') || host.ends_with(':') {
        return None;
    }
    let url = Url::parse(&format!("redis://{}", host.trim())).ok()?;
    Some(Server::new(url.host_str()?, url.port().unwrap_or(default_port)))
}

fn remove_brackets(server: &mut Server) {
    server.host = server.host.trim_matches(['[', ']']).into();
}
