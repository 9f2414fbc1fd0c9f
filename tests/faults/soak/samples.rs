//! Samples resource use, and compares the quarters of a run.

use std::fmt::Write;
use std::time::Duration;

use leasehold_testkit::{Server, print_notice};
use tokio::runtime::Handle;

use crate::heap::HEAP;

/// The server's keys reach their steady number after about two minutes.
const KEY_WARM_UP: Duration = Duration::from_secs(120);

/// A sampled quantity, and how far the last quarter's median may exceed the second quarter's.
struct Quantity {
    name: &'static str,
    tolerance: Tolerance,
    /// Whether it grows until the first keys expire.
    follows_keys: bool,
}

enum Tolerance {
    Percent(u64),
    Count(u64),
}

const QUANTITIES: [Quantity; 11] = {
    use Tolerance::{Count, Percent};
    [
        Quantity { name: "resident memory, KiB", tolerance: Percent(5), follows_keys: false },
        Quantity { name: "allocated memory, KiB", tolerance: Percent(5), follows_keys: false },
        Quantity { name: "tasks, caller's runtime", tolerance: Count(2), follows_keys: false },
        Quantity { name: "tasks, background", tolerance: Count(10), follows_keys: false },
        Quantity { name: "threads", tolerance: Count(0), follows_keys: false },
        Quantity { name: "file descriptors", tolerance: Count(6), follows_keys: false },
        Quantity { name: "server connections", tolerance: Count(2), follows_keys: false },
        Quantity { name: "server channels", tolerance: Count(5), follows_keys: false },
        Quantity { name: "server tracked keys", tolerance: Count(50), follows_keys: true },
        Quantity { name: "server keys", tolerance: Percent(5), follows_keys: true },
        Quantity { name: "server memory, KiB", tolerance: Percent(5), follows_keys: true },
    ]
};

pub(super) struct Samples {
    quarter: Duration,
    quarters: [Vec<[u64; QUANTITIES.len()]>; 4],
}

impl Samples {
    pub(super) fn new(length: Duration) -> Self {
        Self { quarter: length / 4, quarters: Default::default() }
    }

    /// Takes a sample. Panics if the server has a key without an expiry.
    pub(super) async fn take(&mut self, elapsed: Duration, server: &Server, background: &Handle) {
        let info = server.admin().await.call(&["INFO"]).await.text();
        let status = std::fs::read_to_string("/proc/self/status").expect("the soak needs Linux");
        let keys = number_after(&info, "db0:keys=");
        assert_eq!(keys, number_after(&info, ",expires="), "some keys have no expiry");
        let sample = [
            // Excludes the pages of the executable, which the kernel loads and evicts at will.
            number_after(&status, "RssAnon:"),
            HEAP.allocated() as u64 / 1024,
            Handle::current().metrics().num_alive_tasks() as u64,
            background.metrics().num_alive_tasks() as u64,
            number_after(&status, "Threads:"),
            std::fs::read_dir("/proc/self/fd").unwrap().count() as u64,
            number_after(&info, "connected_clients:"),
            number_after(&info, "pubsub_channels:"),
            number_after(&info, "tracking_total_keys:"),
            keys,
            number_after(&info, "used_memory:") / 1024,
        ];
        let index = usize::try_from(elapsed.as_secs() / self.quarter.as_secs()).unwrap().min(3);
        self.quarters[index].push(sample);
        if self.quarters[index].len() % 20 == 1 {
            print_notice(&format!("{:5} s: {sample:?}", elapsed.as_secs()));
        }
    }

    fn medians(&self, column: usize) -> [u64; 4] {
        self.quarters.each_ref().map(|samples| {
            let mut values: Vec<_> = samples.iter().map(|sample| sample[column]).collect();
            values.sort_unstable();
            values[values.len() / 2]
        })
    }

    pub(super) fn table(&self) -> String {
        let mut table = format!("{:24}{:>8}{:>8}{:>8}{:>8}\n", "median of quarter", 1, 2, 3, 4);
        for (column, Quantity { name, .. }) in QUANTITIES.iter().enumerate() {
            let [first, second, third, last] = self.medians(column);
            writeln!(table, "{name:24}{first:8}{second:8}{third:8}{last:8}").unwrap();
        }
        table
    }

    pub(super) fn assert_flat(&self) {
        let mut grown = Vec::new();
        for (column, Quantity { name, tolerance, follows_keys }) in QUANTITIES.iter().enumerate() {
            let [_, early, _, late] = self.medians(column);
            let limit = match tolerance {
                Tolerance::Percent(percent) => early + early * percent / 100,
                Tolerance::Count(count) => early + count,
            };
            if *follows_keys && self.quarter < KEY_WARM_UP {
                print_notice(&format!("{name}: not checked in a run shorter than {:?}", KEY_WARM_UP * 4));
            } else if late > limit {
                grown.push(format!("{name} grew from {early} to {late}; the limit is {limit}"));
            }
        }
        assert!(grown.is_empty(), "{}", grown.join("\n"));
    }
}

fn number_after(text: &str, label: &str) -> u64 {
    let (_, rest) = text.split_once(label).unwrap_or_else(|| panic!("no {label} in {text}"));
    rest.trim_start().split(|c: char| !c.is_ascii_digit()).next().unwrap().parse().unwrap()
}
