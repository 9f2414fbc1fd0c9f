//! CPU and memory statistics from the server.

use leasehold_testkit::Admin;

/// Selected fields of `INFO`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Info {
    /// Memory in use, in bytes.
    pub(crate) memory: f64,
    /// CPU time used, in seconds.
    pub(crate) cpu_time: f64,
    /// The number of commands, including those that scripts ran.
    pub(crate) commands: f64,
    /// The number of `WAIT` commands.
    pub(crate) waits: f64,
}

/// Runs `INFO`.
pub(crate) async fn info(admin: &mut Admin) -> Info {
    let text = admin.call(&["INFO", "all"]).await.text();
    let line = |name: &str| text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    let number = |value: Option<&str>| value.and_then(|value| value.trim().parse().ok()).unwrap_or(0.0);
    let calls = text.lines().filter_map(|line| line.strip_prefix("cmdstat_")?.split_once(":calls="));
    Info {
        memory: number(line("used_memory")),
        cpu_time: number(line("used_cpu_user")) + number(line("used_cpu_sys")),
        commands: calls.map(|(_, fields)| number(fields.split(',').next())).sum(),
        waits: number(
            line("cmdstat_wait").and_then(|fields| fields.strip_prefix("calls=")?.split(',').next()),
        ),
    }
}
