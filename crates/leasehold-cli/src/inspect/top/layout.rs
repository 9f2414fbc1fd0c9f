//! Fits the columns to the terminal. The name and the holder come first, and the others are dropped as needed.

use ratatui::style::Style;
use ratatui::text::Span;

use super::table::Column;

/// The other columns and their widths, from the most to the least important.
const OPTIONAL: [(Column, usize); 5] = [
    (Column::Waiting, 9),
    (Column::Remaining, 12),
    (Column::HeldFor, 9),
    (Column::Token, 17),
    (Column::Renewed, 13),
];

/// The width of the titles of the name and holder columns, with a sort mark.
const TITLE_WIDTH: usize = 9;

/// Returns the number of terminal cells that `text` takes.
pub(super) fn width(text: &str) -> usize {
    Span::raw(text).width()
}

/// Returns the columns to draw and their widths, given those of the terminal, the longest name and the longest
/// holder. One cell separates two columns. The sort column is always drawn.
pub(super) fn columns(total: usize, name: usize, holder: usize, sort: Column) -> Vec<(Column, usize)> {
    // The extra cell sets a name off from its holder.
    let name = name.max(TITLE_WIDTH) + 1;
    let holder = holder.max(TITLE_WIDTH);
    let reserved = (name + holder).min(total * 7 / 10);
    let mut optional = OPTIONAL;
    optional.sort_by_key(|(column, _)| *column != sort);
    let mut left = total.saturating_sub(1);
    let mut columns = Vec::new();
    for (column, width) in optional {
        if column != sort && left <= reserved + width {
            break;
        }
        left = left.saturating_sub(width + 1);
        columns.push((column, width));
    }
    let name = name.min(left.saturating_sub(holder).max(left * 3 / 5));
    columns.extend([(Column::Lock, name), (Column::HeldBy, left - name)]);
    columns.sort_by_key(|(column, _)| Column::ALL.iter().position(|other| other == column));
    columns
}

/// Shortens a cell to `limit` with an ellipsis. A name loses its middle, because names often differ only at the end.
pub(super) fn shorten(column: Column, text: String, limit: usize) -> String {
    if width(&text) <= limit {
        return text;
    }
    let room = limit.saturating_sub(1);
    let tail = if column == Column::Lock { room / 2 } else { 0 };
    // An emoji or an accented letter can be several characters, whose widths do not add up.
    let span = Span::raw(text);
    let symbols = span.styled_graphemes(Style::new()).map(|grapheme| grapheme.symbol).collect::<Vec<_>>();
    let head = fitting(symbols.iter(), room - tail);
    let tail = fitting(symbols.iter().rev(), tail);
    format!("{}\u{2026}{}", symbols[..head].concat(), symbols[symbols.len() - tail..].concat())
}

/// Returns how many of the first symbols fit into `limit` cells.
fn fitting<'a>(symbols: impl Iterator<Item = &'a &'a str>, limit: usize) -> usize {
    let mut used = 0;
    let fitting = symbols.take_while(|symbol| {
        used += width(symbol);
        used <= limit
    });
    fitting.count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_fill_the_terminal_and_include_the_sort_column() {
        for (total, name, holder) in [(40, 5, 5), (80, 30, 40), (80, 900, 900), (200, 30, 40)] {
            for sort in Column::ALL {
                let columns = columns(total, name, holder, sort);
                assert_eq!(columns.iter().map(|(_, width)| width + 1).sum::<usize>(), total + 1);
                assert!(columns.iter().any(|(column, _)| *column == sort), "{columns:?}");
            }
        }
        assert_eq!(columns(80, 30, 40, Column::Lock)[..2], [(Column::Lock, 31), (Column::HeldBy, 25)]);
        assert_eq!(columns(200, 30, 40, Column::Lock).len(), Column::ALL.len());
        assert_eq!(columns(0, 30, 40, Column::Lock), [(Column::Lock, 0), (Column::HeldBy, 0)]);
    }

    #[test]
    fn a_long_name_keeps_both_ends() {
        assert_eq!(shorten(Column::Lock, "orders:europe:4711".to_owned(), 9), "orde…4711");
        assert_eq!(shorten(Column::HeldBy, "日本語のラベル".to_owned(), 6), "日本…");
        let heart = "\u{2764}\u{fe0f}";
        assert_eq!(shorten(Column::Lock, heart.repeat(9), 5), format!("{heart}…{heart}"));
    }
}
