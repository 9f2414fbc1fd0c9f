//! The redirection `&>`, which some shells read as `&` and `>`.

use std::os::unix::fs::symlink;

use leasehold_testkit::Server;

use crate::support::{Output, execute, leasehold, temp_dir};

/// Runs a job on a machine whose `sh` is `shell`.
async fn run(server: &Server, test: &str, shell: &str, job: &[&str]) -> Output {
    let dir = temp_dir(&format!("shell-line-{test}"));
    symlink(format!("/bin/{shell}"), dir.join("sh")).unwrap();
    let mut command = leasehold(server, &["-q", "run", "a"]);
    execute(command.args(job).env("PATH", format!("{}:/usr/bin:/bin", dir.display())).current_dir(dir)).await
}

#[tokio::test]
async fn the_redirection_is_refused_only_if_sh_lacks_it() {
    let server = Server::start().await;
    for job in [
        &["-c", "echo ran; false &> log"][..],
        &["-c", "echo ran; false&>>log"],
        &["-c", r#"echo ran; false "$(echo "it's")" a#b &> log"#],
        &["--", "sh", "-c", "echo ran; false &> log"],
    ] {
        let refused = run(&server, "refused", "dash", job).await;
        assert_eq!((refused.code, &*refused.out), (Some(64), ""), "{job:?}: {refused:?}");
        assert!(refused.err.contains("`> log 2>&1`"), "{refused:?}");
        let failed = run(&server, "refused", "bash", job).await;
        assert_eq!((failed.code, &*failed.out), (Some(1), "ran\n"), "{job:?}: {failed:?}");
    }
}

#[tokio::test]
async fn other_uses_of_its_characters_run_once() {
    let server = Server::start().await;
    for line in [
        "true > log 2>&1",
        "true '&>' \"&>\"",
        r"true \&> log",
        "true &&> log",
        "true & >log",
        "true # &> log",
        r#"true "$(echo "&>")" ${unset:-&>}"#,
        "true <<END\n&> log\nEND",
        "bash -c 'true &> log'",
    ] {
        let line = format!("echo ran >> count; {line}\ncat count");
        let output = run(&server, "accepted", "dash", &["-c", &line]).await;
        assert_eq!((output.code, &*output.out), (Some(0), "ran\n"), "{line}: {output:?}");
    }
    let output = run(&server, "accepted", "dash", &["-c", "if '&>'"]).await;
    assert!(output.err.contains("Syntax error"), "{output:?}");
}
