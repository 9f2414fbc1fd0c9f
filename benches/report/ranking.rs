//! Charts with a row for each library. The medians are printed in a column beside the names.

use plotters::prelude::*;
use plotters::style::text_anchor::HPos;

use super::style::{Area, GRID, INK, Values, colour_of, font, label};
use crate::measure::{Failure, Plot, Scale, float, format_number};

/// The width of the names and the medians, in pixels.
const LABELS_WIDTH: i32 = 160;
const MARGIN: i32 = 16;

pub(super) fn row_count(plot: &Plot) -> usize {
    plot.rows.len() + plot.starving.len()
}

/// Draws one panel, whose axis starts at `from`.
pub(super) fn draw<X: Values>(panel: &Area<'_>, plot: &Plot, from: f64, values: X) -> Result<(), Failure> {
    label(panel, &plot.panel, (MARGIN + LABELS_WIDTH, 48), HPos::Left, INK)?;
    let mut chart = ChartBuilder::on(panel)
        .margin_top(60)
        .margin_right(MARGIN)
        .margin_left(MARGIN)
        .x_label_area_size(40)
        .y_label_area_size(LABELS_WIDTH)
        .build_cartesian_2d(values, float(row_count(plot))..0.0)?;
    chart
        .configure_mesh()
        .disable_y_mesh()
        .y_labels(0)
        .x_labels(4)
        .x_max_light_lines(0)
        .bold_line_style(GRID)
        .axis_style(INK)
        .label_style(font(13).color(&INK))
        .x_label_formatter(&|value| format_number(*value))
        .x_desc(&plot.values)
        .axis_desc_style(font(13).color(&INK))
        .draw()?;
    let measured = plot.rows.iter().map(|(name, spread)| (name, Some(spread)));
    let starving = plot.starving.iter().map(|name| (name, None));
    for (index, (name, spread)) in measured.chain(starving).enumerate() {
        let middle = float(index) + 0.5;
        let colour = colour_of(name);
        let (_, y) = chart.backend_coord(&(from, middle));
        let median = spread.map_or_else(|| "starves".into(), |spread| format_number(spread.median));
        label(panel, name, (MARGIN, y), HPos::Left, colour)?;
        label(panel, &median, (MARGIN + LABELS_WIDTH - 8, y), HPos::Right, colour)?;

        let Some(spread) = spread else { continue };
        match plot.scale {
            Scale::Linear => {
                let bar = [(from, middle - 0.3), (spread.median, middle + 0.3)];
                chart.draw_series([Rectangle::new(bar, colour.filled())])?;
            }
            // The length of a bar would mean nothing on an axis without a zero.
            Scale::Log => {
                chart.draw_series([Circle::new((spread.median, middle), 4, colour.filled())])?;
            }
        }
        let whisker = [(spread.min.max(from), middle), (spread.max, middle)];
        chart.draw_series([PathElement::new(whisker, INK.stroke_width(1))])?;
    }
    Ok(())
}
