use super::*;

/// fred's defaults differ, and the guarantees depend on these settings.
#[test]
fn fred_neither_resends_nor_reconnects() {
    let config = crate::backend::Endpoint::from_url("redis://u:a%20b@h").unwrap().config().unwrap();
    let client = build_client(&config, Duration::from_secs(1)).unwrap();
    assert!(!client.has_reconnect_policy());
    assert_eq!(client.client_config().password.as_deref(), Some("a b"));
    let connection = client.connection_config();
    assert_eq!(connection.max_command_attempts, 1);
    assert!(connection.reconnect_on_auth_error && connection.disable_cluster_health_check);
    assert!(connection.tcp.nodelay == Some(true) && connection.tcp.keepalive.is_some());
}
