//! Measures one sale, in which calls arrive at a fixed rate.
//!
//! Each sale has its own servers and its own driver processes, so a library that collapses does not affect the next one.

mod outcome;
mod run;
mod settings;
mod subject;
mod throttle;
mod watch;

pub(super) use self::outcome::{Outcome, empty_table};
pub(super) use self::run::measure;
pub(crate) use self::settings::Settings;
pub(super) use self::subject::Subject;
use crate::measure::{Failure, format_number};

/// Runs one sale and prints its figures.
pub(crate) async fn print(settings: Settings) -> Result<(), Failure> {
    let outcome = measure(settings).await?;
    let mut table = empty_table();
    table.push(&settings.label(), outcome.cells());
    println!("{}\n", table.markdown());
    println!("Holds in each second: {:?}", outcome.sales.holds);
    println!("Client CPU: {} %", format_number(outcome.client_cpu));
    if settings.stall.is_some() && settings.subject.has_own_names() {
        println!(
            "Seconds from the end of the stall to the full rate: {}",
            outcome.full_rate_cell().format("")
        );
    }
    Ok(())
}
