//! The warning about a systemd unit that expects the job to be its main process.

use leasehold_testkit::Server;

use crate::support::{execute, wrapper};

/// Runs a job with `variables`, in which `$$` is the command's PID, and returns the log.
async fn log_with(server: &Server, variables: &str) -> String {
    let script = format!(r#"exec env -u NOTIFY_SOCKET {variables} "$LEASEHOLD" run a echo ran"#);
    let output = execute(&mut wrapper(server, &["sh", "-c", &script])).await;
    assert_eq!((output.code, &*output.out), (Some(0), "ran\n"), "{variables}: {output:?}");
    output.err
}

#[tokio::test]
async fn a_feature_of_the_main_process_causes_one_warning() {
    let server = Server::start().await;
    for (variables, named) in [
        ("WATCHDOG_PID=$$", "WATCHDOG_PID"),
        ("LISTEN_PID=$$", "LISTEN_PID"),
        ("NOTIFY_SOCKET=/nonexistent SYSTEMD_EXEC_PID=$$", "NOTIFY_SOCKET"),
        ("NOTIFY_SOCKET=/nonexistent SYSTEMD_EXEC_PID=$$ WATCHDOG_PID=$$ LISTEN_PID=$$", "WATCHDOG_PID"),
    ] {
        let log = log_with(&server, variables).await;
        assert_eq!(log.matches("systemd has set").count(), 1, "{variables}: {log}");
        assert!(log.contains(named) && log.contains("Type=exec"), "{variables}: {log}");
    }
}

#[tokio::test]
async fn an_ordinary_unit_and_a_child_of_a_notifying_service_are_silent() {
    let server = Server::start().await;
    for variables in [
        "SYSTEMD_EXEC_PID=$$",
        "NOTIFY_SOCKET=/nonexistent SYSTEMD_EXEC_PID=$PPID WATCHDOG_PID=$PPID LISTEN_PID=$PPID",
        "NOTIFY_SOCKET=/nonexistent WATCHDOG_PID= LISTEN_PID=none",
    ] {
        let log = log_with(&server, variables).await;
        assert!(!log.contains("systemd"), "{variables}: {log}");
    }
}
