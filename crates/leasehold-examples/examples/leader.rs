//! Three instances elect a leader. The leader is killed twice, and each successor has a higher term.
//!
//! ```text
//! cargo run -p leasehold-examples --example leader [URL]
//! ```
//!
//! Without a URL, the example starts a temporary server.

use std::error::Error;
use std::time::{Duration, Instant};

use leasehold::{Client, Election, Held, Leader, Watch};
use leasehold_examples::replica::{self, Replica};
use leasehold_examples::server_from_args;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// A leader that crashes delays the next one by at most this long.
const LEASE: Duration = Duration::from_millis(1_500);

#[tokio::main]
async fn main() -> Result<()> {
    if let Some(name) = replica::name() {
        return candidate(name).await;
    }
    let (url, _server) = server_from_args().await?;
    let mut leaders = election(&Client::connect(&url).await?)?.observe();
    let mut instances = Vec::from(Replica::start_three(&[("LEASEHOLD_URL", &url)]).await?);

    let mut leader = next_leader(&mut leaders).await?;
    while instances.len() > 1 {
        let index = instances.iter().position(|instance| instance.name() == leader.value());
        instances.remove(index.ok_or("the leader is not one of the instances")?).kill().await?;
        let killed = Instant::now();
        let previous = leader.term();
        replica::print("observer", &format!("killed {} with SIGKILL", leader.value()));

        leader = next_leader(&mut leaders).await?;
        let rise =
            leader.term().checked_sub(previous).filter(|rise| *rise > 0).ok_or("the term did not rise")?;
        replica::print(
            "observer",
            &format!("the term rose by {rise}, {:.1?} after the kill", killed.elapsed()),
        );
    }
    for instance in instances {
        instance.stop().await?;
    }
    Ok(())
}

fn election(client: &Client) -> Result<Election> {
    Ok(client.election("scheduler")?.renewed(LEASE)?)
}

/// Campaigns until the parent closes stdin. A real service would publish its address, and wait for `SIGTERM`.
async fn candidate(name: String) -> Result<()> {
    let client = Client::connect(&std::env::var("LEASEHOLD_URL")?).await?;
    let election = election(&client)?;
    let campaign = tokio::spawn(async move { election.run(&name, lead).await });
    replica::serve(async |_| Ok(())).await?;
    client.close_within(Duration::from_secs(5)).await;
    Ok(campaign.await??)
}

async fn lead(held: Held) -> std::io::Result<()> {
    replica::log(&format!("leading in term {}", held.token().sequence()));
    held.stop_requested().await;
    Ok(())
}

async fn next_leader(leaders: &mut Watch<Option<Leader>>) -> Result<Leader> {
    loop {
        if let Some(leader) = leaders.next().await.ok_or("the client is closed")?? {
            replica::print("observer", &format!("{} leads in term {}", leader.value(), leader.term()));
            return Ok(leader);
        }
    }
}
