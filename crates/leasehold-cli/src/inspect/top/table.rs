//! The state of the table: rows, sort order, filter and key bindings. Performs no I/O.

use std::cmp::Ordering;

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

use crate::inspect::row::Row;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Column {
    Lock,
    HeldBy,
    HeldFor,
    Remaining,
    Renewed,
    Waiting,
    Token,
}

impl Column {
    pub(super) const ALL: [Self; 7] =
        [Self::Lock, Self::HeldBy, Self::HeldFor, Self::Remaining, Self::Renewed, Self::Waiting, Self::Token];

    pub(super) fn title(self) -> &'static str {
        match self {
            Self::Lock => "LOCK",
            Self::HeldBy => "HELD BY",
            Self::HeldFor => "FOR",
            Self::Remaining => "LEASE LEFT",
            Self::Renewed => "RENEWED",
            Self::Waiting => "WAITING",
            Self::Token => "TOKEN",
        }
    }

    pub(super) fn cell(self, row: &Row) -> String {
        match self {
            Self::Lock => row.name.clone(),
            Self::HeldBy => row.held_by(),
            Self::HeldFor => row.held_for(),
            Self::Remaining => row.remaining(),
            Self::Renewed => row.renewed(),
            Self::Waiting => row.waiters.to_string(),
            Self::Token => row.token(),
        }
    }

    /// Orders text ascending and numbers descending, so that the longest holds and queues come first.
    fn order(self, a: &Row, b: &Row) -> Ordering {
        match self {
            Self::Lock => a.name.cmp(&b.name),
            Self::HeldBy => a.held_by().cmp(&b.held_by()),
            Self::HeldFor => b.held_ms.cmp(&a.held_ms),
            // A lock without an expiry has the longest lease.
            Self::Remaining => (b.no_expiry, b.remaining_ms).cmp(&(a.no_expiry, a.remaining_ms)),
            Self::Renewed => b.renewed_ms_ago.cmp(&a.renewed_ms_ago),
            Self::Waiting => b.waiters.cmp(&a.waiters),
            Self::Token => b.token.cmp(&a.token),
        }
    }
}

pub(super) struct Table {
    pub(super) address: String,
    /// All rows, before filtering.
    rows: Vec<Row>,
    pub(super) sort: Column,
    pub(super) reversed: bool,
    pub(super) filter: String,
    /// Whether typed characters go into the filter.
    pub(super) editing_filter: bool,
    /// The index of the first row on the screen.
    pub(super) scroll: usize,
    /// How many rows fit on the screen. Set when the table is drawn.
    pub(super) page_size: usize,
    /// The error of the last poll, if it failed. The rows are then stale.
    pub(super) error: Option<String>,
    /// Whether the first scan is still running, so that rows may be missing.
    pub(super) scanning: bool,
}

impl Default for Table {
    fn default() -> Self {
        Self {
            address: String::new(),
            rows: Vec::new(),
            sort: Column::Lock,
            reversed: false,
            filter: String::new(),
            editing_filter: false,
            scroll: 0,
            page_size: 0,
            error: None,
            scanning: false,
        }
    }
}

impl Table {
    pub(super) fn set_rows<'a>(&mut self, rows: impl Iterator<Item = &'a Row>) {
        self.rows = rows.cloned().collect();
        self.error = None;
    }

    /// Returns the rows that match the filter, sorted.
    pub(super) fn visible_rows(&self) -> Vec<&Row> {
        let filter = self.filter.to_lowercase();
        let matches = |text: &str| text.to_lowercase().contains(&filter);
        let rows = self.rows.iter().filter(|row| {
            matches(&row.name)
                || matches(&row.held_by())
                || row.holders().iter().any(|holder| matches(&holder.describe()))
        });
        let mut rows = rows.collect::<Vec<_>>();
        rows.sort_by(|a, b| {
            let order = self.sort.order(a, b);
            (if self.reversed { order.reverse() } else { order }).then_with(|| a.key.cmp(&b.key))
        });
        rows
    }

    /// Returns the total numbers of locks and waiters.
    pub(super) fn totals(&self) -> (usize, u64) {
        (self.rows.len(), self.rows.iter().map(|row| row.waiters).sum())
    }

    /// Applies a key press. Returns `true` to quit.
    pub(super) fn handle_key(&mut self, key: KeyEvent) -> bool {
        if key.modifiers.contains(KeyModifiers::CONTROL) {
            return matches!(key.code, KeyCode::Char('c' | 'd'));
        }
        match key.code {
            KeyCode::Enter if self.editing_filter => self.editing_filter = false,
            KeyCode::Esc if self.editing_filter || !self.filter.is_empty() => {
                self.editing_filter = false;
                self.filter.clear();
            }
            KeyCode::Backspace if self.editing_filter => drop(self.filter.pop()),
            KeyCode::Char(c) if self.editing_filter => self.filter.push(c),
            KeyCode::Char('q') | KeyCode::Esc => return true,
            KeyCode::Char('/') => self.editing_filter = true,
            KeyCode::Char('r') => self.reversed = !self.reversed,
            KeyCode::Char('s') => {
                let index = Column::ALL.iter().position(|column| *column == self.sort).unwrap_or(0);
                self.sort = Column::ALL[(index + 1) % Column::ALL.len()];
            }
            KeyCode::Up => self.scroll = self.scroll.saturating_sub(1),
            KeyCode::Down => self.scroll += 1,
            KeyCode::PageUp => self.scroll = self.scroll.saturating_sub(self.page_size),
            KeyCode::PageDown => self.scroll += self.page_size,
            KeyCode::Home => self.scroll = 0,
            KeyCode::End => self.scroll = usize::MAX,
            _ => {}
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn press(table: &mut Table, keys: &str) -> bool {
        keys.chars().any(|key| {
            let code = if key == '\n' { KeyCode::Enter } else { KeyCode::Char(key) };
            table.handle_key(KeyEvent::new(code, KeyModifiers::NONE))
        })
    }

    fn names(table: &Table) -> String {
        table.visible_rows().iter().map(|row| row.name.as_str()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn keys_sort_reverse_filter_and_quit() {
        let rows = [("b", 1), ("a", 3), ("c", 2)].map(|(name, waiters)| {
            let mut row = Row { name: (name).to_string(), key: (name).to_string(), ..Row::default() };
            row.waiters = waiters;
            row
        });
        let mut table = Table::default();
        table.set_rows(rows.iter());
        assert_eq!((names(&table).as_str(), table.totals()), ("a b c", (3, 6)));
        press(&mut table, "r");
        assert_eq!(names(&table), "c b a");
        press(&mut table, "rsssss");
        assert_eq!((names(&table).as_str(), table.sort), ("a c b", Column::Waiting));
        assert!(!press(&mut table, "/q"), "q goes into the filter");
        assert_eq!(names(&table), "");
        table.handle_key(KeyEvent::new(KeyCode::Backspace, KeyModifiers::NONE));
        press(&mut table, "C\n");
        assert_eq!(names(&table), "c");
        assert!(press(&mut table, "q"));
    }
}
