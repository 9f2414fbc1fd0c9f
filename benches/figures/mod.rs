//! The parts of the report, each a file: what it measures, and the bound and known causes of a miss beside
//! each figure.

mod crash;
mod hand_over;
mod held;
mod kinds;
mod loss;
mod message;
mod operation;
mod peers;
mod queue;
mod quorum;
mod release;
mod server_time;
mod startup;
mod starvation;
mod team;
mod token;
mod uncontended;
mod waiting;

use std::pin::Pin;

use crate::measure::{Failure, Sheet};

type Measured<'a> = Pin<Box<dyn Future<Output = Result<(), Failure>> + 'a>>;

/// One part.
pub(crate) struct Part {
    pub(crate) name: &'static str,
    /// How long it takes, about, in seconds.
    pub(crate) seconds: u32,
    /// Whether it installs other libraries: a quick run does without, unless it is named.
    pub(crate) installs: bool,
    pub(crate) measure: for<'a> fn(&'a mut Sheet) -> Measured<'a>,
}

impl Part {
    const fn new(
        name: &'static str,
        seconds: u32,
        measure: for<'a> fn(&'a mut Sheet) -> Measured<'a>,
    ) -> Self {
        Self { name, seconds, installs: false, measure }
    }

    const fn installing(self) -> Self {
        Self { installs: true, ..self }
    }
}

/// In the order in which they are measured. The first of those that install other libraries waits some minutes for that.
pub(crate) const PARTS: [Part; 14] = [
    Part::new("hand_over", 200, |sheet| Box::pin(hand_over::measure(sheet))),
    Part::new("starvation", 100, |sheet| Box::pin(starvation::measure(sheet))),
    Part::new("peers", 540, |sheet| Box::pin(peers::measure(sheet))).installing(),
    Part::new("crash", 70, |sheet| Box::pin(crash::measure(sheet))).installing(),
    Part::new("loss", 70, |sheet| Box::pin(loss::measure(sheet))).installing(),
    Part::new("uncontended", 120, |sheet| Box::pin(uncontended::measure(sheet))),
    Part::new("release", 240, |sheet| Box::pin(release::measure(sheet))),
    Part::new("server_time", 90, |sheet| Box::pin(server_time::measure(sheet))),
    Part::new("token", 10, |sheet| Box::pin(token::measure(sheet))),
    Part::new("startup", 5, |sheet| Box::pin(startup::measure(sheet))),
    Part::new("held", 170, |sheet| Box::pin(held::measure(sheet))),
    Part::new("waiting", 120, |sheet| Box::pin(waiting::measure(sheet))),
    Part::new("kinds", 30, |sheet| Box::pin(kinds::measure(sheet))),
    Part::new("quorum", 15, |sheet| Box::pin(quorum::measure(sheet))),
];
