//! Many locks held and renewed by one client: what each takes of the memory here and on the server, what all
//! take of a core, and whether another lock costs more for it.

use std::time::{Duration, Instant};

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use leasehold::{Client, Guard};

use super::operation::{Operation, counts, lease, say_growth};
use crate::measure::{
    Bound, Failure, Plot, Scale, Series, Shape, Sheet, Spread, counted, info, load, resident_kib, server,
};

const LEASE: Duration = Duration::from_secs(30);
/// Locks come in portions, and over a while, as in a service: all at once are renewed all at once.
const PORTION: u32 = 1_000;

const KEPT: &str =
    "a hold has its guard, its record, and a place each among the holds, the renewals and what is watched";
const RENEWED: &str = "by perf, a quarter of the samples are in the three functions that read the holds, which lie apart in memory";

pub(crate) async fn measure(sheet: &mut Sheet) -> Result<(), Failure> {
    let server = server(sheet).await;
    let mut admin = server.admin().await;
    let lease = lease(sheet, LEASE);
    let client = Client::builder(&server.url()).prefix(server.prefix()).lease(lease).connect().await?;
    let operation = Operation::new(&server, client.lock("another")?).await?;
    // What the first thousand leave behind when they are gone is the client's own.
    drop(take(&client, "warm", 0..PORTION).await?);
    operation.cost(sheet).await?;
    let (resident, memory) = (resident_kib(), info(&mut admin).await.memory);

    let (mut guards, mut costs) = (Vec::new(), Vec::new());
    let (mut here, mut there) = (Vec::new(), Vec::new());
    for &held in counts(sheet) {
        let portions = (held - u32::try_from(guards.len())?) / PORTION;
        for _ in 0..portions {
            let from = u32::try_from(guards.len())?;
            guards.extend(take(&client, "order", from..from + PORTION).await?);
            tokio::time::sleep(lease / 3 / portions).await;
        }
        if Some(&held) == counts(sheet).last() {
            let bytes = f64::from(resident_kib().saturating_sub(resident)) * 1_024.0 / f64::from(held);
            let bound = Bound::Most(500.0, KEPT);
            sheet.row(&format!("memory of a held lock, one of {held}"), bytes, " bytes", bound, "");
        }
        let (before, began) = (info(&mut admin).await.processor, Instant::now());
        let mut least = lease;
        // Three leases for the most, and two renewals of each lock for the others.
        let looks = if Some(&held) == counts(sheet).last() && !sheet.quick { 90 } else { 20 };
        let renewing = async {
            let share = load(async {
                for _ in 0..looks {
                    tokio::time::sleep(lease / 30).await;
                    // A part of them, lest the looking be what is measured.
                    let some = guards.iter().step_by(1_000);
                    least = some.map(|guard| guard.remaining()).min().unwrap_or_default().min(least);
                }
            });
            Ok(share.await)
        };
        let (ours, counts) = counted(&mut admin, renewing).await?;
        let seconds = began.elapsed().as_secs_f64();
        let theirs = (info(&mut admin).await.processor - before) / seconds * 100.0;
        let safe = guards.iter().filter(|guard| guard.is_held() && !guard.state().is_at_risk()).count();
        let calls = f64::from(u32::try_from(counts.commands.scripts())?) / seconds;
        let more = format!(
            "{theirs:.2} % on the server, {calls:.0} script calls a second; {safe} still held after {seconds:.0} s, none nearer to its end than {least:.1?}"
        );
        let bound = if held == 100_000 { Bound::Most(2.0, RENEWED) } else { Bound::None };
        sheet.row(&format!("{held} held locks, renewed: of a core"), ours, " %", bound, &more);
        here.push(Spread::of([ours]));
        there.push(Spread::of([theirs]));
        costs.push((held, operation.cost(sheet).await?));
    }

    let held = f64::from(u32::try_from(guards.len())?);
    let full = info(&mut admin).await.memory - memory;
    drop(guards);
    client.close_within(Duration::from_secs(30)).await;
    let left = (info(&mut admin).await.memory - memory) / held;
    let more = format!("{left:.0} bytes remain after the release; by then the counters have expired");
    sheet.row("the same on the server", full / held, " bytes", Bound::Most(500.0, ""), &more);
    say_growth(sheet, "held", &costs);
    sheet.plots.push(Plot {
        name: "held".into(),
        title: format!("Renewing many locks, lease {} s", lease.as_secs()),
        values: "% of a core".into(),
        scale: Scale::Log,
        marks: vec![("bound".into(), 2.0)],
        shape: Shape::Lines {
            over: "held locks".into(),
            steps: counts(sheet).iter().map(ToString::to_string).collect(),
            series: vec![
                Series { name: "client".into(), points: here },
                Series { name: "server".into(), points: there },
            ],
        },
    });
    Ok(())
}

/// Not by tasks: tokio aligns each to 128 bytes, and glibc does not fill the gaps that they leave. That would be a
/// third of what is measured, and nothing of the locks.
async fn take(client: &Client, name: &str, numbers: std::ops::Range<u32>) -> Result<Vec<Guard>, Failure> {
    let mut takes = FuturesUnordered::new();
    for number in numbers {
        let lock = client.lock(&format!("{name}:{number:06}"))?;
        takes.push(async move { lock.try_acquire().await });
    }
    let mut guards = Vec::new();
    while let Some(taken) = takes.next().await {
        guards.push(taken?.acquired().ok_or("the lock is free")?);
    }
    Ok(guards)
}
