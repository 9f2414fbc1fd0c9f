//! Arguments are read as they were meant, or refused with the cause.

use leasehold_testkit::Server;

use crate::support::{Output, client, execute, execute_with_short_wait, leasehold, read_until, temp_dir};

/// Runs the command with the arguments in `line`, which are separated by single spaces.
async fn call(server: &Server, line: &str) -> Output {
    execute(&mut leasehold(server, &line.split(' ').collect::<Vec<_>>())).await
}

async fn assert_usage_error(server: &Server, line: &str, cause: &str) {
    let output = call(server, line).await;
    assert!(output.code == Some(64) && output.err.contains(cause), "{line:?}: {output:?}");
}

#[tokio::test]
async fn the_options_of_flock_limit_the_wait() {
    let server = Server::start().await;
    let _guard = client(&server).await.lock("job").unwrap().acquire().await.unwrap();
    for line in [
        "run -w 0 job true",
        "run job -w 0 -- true",
        "run job --wait 0m true",
        "-q run --ttl 1m -xw 0.0 job -c true",
        "run job -w0 true",
        "run -x --nonblock job true",
        "acquire job --wait 0MS",
        "acquire -w 0 job",
        "wait job -w PT0S",
    ] {
        let output = call(&server, line).await;
        assert_eq!(output.code, Some(75), "{line}: {output:?}");
    }
    for line in ["run other -x --shared true", "run other -x --permits 2 true"] {
        assert_usage_error(&server, line, "cannot be used with").await;
    }
}

#[tokio::test]
async fn a_hold_time_that_looks_like_milliseconds_is_refused_from_every_source() {
    const ADVICE: &str = "add the unit s or ms";
    let server = Server::start().await;
    for line in [
        "run job --min-hold 60000 true",
        "run job --max-hold 60000 true",
        "run job --ttl 30000 true",
        "cron job @daily --max-hold 60000 true",
        "acquire job --ttl 30000",
        "renew hold --ttl 30000",
        "doctor --ttl 30000",
    ] {
        assert_usage_error(&server, line, ADVICE).await;
    }
    let file = temp_dir("milliseconds").join("leasehold.toml");
    std::fs::write(&file, "ttl = 30000").unwrap();
    for (variable, value, code) in
        [("LEASEHOLD_TTL", "30000", 64), ("LEASEHOLD_CONFIG", file.to_str().unwrap(), 78)]
    {
        let output = execute(leasehold(&server, &["run", "job", "true"]).env(variable, value)).await;
        assert!(output.code == Some(code) && output.err.contains(ADVICE), "{output:?}");
    }
    let output = call(&server, "run job -w 60000 --max-hold 60000ms true").await;
    assert_eq!(output.code, Some(0), "{output:?}");
}

#[tokio::test]
async fn the_timeout_of_flock_causes_a_warning_only_when_a_wait_without_a_limit_starts() {
    let server = Server::start().await;
    for line in ["-q run --timeout 5s free true", "wait free --timeout 5s", "acquire free --timeout 5s"] {
        let output = call(&server, line).await;
        assert_eq!((output.code, &*output.err), (Some(0), ""), "{line}");
    }
    let client = client(&server).await;
    let _guard = client.lock("job").unwrap().acquire().await.unwrap();
    let _reader = client.rw_lock("data").unwrap().read().await.unwrap();
    for line in [
        "--timeout=20 -q run job true",
        "run job --shared --timeout 20 true",
        "acquire job --timeout 20",
        "wait job --timeout 20",
        "wait data --timeout 20",
    ] {
        let mut waiter = leasehold(&server, &line.split(' ').collect::<Vec<_>>()).spawn().unwrap();
        read_until(&mut waiter.stderr, "use --wait").await;
    }
    for line in ["run --timeout 20 -w 0.1 job true", "run --timeout 20 -n job true"] {
        let mut command = leasehold(&server, &line.split(' ').collect::<Vec<_>>());
        let output = execute_with_short_wait(&mut command).await;
        assert!(output.code == Some(75) && !output.err.contains("use --wait"), "{line}: {output:?}");
    }
    for line in ["run job echo --timeout 20", "run --timeout 20 -w job true"] {
        let mut command = leasehold(&server, &line.split(' ').collect::<Vec<_>>());
        let mut waiter = command.env("LEASEHOLD_TIMEOUT", "20").spawn().unwrap();
        assert!(!read_until(&mut waiter.stderr, "waiting for job").await.contains("use --wait"), "{line}");
    }
}

