//! Checks what the users and the instances have reported.

use std::io;
use std::ops::Range;
use std::time::Duration;

use crate::Result;
use crate::service::PAGES;

#[derive(Default)]
pub(crate) struct Outcome {
    requests: usize,
    failed_requests: Vec<io::Error>,
    pages: Vec<u32>,
    hand_overs: u32,
    finished_runs: u32,
    /// When each leader's work ran, as the time since the Unix epoch.
    terms: Vec<Range<Duration>>,
    warnings: Vec<String>,
}

impl Outcome {
    /// Parses `output`, which has the status lines of all instances.
    pub(crate) fn new(requests: Vec<io::Result<()>>, output: Vec<String>) -> Result<Self> {
        let mut outcome = Self { requests: requests.len(), ..Self::default() };
        outcome.failed_requests.extend(requests.into_iter().filter_map(io::Result::err));
        let time = |micros: &str| micros.parse().map(Duration::from_micros);
        for line in output {
            match line.split(' ').collect::<Vec<_>>()[..] {
                ["page", number] => outcome.pages.push(number.parse()?),
                ["stopped"] => outcome.hand_overs += 1,
                ["finished"] => outcome.finished_runs += 1,
                ["led", began, ended] => outcome.terms.push(time(began)?..time(ended)?),
                // The instances log only warnings and errors.
                _ => outcome.warnings.push(line),
            }
        }
        outcome.pages.sort_unstable();
        outcome.terms.sort_by_key(|term| term.start);
        Ok(outcome)
    }

    /// Prints the figures, and fails if the deployment has disturbed the service. The gap between leaders depends on the
    /// machine's load, so it has no limit.
    pub(crate) fn check(&self) -> Result<()> {
        let Self { requests, failed_requests, pages, hand_overs, finished_runs, terms, warnings } = self;
        // A gap is `None` if the two terms overlap.
        let gaps: Option<Vec<_>> =
            terms.windows(2).map(|pair| pair[1].start.checked_sub(pair[0].end)).collect();
        let longest_gap = gaps.ok_or("two leaders have overlapped")?.into_iter().max();
        let longest_gap = longest_gap.ok_or("the leader has never changed")?;

        println!();
        println!("requests  {requests} sent, {} failed", failed_requests.len());
        println!(
            "report    {} pages written, {hand_overs} hand-overs, {finished_runs} finished run",
            pages.len()
        );
        println!("leaders   {} terms, longest gap {longest_gap:.1?}", terms.len());
        println!("warnings  {}", warnings.len());

        if let Some(error) = failed_requests.first() {
            return Err(format!("a request has failed: {error}").into());
        }
        if *hand_overs == 0 || *finished_runs != 1 || !pages.iter().copied().eq(1..=PAGES) {
            return Err(
                format!("the report was not handed over and written once; its pages are {pages:?}").into()
            );
        }
        if !warnings.is_empty() {
            return Err(format!("the instances have logged {warnings:?}").into());
        }
        Ok(())
    }
}
