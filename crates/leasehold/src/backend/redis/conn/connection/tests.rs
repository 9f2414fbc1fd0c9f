use super::*;

#[test]
fn malformed_run_id_is_ignored() {
    let run_id = |id: &str| run_id(&format!("run_id:{id}\r\n"));
    assert_eq!(run_id("00000000000000ff0123456789abcdef01234567"), Some(RunId(255)));
    for malformed in ["", "12", "not a number at all", "0000000000000000000"] {
        assert_eq!(run_id(malformed), None, "{malformed:?}");
    }
}

#[test]
fn old_servers_are_rejected_and_unknown_versions_accepted() {
    let reason =
        |version| unsupported_reason(&format!("redis_version:{version}\r\nredis_mode:standalone\r\n"));
    assert!(reason("5.0.14").unwrap().contains("5.0.14"));
    for version in ["6.0.16", "6.2.14", "7.0.15", "8.2.1", "", "unstable"] {
        assert_eq!(reason(version), None, "{version:?}");
    }
    assert_eq!(unsupported_reason(""), None);
    assert_eq!(unsupported_reason("kvrocks_version:2.14.0\r\nredis_version:4.0.0\r\n"), None);
    assert_eq!(unsupported_reason("redis_mode:cluster"), None);
    assert!(unsupported_reason("server_mode:sentinel").unwrap().contains("redis-sentinel://"));
}

#[test]
fn identity_needs_a_run_id_and_a_client_id() {
    let info = "redis_mode:standalone\r\nrun_id:abc\r\n";
    assert!(Identity::new(info, Some(1)).unwrap().standalone);
    assert!(!Identity::new("run_id:abc\r\n", Some(1)).unwrap().standalone);
    assert_eq!(Identity::new(info, None), None);
    assert_eq!(Identity::new("redis_mode:standalone\r\nrun_id:\r\n", Some(1)), None);
}
