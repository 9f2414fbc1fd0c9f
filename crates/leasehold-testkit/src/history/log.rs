//! The `History` type and its JSON Lines file.

use std::fs;
use std::io;
use std::path::Path;

use super::line::Line;

/// The events of one or more processes on the same machine, sorted by time.
#[derive(Clone, Debug, Default)]
pub struct History {
    lines: Vec<Line>,
}

impl History {
    /// Creates a history from lines in any order.
    #[must_use]
    pub fn new(mut lines: Vec<Line>) -> Self {
        // The sort is stable, so lines with the same timestamp keep their order.
        lines.sort_by_key(|line| line.at);
        Self { lines }
    }

    /// Returns the lines, oldest first.
    #[must_use]
    pub fn lines(&self) -> &[Line] {
        &self.lines
    }

    /// Writes the history to `path` as JSON Lines.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn save(&self, path: &Path) -> io::Result<()> {
        let mut text = String::new();
        for line in &self.lines {
            text.push_str(&line.to_string());
            text.push('\n');
        }
        fs::write(path, text)
    }
}
