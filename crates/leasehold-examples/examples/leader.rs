//! Three instances elect a leader. The leader is killed twice, and each successor has a higher term.
//!
//! ```text
//! cargo run -p leasehold-examples --example leader [URL]
//! ```
//!
//! Without a URL, the example starts a temporary server.

use std::error::Error;
use std::time::{Duration, Instant};

use leasehold::{Client, Election, Leader, Watch};
use leasehold_examples::replica::{self, Replica};
use leasehold_examples::server_from_args;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// A leader that crashes delays the next one by at most this long.
const LEASE: Duration = Duration::from_millis(1_500);

#[tokio::main]
async fn main() -> Result<()> {
    if let Some(name) = replica::name() {
        return candidate(&name).await;
    }
    let (url, _server) = server_from_args().await?;
    let mut leaders = election(&url).await?.observe();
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

async fn election(url: &str) -> Result<Election> {
    Ok(Client::connect(url).await?.election("scheduler")?.renewed(LEASE)?)
}

/// Campaigns until the parent closes stdin. A real service would publish its address instead of its name.
async fn candidate(name: &str) -> Result<()> {
    let election = election(&std::env::var("LEASEHOLD_URL")?).await?;
    let lead = election.run(name, |held| async move {
        replica::log(&format!("leading in term {}", held.token().sequence()));
        std::future::pending::<()>().await;
    });
    tokio::select! {
        done = lead => Ok(done?.into_output()?),
        // Dropping `lead` resigns.
        served = replica::serve(async |_| Ok(())) => served,
    }
}

async fn next_leader(leaders: &mut Watch<Option<Leader>>) -> Result<Leader> {
    loop {
        if let Some(leader) = leaders.next().await.ok_or("the client is closed")?? {
            replica::print("observer", &format!("{} leads in term {}", leader.value(), leader.term()));
            return Ok(leader);
        }
    }
}
