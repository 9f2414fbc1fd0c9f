//! Command, traffic and memory statistics from the server.

use leasehold_testkit::{Admin, Stats, stats};

use super::failure::Failure;

/// The commands and network traffic that the server handled during an interval.
#[derive(Debug, Clone, Default)]
pub(crate) struct Counts {
    pub(crate) commands: Stats,
    pub(crate) bytes: f64,
}

impl Counts {
    /// Returns the number of commands, including those called by scripts and excluding `INFO`.
    pub(crate) fn total_commands(&self) -> f64 {
        let commands = self.commands.iter().filter(|(command, _)| *command != "info");
        f64::from(u32::try_from(commands.map(|(_, calls)| calls).sum::<u64>()).unwrap_or(u32::MAX))
    }
}

/// Runs `work` and returns what the server handled meanwhile, for all clients.
pub(crate) async fn count_traffic<T>(
    admin: &mut Admin,
    work: impl Future<Output = Result<T, Failure>>,
) -> Result<(T, Counts), Failure> {
    let before = stats(admin).await;
    let bytes = info(admin).await;
    let result = work.await?;
    // The second `INFO` counts the reply to the first one, so subtract its length.
    let bytes = info(admin).await.bytes - bytes.bytes - bytes.length;
    Ok((result, Counts { commands: stats(admin).await - before, bytes }))
}

/// Selected fields of `INFO`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Info {
    /// Bytes received and sent since the server started.
    pub(crate) bytes: f64,
    /// Memory in use, in bytes.
    pub(crate) memory: f64,
    /// CPU time used, in seconds.
    pub(crate) cpu_time: f64,
    /// The length of this `INFO` reply.
    length: f64,
}

/// Runs `INFO`.
pub(crate) async fn info(admin: &mut Admin) -> Info {
    let text = admin.call(&["INFO", "all"]).await.text();
    let field = |name: &str| -> f64 {
        let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        value.and_then(|value| value.trim().parse().ok()).unwrap_or(0.0)
    };
    Info {
        bytes: field("total_net_input_bytes") + field("total_net_output_bytes"),
        memory: field("used_memory"),
        cpu_time: field("used_cpu_user") + field("used_cpu_sys"),
        length: f64::from(u32::try_from(text.len()).unwrap_or(u32::MAX)),
    }
}
