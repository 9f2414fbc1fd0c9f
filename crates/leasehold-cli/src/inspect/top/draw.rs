//! Renders the table. Text from the server is escaped before it is drawn.

use ratatui::Frame;
use ratatui::layout::{Alignment, Constraint, Layout};
use ratatui::style::{Color, Modifier, Style, Stylize as _};
use ratatui::text::{Line, Span};
use ratatui::widgets::{Cell, Paragraph, Row as Cells, Table as Grid};

use super::layout;
use super::table::{Column, Table};
use crate::inspect::row::{Row, State, plural};
use crate::text::escape;

const KEYS: &str = " s sort by the next column   r reverse   / filter   \u{2191}\u{2193} scroll   q quit";

pub(super) fn draw(frame: &mut Frame<'_>, table: &mut Table) {
    let [header, body, footer] =
        Layout::vertical([Constraint::Length(1), Constraint::Fill(1), Constraint::Length(1)])
            .areas(frame.area());
    // The column titles take one line.
    table.page_size = usize::from(body.height.saturating_sub(1));
    let scroll = table.scroll.min(table.visible_rows().len().saturating_sub(table.page_size));
    table.scroll = scroll;

    let lines = table.visible_rows();
    let (locks, waiting) = table.totals();
    let locks = plural(u64::try_from(locks).unwrap_or(u64::MAX), "lock");
    let scanning = if table.scanning { "   scanning\u{2026}" } else { "" };
    let status = format!(" {}   {locks}, {waiting} waiting{scanning}", escape(&table.address));
    frame.render_widget(Line::from(vec![" leasehold top ".bold().reversed(), status.into()]), header);

    let page = lines.into_iter().skip(scroll).take(table.page_size).collect::<Vec<_>>();
    let text = |column: Column, row: &Row| escape(&column.cell(row)).into_owned();
    let widest = |column| page.iter().map(|row| layout::width(&text(column, row))).max().unwrap_or(0);
    let columns =
        layout::columns(body.width.into(), widest(Column::Lock), widest(Column::HeldBy), table.sort);

    let titles = columns.iter().map(|&(column, _)| {
        let mark = match (column == table.sort, table.reversed) {
            (false, _) => "",
            (true, false) => " \u{25be}",
            (true, true) => " \u{25b4}",
        };
        aligned(column, format!("{}{mark}", column.title()))
    });
    let rows = page.iter().map(|row| {
        let cells = columns
            .iter()
            .map(|&(column, width)| aligned(column, layout::shorten(column, text(column, row), width)));
        Cells::new(cells).style(style(row))
    });
    let widths =
        columns.iter().map(|&(_, width)| Constraint::Length(u16::try_from(width).unwrap_or(u16::MAX)));
    let titles = Cells::new(titles).style(Style::new().add_modifier(Modifier::BOLD | Modifier::UNDERLINED));
    frame.render_widget(Grid::new(rows, widths).header(titles).column_spacing(1), body);

    let footer_line: Line<'_> = if let Some(error) = &table.error {
        Span::styled(format!(" {}; retrying", escape(error)), Color::Red).into()
    } else if table.editing_filter {
        format!(" filter: {}\u{2588}", escape(&table.filter)).into()
    } else if table.filter.is_empty() {
        KEYS.dim().into()
    } else {
        format!(" filter: \"{}\"; Esc clears it", escape(&table.filter)).into()
    };
    frame.render_widget(Paragraph::new(footer_line), footer);
}

fn aligned(column: Column, text: String) -> Cell<'static> {
    let alignment = match column {
        Column::Lock | Column::HeldBy => Alignment::Left,
        _ => Alignment::Right,
    };
    Cell::new(Line::from(text).alignment(alignment))
}

/// Returns the style of a row: yellow if its renewal is overdue, red if it never expires.
fn style(row: &Row) -> Style {
    let late = row.lease_ms.zip(row.remaining_ms).is_some_and(|(lease, remaining)| remaining < lease / 2);
    match row.state {
        _ if row.no_expiry => Color::Red.into(),
        State::Held if late => Color::Yellow.into(),
        State::Redisson | State::Foreign => Color::Cyan.into(),
        State::Resting => Style::new().add_modifier(Modifier::DIM),
        _ => Style::new(),
    }
}

#[cfg(test)]
mod tests {
    use ratatui::Terminal;
    use ratatui::backend::TestBackend;

    use super::*;

    #[test]
    fn escapes_control_characters_in_names() {
        let mut row =
            Row { name: ("x\u{1b}[2J\u{202e}y").to_string(), key: ("k").to_string(), ..Row::default() };
        row.waiters = 7;
        let mut table = Table::default();
        table.set_rows([&row].into_iter());
        // Scrolling past the end shows the last rows.
        table.scroll = usize::MAX;
        let mut terminal = Terminal::new(TestBackend::new(120, 5)).unwrap();
        terminal.draw(|frame| draw(frame, &mut table)).unwrap();
        let shown = terminal.backend().to_string();
        assert!(shown.contains(r"x\u{1b}[2J\u{202e}y"), "{shown}");
        assert!(shown.contains("1 lock, 7 waiting") && shown.contains("LOCK \u{25be}"), "{shown}");
    }
}