#[tokio::test]
async fn a_timeout_outside_the_limits_of_the_library_is_a_usage_error() {
    let server = Server::start().await;
    for timeout in ["9ms", "60001ms"] {
        let output = call(&server, &format!("show job --timeout {timeout}")).await;
        assert!(output.code == Some(64) && output.err.contains("from 10ms to 60s"), "{timeout}: {output:?}");
    }
    let longest = call(&server, "show job --timeout 60s").await;
    assert_eq!(longest.code, Some(1), "{longest:?}");
}

#[tokio::test]
async fn the_other_options_of_flock_are_refused() {
    let server = Server::start().await;
    for line in ["run -s job true", "run -sn job true"] {
        assert_usage_error(&server, line, "use --shared").await;
    }
    for option in ["-F", "--no-fork", "--unlock"] {
        assert_usage_error(&server, &format!("run {option} job true"), "unexpected argument").await;
    }
}

#[tokio::test]
async fn a_bare_wait_takes_neither_the_name_nor_the_job() {
    let server = Server::start().await;
    for (line, printed) in [
        ("run job -w -- echo 5", "5\n"),
        ("run -w job echo 5", "5\n"),
        ("run job --wait echo -w 5 -w5", "-w 5 -w5\n"),
        ("run job -w 5 -- echo -w 5", "-w 5\n"),
        ("run -w 2fa -- printenv LOCK_NAME", "2fa\n"),
        ("run 42 -w -- printenv LOCK_NAME", "42\n"),
        ("run -w 5 job --command echo", "\n"),
        ("run -- -job printenv LOCK_NAME", "-job\n"),
        ("run -c echo -- job", "\n"),
    ] {
        let output = call(&server, line).await;
        assert_eq!((output.code, &*output.out), (Some(0), printed), "{line}: {output:?}");
    }
}

#[tokio::test]
async fn a_malformed_time_is_not_taken_for_the_job() {
    let server = Server::start().await;
    for (line, cause) in [
        ("run job -w 5x -- true", "a number and a unit"),
        ("run job -w  -- true", "a number and a unit"),
        ("run job -w 1:30 true", "a number and a unit"),
        ("run job -w 5M true", "minutes or months"),
    ] {
        assert_usage_error(&server, line, cause).await;
    }
}

#[tokio::test]
async fn a_missing_name_is_not_taken_from_the_job() {
    let server = Server::start().await;
    for line in ["run -- nice true", "run -n --ttl 1m -- nice true", "run -w 5 -- nice true"] {
        assert_usage_error(&server, line, "name is missing").await;
    }
    assert_usage_error(&server, "run  -- nice true", "name is empty").await;
}

#[tokio::test]
async fn a_name_with_invisible_padding_is_refused_by_every_subcommand() {
    let server = Server::start().await;
    for line in [
        "run job\r true",
        "acquire job\r",
        "show job\r",
        "wait job\r",
        "watch job\r",
        "list job*\r",
        "top job*\r",
        "force-release job\r --seen",
        "fence show job\r",
        "fence raise job\r --at-least 1",
        "show job --prefix cron:\r",
    ] {
        assert_usage_error(&server, line, "carriage return").await;
    }
    assert_usage_error(&server, "show \u{feff}job", "byte order mark").await;
    assert_usage_error(&server, "show job\t", "white space").await;
    assert_usage_error(&server, "show job --prefix \"cron:\"", "quotes").await;
}

#[tokio::test]
async fn a_variable_that_was_not_expanded_is_refused_unless_the_subcommand_inspects_or_releases() {
    let server = Server::start().await;
    for line in [
        "run job-${STAGE} true",
        "run job --prefix $(STAGE): true",
        "run job --slot=${APP_VERSION:-1} --retention=1d true",
        "run job --slot=$(VERSION) --retention=1d true",
        "run job --slot=v$VERSION --retention=1d true",
        "retry job --slot=$version",
        "cron ${JOB} @daily true",
        "acquire $(JOB)",
        "pause ${JOB}",
        "fence raise ${JOB} --at-least 1",
    ] {
        assert_usage_error(&server, line, "not expanded").await;
    }
    for name in ["lock:gpus#2", "build #42", "Outer$Inner", "$JOB"] {
        let slot = name.trim_start_matches('$');
        let output =
            execute(&mut leasehold(&server, &["run", name, "--slot", slot, "--retention=1d", "true"])).await;
        assert_eq!(output.code, Some(0), "{name}: {output:?}");
    }
    let _guard = client(&server).await.lock("${JOB}").unwrap().acquire().await.unwrap();
    for line in ["show ${JOB}", "force-release ${JOB} --seen"] {
        assert_eq!(call(&server, line).await.code, Some(0), "{line}");
    }
}

