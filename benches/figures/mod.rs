//! The benchmarks. Each one has a file with its measurements, targets and the known causes of misses.

mod contention;
mod crash;
mod deployments;
mod drivers;
mod election;
mod hand_over;
mod held;
mod kinds;
mod loss;
mod message;
mod peers;
mod probe;
mod quorum;
mod release;
mod server_time;
mod startup;
mod starvation;
mod token;
mod uncontended;
mod waiting;

use std::pin::Pin;

pub(crate) use self::election::lead;
use crate::measure::{Failure, Results};

type Run<'a> = Pin<Box<dyn Future<Output = Result<(), Failure>> + 'a>>;

/// A benchmark, which produces one section of the report.
pub(crate) struct Benchmark {
    pub(crate) name: &'static str,
    /// The approximate running time.
    pub(crate) seconds: u32,
    /// Whether it installs other libraries. A quick run skips such a benchmark unless it is named.
    pub(crate) installs: bool,
    pub(crate) measure: for<'a> fn(&'a mut Results) -> Run<'a>,
}

impl Benchmark {
    const fn new(name: &'static str, seconds: u32, measure: for<'a> fn(&'a mut Results) -> Run<'a>) -> Self {
        Self { name, seconds, installs: false, measure }
    }

    const fn installing(self) -> Self {
        Self { installs: true, ..self }
    }
}

/// All benchmarks, in running order. The first one that needs other libraries takes some minutes to install
/// them.
pub(crate) const BENCHMARKS: [Benchmark; 16] = [
    Benchmark::new("hand_over", 200, |results| Box::pin(hand_over::measure(results))),
    Benchmark::new("starvation", 100, |results| Box::pin(starvation::measure(results))),
    Benchmark::new("peers", 540, |results| Box::pin(peers::measure(results))).installing(),
    Benchmark::new("crash", 70, |results| Box::pin(crash::measure(results))).installing(),
    Benchmark::new("loss", 70, |results| Box::pin(loss::measure(results))).installing(),
    Benchmark::new("uncontended", 120, |results| Box::pin(uncontended::measure(results))),
    Benchmark::new("release", 240, |results| Box::pin(release::measure(results))),
    Benchmark::new("server_time", 90, |results| Box::pin(server_time::measure(results))),
    Benchmark::new("token", 10, |results| Box::pin(token::measure(results))),
    Benchmark::new("startup", 5, |results| Box::pin(startup::measure(results))),
    Benchmark::new("held", 170, |results| Box::pin(held::measure(results))),
    Benchmark::new("waiting", 120, |results| Box::pin(waiting::measure(results))),
    Benchmark::new("kinds", 30, |results| Box::pin(kinds::measure(results))),
    Benchmark::new("election", 15, |results| Box::pin(election::measure(results))),
    Benchmark::new("quorum", 15, |results| Box::pin(quorum::measure(results))),
    Benchmark::new("deployments", 110, |results| Box::pin(deployments::measure(results))),
];
