//! Prints how much the fault tests have covered.

use std::sync::atomic::{AtomicUsize, Ordering};

use leasehold_testkit::print_notice;

/// Prints the counts of one test and the running totals. The last such line has the totals of the run.
pub(crate) fn report(label: &str, faults: usize, holds: usize, seeds: usize) {
    static TOTALS: [AtomicUsize; 3] = [const { AtomicUsize::new(0) }; 3];
    let [total_faults, total_holds, total_seeds] = [(0, faults), (1, holds), (2, seeds)]
        .map(|(index, count)| TOTALS[index].fetch_add(count, Ordering::Relaxed) + count);
    print_notice(&format!(
        "{label}: {faults} faults, {holds} holds; so far {total_faults} faults, {total_holds} holds, \
         {total_seeds} seeds"
    ));
}
