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

    /// Parses JSON Lines. Ignores an unterminated last line, which a process leaves if it is killed while writing.
    ///
    /// # Errors
    /// If a complete line is invalid.
    pub fn parse(text: &str) -> Result<Self, String> {
        let complete = text.rfind('\n').map_or("", |end| &text[..end]);
        let lines = complete.lines().enumerate().map(|(n, line)| {
            serde_json::from_str(line).map_err(|error| format!("line {}: {error}: {line}", n + 1))
        });
        lines.collect::<Result<_, _>>().map(Self::new)
    }

    /// Merges two histories.
    #[must_use]
    pub fn merge(mut self, other: Self) -> Self {
        self.lines.extend(other.lines);
        Self::new(self.lines)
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
