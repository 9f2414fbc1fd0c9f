//! Line charts, with each name printed at the end of its line.

use plotters::prelude::*;
use plotters::style::text_anchor::HPos;

use super::style::{Area, GRID, INK, Values, colour_of, font, label};
use crate::measure::{Band, Curves, Failure, format_number, median};
use crate::peers::LEASEHOLD;

/// The least distance between two labels, in pixels.
const LABEL_HEIGHT: i32 = 16;

/// The corners of a square, a triangle and a diamond, in pixels. They tell close lines apart, also in greyscale.
const MARKERS: [&[(i32, i32)]; 3] =
    [&[(-3, -3), (3, -3), (3, 3), (-3, 3)], &[(0, -4), (4, 4), (-4, 4)], &[(0, -5), (5, 0), (0, 5), (-5, 0)]];

/// Draws `curves`, whose lines end at `last`.
pub(super) fn draw<X: Values>(root: &Area<'_>, curves: &Curves, last: f64, x_axis: X) -> Result<(), Failure> {
    let max = curves.lines.iter().flat_map(|(_, values)| values).copied().fold(1.0, f64::max);
    let mut chart = ChartBuilder::on(root)
        .margin_top(44)
        .margin_right(if curves.band.is_some() { 250 } else { 100 })
        .margin_left(8)
        .x_label_area_size(44)
        .y_label_area_size(56)
        .build_cartesian_2d(x_axis, 0.0..max * 1.1)?;
    chart
        .configure_mesh()
        .y_labels(6)
        .max_light_lines(0)
        .bold_line_style(GRID)
        .axis_style(INK)
        .label_style(font(13).color(&INK))
        .x_label_formatter(&|value| format!("{value}"))
        .y_label_formatter(&|value| format!("{value}"))
        .x_desc(&curves.x_label)
        .y_desc(&curves.y_label)
        .axis_desc_style(font(13).color(&INK))
        .draw()?;
    if let Some(Band { label: text, from, to }) = &curves.band {
        chart.draw_series([Rectangle::new([(*from, 0.0), (*to, max * 1.1)], INK.mix(0.1).filled())])?;
        label(root, text, chart.backend_coord(&(from.midpoint(*to), max * 1.05)), HPos::Center, INK)?;
    }
    let mut ends = Vec::new();
    for (index, (name, values)) in curves.lines.iter().enumerate() {
        let colour = colour_of(name);
        let width = if name == LEASEHOLD.name { 2 } else { 1 };
        let points = curves.x.iter().copied().zip(values.iter().copied());
        chart.draw_series(LineSeries::new(points.clone(), colour.stroke_width(width)))?;
        chart
            .draw_series(points.map(|point| {
                EmptyElement::at(point) + Polygon::new(MARKERS[index % MARKERS.len()], colour)
            }))?;
        ends.extend(values.last().map(|value| (*value, caption(curves, name, values), colour)));
    }
    ends.sort_by(|one, other| other.0.total_cmp(&one.0));
    let mut row = 0;
    for (value, caption, colour) in ends {
        let (x, y) = chart.backend_coord(&(last, value));
        row = y.max(row + LABEL_HEIGHT);
        root.draw(&PathElement::new([(x + 5, y), (x + 18, row)], colour))?;
        label(root, &caption, (x + 22, row), HPos::Left, colour)?;
    }
    Ok(())
}

/// Returns a line's name. If the chart has a band, this adds the median after it, which the page's table also shows.
fn caption(curves: &Curves, name: &str, values: &[f64]) -> String {
    let Some(Band { label, to, .. }) = &curves.band else { return name.to_owned() };
    let after = &values[curves.x.partition_point(|x| x < to)..];
    format!("{name}: median {} after the {label}", format_number(median(after)))
}
