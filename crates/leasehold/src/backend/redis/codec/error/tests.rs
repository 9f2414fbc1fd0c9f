use super::*;

fn decoder() -> ErrorDecoder {
    ErrorDecoder {
        address: "db:6379".to_owned(),
        prefix: "app:".to_owned(),
        uses_tls: false,
        version: Arc::default(),
        loading: Arc::default(),
    }
}

#[test]
fn error_code_selects_the_kind() {
    for (reply, kind, may_have_run) in [
        ("LOADING Redis is loading the dataset in memory", Refusing, false),
        ("READONLY You can't write against a read only replica. script: abc", Refusing, false),
        ("MISCONF Redis is configured to save RDB snapshots", Refusing, false),
        ("NOREPLICAS Not enough good replicas to write.", Refusing, false),
        ("BUSY Redis is busy running a script.", Refusing, false),
        ("OOM command not allowed when used memory > 'maxmemory'.", OutOfMemory, false),
        ("NOPERM this user has no permissions to run the 'evalsha' command", Denied, false),
        ("NOPERM ACL failure in script: no permissions", Denied, true),
        ("NOAUTH Authentication required.", Denied, true),
        ("WRONGTYPE {a}:queue is not a sorted set", WrongType, false),
        ("COUNTER {a}:fence is out of range", BadCounter, true),
        ("ABSURD mark 9007199254740991", TokenOutOfRange, false),
        ("ERR max number of clients reached", Unavailable, false),
        ("ERR max concurrent connections exceeded", Unavailable, false),
        ("CLUSTERDOWN Hash slot not served", Refusing, true),
        ("unsupported command 'SUBSCRIBE'", Protocol, false),
        (
            "ERR running script (call to f_01): @user_script:1: Invalid argument: WRONGTYPE no",
            WrongType,
            false,
        ),
        ("ERR DB index is out of range", Unsupported, false),
        ("MOVED 3999 127.0.0.1:6381", Unsupported, false),
        ("ERR The user executing the script can't run this command or subcommand", Denied, true),
        ("ERR user_script:3: attempt to index a nil value", Protocol, true),
    ] {
        let error = decoder().reply(reply).unwrap();
        assert_eq!((error.kind, error.may_have_run), (kind, may_have_run), "{reply}");
    }
    assert!(decoder().reply("Connection closed.").is_none());
    assert!(decoder().reply("").is_none());
}

#[test]
fn server_error_table_matches_the_docs() {
    let docs = include_str!("../../../../../../../docs/internals/faults.md");
    let (_, docs) = docs.split_once("## Server errors\n").unwrap();
    let rows: Vec<_> = docs.lines().filter(|line| line.starts_with("| `")).collect();
    assert_eq!(rows.len(), SERVER_ERRORS.len());
    for (row, (code, ..)) in rows.into_iter().zip(SERVER_ERRORS) {
        let error = decoder().reply(&format!("{code} and more")).unwrap();
        let yes_or_no = |flag| if flag { "yes" } else { "no" };
        let retried = yes_or_no(error.is_temporary());
        let changed = yes_or_no(error.may_have_run);
        let kind = crate::Error::from(error).kind();
        assert!(row.starts_with(&format!("| `{code}` | `{kind:?}` | {retried} | {changed} |")), "{row}");
    }
}

#[test]
fn permission_error_includes_the_acl_rule() {
    let error = decoder().reply("NOPERM this user has no permissions to run the 'evalsha' command").unwrap();
    assert!(error.message.contains("~app:* ~{app:* &app:push:* +evalsha"), "{error}");
    let error = decoder().reply("NOAUTH Authentication required.").unwrap();
    assert!(!error.message.contains("app:"), "a rule does not help without a login: {error}");
}

#[test]
fn error_of_a_node_that_fails_every_script_names_the_restart() {
    for reply in [
        "ERR Attempted to access a non local key in a cluster node script: on @user_script:1.",
        "ERR Command 'get' in script attempted to access keys that don't hash to the same slot script: 1f, on @user_script:1.",
    ] {
        let error = decoder().reply(reply).unwrap();
        assert!(error.message.contains("restart that node"), "{error}");
    }
}