#[tokio::test]
async fn a_prefix_with_a_comment_or_a_quote_is_refused_unless_the_subcommand_inspects() {
    let server = Server::start().await;
    for (prefix, cause) in
        [("production:   # or staging", "comment"), ("# none", "comment"), ("\"a:\";", "quote")]
    {
        let output =
            execute(leasehold(&server, &["run", "job", "true"]).env("LEASEHOLD_PREFIX", prefix)).await;
        assert!(output.code == Some(64) && output.err.contains(cause), "{prefix}: {output:?}");
    }
    let prefix = format!("{}   # or staging", server.prefix());
    let output = execute(leasehold(&server, &["show", "job"]).env("LEASEHOLD_PREFIX", prefix)).await;
    assert_eq!(output.code, Some(1), "{output:?}");
}

#[tokio::test]
async fn a_comment_that_systemd_has_joined_to_a_quoted_prefix_is_refused() {
    let server = Server::start().await;
    for (end, code) in [
        ("production:# or staging", 64),
        ("production:#or staging", 64),
        ("production:# or staging:", 64),
        ("production# or staging", 64),
        ("team#1:", 0),
        ("chat:#general:", 0),
        ("C# jobs:", 0),
    ] {
        let prefix = format!("{}{end}", server.prefix());
        let output =
            execute(leasehold(&server, &["run", "job", "true"]).env("LEASEHOLD_PREFIX", prefix)).await;
        assert_eq!(
            (output.code, output.err.contains("comment")),
            (Some(code), code == 64),
            "{end}: {output:?}"
        );
    }
}

#[tokio::test]
async fn no_unit_of_time_is_taken_for_another() {
    let server = Server::start().await;
    for (ttl, millis) in [("30S", "30000"), ("1H", "3600000"), ("PT30S", "30000"), ("PT5M", "300000")] {
        let output = call(&server, &format!("run job --ttl {ttl} printenv LOCK_TTL_MS")).await;
        assert_eq!(output.out.trim(), millis, "{ttl}: {output:?}");
    }
    assert_usage_error(&server, "run job --max-hold 5M true", "minutes or months").await;
    assert_usage_error(&server, "run job --max-hold P5M true", "no fixed length").await;
}

#[tokio::test]
async fn a_long_label_keeps_both_ends() {
    let server = Server::start().await;
    let client = client(&server).await;
    for (name, label, stored) in [
        ("pod", "nightly-report-29384756-x7k2p-abcd", "nightly-report-..4756-x7k2p-abcd"),
        ("wide", &"é".repeat(20), "ééééééé..ééééééé"),
        ("crlf", "web-1\r", "web-1"),
    ] {
        let output = call(&server, &format!("acquire {name} --label {label}")).await;
        assert_eq!(output.code, Some(0), "{output:?}");
        let seen = client.lock(name).unwrap().inspect().await.unwrap();
        assert_eq!(seen.held().unwrap().holder().label(), Some(stored));
    }
}

#[tokio::test]
async fn tokens_and_hand_off_strings_are_accepted_as_printed() {
    let server = Server::start().await;
    let hold = call(&server, "acquire job").await.out;
    let (token, _) = hold.split_once('+').unwrap();
    let sequence = token.rsplit(['@', ':']).nth(1).unwrap();
    let raised = call(&server, &format!("fence raise job --at-least {token}")).await;
    assert_eq!(raised.out.trim(), sequence, "{raised:?}");

    let foreign = token.replace("job@", "other@");
    let refused = call(&server, &format!("force-release job --if-token {foreign}")).await;
    assert!(refused.code == Some(1) && refused.err.contains("the token is for"), "{refused:?}");
    assert_usage_error(&server, "force-release job --if-token job@", "expected a fencing token").await;
    let released = call(&server, &format!("force-release job --if-token {token}\r")).await;
    assert_eq!(released.code, Some(0), "{released:?}");

    let hold = call(&server, "acquire job").await.out;
    let renewed = call(&server, &format!("renew \u{feff}\"{}\"\r\n", hold.trim())).await;
    assert_eq!(renewed.code, Some(0), "{renewed:?}");
    for (hold, code) in [(hold, 1), (renewed.out, 0)] {
        let output = call(&server, &format!("force-release job --if-token {hold}")).await;
        assert_eq!(output.code, Some(code), "{output:?}");
    }
}

#[tokio::test]
async fn a_lone_number_after_wait_is_the_name_to_acquire() {
    let server = Server::start().await;
    let output = call(&server, "acquire -w 42").await;
    assert!(output.code == Some(0) && output.out.contains("42@"), "{output:?}");
}
