//! `list`: prints the matching locks as a table or as JSON.

use tracing::error;

use super::poller::Poller;
use super::row::Row;
use crate::args::List;
use crate::exit::{self, ExitResult, Failure};
use crate::settings::Settings;
use crate::text::{escape, json, print_line};

/// A longer cell does not widen its column, so that one long name does not pad every line.
const MAX_COLUMN_WIDTH: usize = 80;

pub(crate) async fn list(settings: &Settings, list: &List) -> ExitResult {
    let mut poller = Poller::new(settings, list.pattern.as_deref(), list.values.show);
    let mut failures = poller.poll_all().await?;
    failures.extend(poller.denied());
    // Log these first, because a closed pipe ends the command.
    for failure in &failures {
        error!("the list is incomplete: {}", failure.text);
    }
    if list.json {
        for row in poller.rows() {
            print_line(&json(row))?;
        }
    } else {
        table(poller.rows())?;
    }
    Ok(failures.first().map_or(exit::OK, |failure| failure.code))
}

fn table<'a>(rows: impl Iterator<Item = &'a Row> + Clone) -> Result<(), Failure> {
    let head = ["LOCK", "HELD BY", "FOR", "LEASE LEFT", "WAITING", "TOKEN"].map(str::to_owned);
    let lines = rows.map(|row| {
        let cells = [
            row.name.clone(),
            row.held_by(),
            row.held_for(),
            row.remaining(),
            row.waiters.to_string(),
            row.token(),
        ];
        cells.map(|cell| escape(&cell).into_owned())
    });
    // The lines are formatted twice, which saves keeping them in memory.
    let lines = [head].into_iter().chain(lines);
    let mut widths = [0; 6];
    for line in lines.clone() {
        for (width, cell) in widths.iter_mut().zip(line) {
            *width = cell.chars().count().clamp(*width, MAX_COLUMN_WIDTH);
        }
    }
    for line in lines {
        let cells = line.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}"));
        print_line(cells.collect::<Vec<_>>().join("  ").trim_end())?;
    }
    Ok(())
}
