//! Runs the check that the first argument names, against the URL in the second.

mod setup;
mod sharing;

// `run` extracts these from docs/reference/switching.md.
#[path = "block_4.rs"]
mod by_name;
#[path = "block_3.rs"]
mod handler;
#[path = "block_2.rs"]
mod with_leasehold;
#[path = "block_1.rs"]
mod with_rslock;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result {
    let arguments: Vec<_> = std::env::args().collect();
    let [_, check, url] = &arguments[..] else { return Err("usage: switching CHECK URL".into()) };
    match check.as_str() {
        "no-provider" => setup::no_provider_is_needed_or_installed(url).await,
        "installed-provider" => setup::installed_provider_is_used(url).await,
        "announced-address" => setup::error_names_the_sentinel_settings(url).await,
        "metrics" => setup::metrics_reach_the_recorder(url).await,
        "role" => setup::role_is_advised_and_optional(url).await,
        "contention" => sharing::holders_never_overlap(url).await,
        "dropped-handler" => sharing::dropped_handler_excludes_rslock_until_its_work_ends(url).await,
        "by-name" => sharing::locks_by_name_exclude_rslock(url).await,
        "old-code" => sharing::old_code_has_the_documented_effects(url).await,
        _ => Err(format!("unknown check {check}").into()),
    }
}

/// Sends a command with redis-rs. Spaces separate its arguments.
async fn send(url: &str, command: &str) -> redis::RedisResult<redis::Value> {
    let mut connection = redis::Client::open(url)?.get_multiplexed_async_connection().await?;
    redis::Cmd::new().arg(command.split(' ').collect::<Vec<_>>()).query_async(&mut connection).await
}