#[test]
fn only_replica_errors_are_demotions() {
    assert!(is_demotion("READONLY no writes") && is_demotion("MASTERDOWN no link"));
    assert!(!is_demotion("LOADING"));
}

#[test]
fn command_may_have_run_unless_it_was_never_sent() {
    assert!(!decoder().command(&Error::new(ErrorKind::Unknown, "Client is not initialized.")).may_have_run);
    for kind in [ErrorKind::IO, ErrorKind::Canceled, ErrorKind::Timeout, ErrorKind::Unknown] {
        assert!(decoder().command(&Error::new(kind, "x")).may_have_run);
    }
}

#[test]
fn classifies_the_errors_of_fred() {
    let kind = |kind, details: &'static str| decoder().connect(&Error::new(kind, details)).kind;
    assert_eq!(kind(ErrorKind::Auth, "x"), Denied);
    assert_eq!(kind(ErrorKind::Parse, "x"), Protocol);
    assert_eq!(kind(ErrorKind::Protocol, "x"), Protocol);
    assert_eq!(kind(ErrorKind::Protocol, CLOSED_DURING_LOGIN), Unavailable);
}

#[test]
fn failed_dns_lookup_is_explained() {
    // The standard library reports a failure of `getaddrinfo` in this form.
    let lookup = std::io::Error::other("failed to lookup address information: Name or service not known");
    assert_eq!(
        decoder().connect(&lookup.into()).message,
        "cannot connect to db:6379: the host name cannot be resolved; check the URL and DNS"
    );
}

#[test]
fn unrecognised_io_errors_show_no_debug_syntax() {
    let message = |error: std::io::Error| decoder().command(&error.into()).message;
    assert_eq!(message(std::io::Error::other("odd")), "the connection to db:6379 was lost: network error");
    let eof = std::io::ErrorKind::UnexpectedEof.into();
    assert_eq!(message(eof), "the connection to db:6379 was lost: connection closed");
}

#[test]
fn echoed_credentials_and_script_locations_are_removed() {
    let error = decoder().reply("ERR unknown command 'AUTH', with args beginning with: 's3cret'").unwrap();
    assert_eq!(error.message, "db:6379 returned an error: unknown command 'AUTH'");
    let error = decoder().reply("ERR overflow script: 0123abcd, on @user_script:12.").unwrap();
    assert_eq!(error.message, "db:6379 returned an error: overflow");
}

#[test]
fn script_errors_of_redis_6_are_unwrapped() {
    let raised = "ERR Error running script (call to f_0123abcd): @user_script:7: ";
    for (inner, kind, may_have_run) in [
        ("@user_script: 7: -READONLY You can't write against a read only replica.  ", Refusing, false),
        ("@user_script: 7: -OOM command not allowed when used memory > 'maxmemory'.  ", OutOfMemory, false),
        ("@user_script: 7: The user executing the script can't run this command or subcommand", Denied, true),
        ("@user_script: 7: Unknown Redis command called from Lua script", Protocol, true),
    ] {
        // A script raises the error or returns it.
        for reply in [format!("{raised}{inner}"), inner.to_owned()] {
            let error = decoder().reply(&reply).unwrap();
            assert_eq!((error.kind, error.may_have_run), (kind, may_have_run), "{reply}");
            assert!(!error.message.contains("user_script"), "{error}");
            assert_eq!(is_demotion(&reply), inner.contains("READONLY"), "{reply}");
        }
    }
    let error = decoder().reply(&format!("{raised}WRONGTYPE Operation against a key")).unwrap();
    assert_eq!(error.kind, WrongType);
}

#[test]
fn acl_rule_fits_the_reported_version() {
    let decoder = decoder();
    for (version, ending) in [("6.0.16", "+unlink"), ("7.2.4", "+waitaof"), ("unstable", "(6.0)")] {
        decoder.set_version(Some(version));
        let error = decoder.reply("NOPERM no").unwrap();
        assert!(error.message.ends_with(ending), "{version}: {error}");
    }
}
