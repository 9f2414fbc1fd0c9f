//! The benchmarks. Each one has a file that describes its method. Their targets are in `report/targets.rs`.

mod arrivals;
mod capacity;
mod clients;
mod costs;
mod crash;
mod drivers;
mod failover;
mod failures;
mod fenced_calls;
mod fleets;
mod held;
mod loss;
mod orders;
mod overload;
mod peers;
mod replica_overload;
mod replica_pairs;
mod sale;
mod server_cost;
mod suite;
mod tries;
mod waiting;

use std::pin::Pin;

pub(crate) use self::sale::{Settings as SaleSettings, print as print_sale};
use crate::measure::{Failure, Results};

type Run<'a> = Pin<Box<dyn Future<Output = Result<(), Failure>> + 'a>>;

/// A benchmark, which produces one section of the report.
pub(crate) struct Benchmark {
    pub(crate) name: &'static str,
    /// The approximate running time.
    pub(crate) seconds: u32,
    /// Whether it installs all other libraries. A quick run skips such a benchmark unless it is named.
    pub(crate) installs: bool,
    /// The libraries that it installs otherwise. A quick run does without them.
    pub(crate) peers: &'static [&'static str],
    pub(crate) measure: for<'a> fn(&'a mut Results) -> Run<'a>,
}

impl Benchmark {
    const fn new(name: &'static str, seconds: u32, measure: for<'a> fn(&'a mut Results) -> Run<'a>) -> Self {
        Self { name, seconds, installs: false, peers: &[], measure }
    }

    const fn beside(self, peers: &'static [&'static str]) -> Self {
        Self { peers, ..self }
    }

    const fn installing(self) -> Self {
        Self { installs: true, ..self }
    }
}

/// All benchmarks, in running order. The first one that needs other libraries takes some minutes to install
/// them.
pub(crate) const BENCHMARKS: [Benchmark; 18] = [
    Benchmark::new("peers_delayed", 310, |results| Box::pin(peers::delayed(results))).installing(),
    Benchmark::new("peers_loopback", 280, |results| Box::pin(peers::loopback(results))).installing(),
    Benchmark::new("failures", 80, |results| Box::pin(failures::measure(results))).installing(),
    Benchmark::new("failover", 160, |results| Box::pin(failover::measure(results))).beside(&failover::PEERS),
    Benchmark::new("overload", 60, |results| Box::pin(overload::measure(results))).beside(&overload::PEERS),
    Benchmark::new("arrivals", 45, |results| Box::pin(arrivals::measure(results))).beside(&arrivals::PEERS),
    Benchmark::new("tries", 110, |results| Box::pin(tries::measure(results))).beside(&tries::PEERS),
    Benchmark::new("fleets", 120, |results| Box::pin(fleets::measure(results))).beside(&fleets::PEERS),
    Benchmark::new("orders", 320, |results| Box::pin(orders::measure(results))).beside(&orders::PEERS),
    Benchmark::new("server_cost", 160, |results| Box::pin(server_cost::measure(results)))
        .beside(&server_cost::PEERS),
    Benchmark::new("replica_pairs", 90, |results| Box::pin(replica_pairs::measure(results)))
        .beside(&replica_pairs::PEERS),
    Benchmark::new("fenced_calls", 35, |results| Box::pin(fenced_calls::measure(results))),
    Benchmark::new("replica_overload", 170, |results| Box::pin(replica_overload::measure(results))),
    Benchmark::new("held", 60, |results| Box::pin(held::measure(results))),
    Benchmark::new("waiting", 130, |results| Box::pin(waiting::measure(results))),
    Benchmark::new("clients", 20, |results| Box::pin(clients::measure(results))),
    Benchmark::new("capacity", 65, |results| Box::pin(capacity::measure(results))),
    Benchmark::new("costs", 20, |results| Box::pin(costs::measure(results))),
];
