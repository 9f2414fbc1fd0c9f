//! Line charts, with each series labelled at the end of its line.

use plotters::prelude::*;
use plotters::style::text_anchor::HPos;

use super::style::{Area, GRID, INK, PRIMARY, SECONDARY, Values, font, format_value, label};
use crate::measure::{Failure, Plot, Series};

/// The minimum vertical distance between labels, in pixels.
const LINE_HEIGHT: i32 = 16;

pub(super) fn draw<Y: Values>(
    root: &Area<'_>,
    plot: &Plot,
    x_label: &str,
    steps: &[String],
    series: &[Series],
    values: Y,
) -> Result<(), Failure> {
    let last = x_position(steps.len().saturating_sub(1));
    let mut chart = ChartBuilder::on(root)
        .margin_top(44)
        .margin_right(196)
        .margin_left(8)
        .x_label_area_size(48)
        .y_label_area_size(58)
        .build_cartesian_2d(-0.15..last + 0.1, values)?;
    chart
        .configure_mesh()
        .disable_x_mesh()
        .x_labels(0)
        .y_labels(8)
        .y_max_light_lines(0)
        .bold_line_style(GRID)
        .axis_style(INK)
        .label_style(font(13).color(&INK))
        .y_label_formatter(&|value| format_value(*value))
        .y_desc(&plot.values)
        .axis_desc_style(font(13).color(&INK))
        .draw()?;
    let (_, rows) = chart.plotting_area().get_pixel_range();
    for (index, step) in steps.iter().enumerate() {
        let (x, _) = chart.backend_coord(&(
            x_position(index),
            plot.reference_lines.first().map_or(1.0, |(_, value)| *value),
        ));
        label(root, step, (x, rows.end + 14), HPos::Center, INK)?;
    }
    let middle =
        chart.backend_coord(&(last / 2.0, plot.reference_lines.first().map_or(1.0, |(_, value)| *value))).0;
    label(root, x_label, (middle, rows.end + 34), HPos::Center, INK)?;

    let mut names = Vec::new();
    for (name, value) in &plot.reference_lines {
        let line = [(-0.15, *value), (last + 0.1, *value)];
        if name.starts_with("baseline") {
            chart.draw_series(LineSeries::new(line, INK.stroke_width(2)))?;
        } else {
            chart.draw_series(DashedLineSeries::new(line, 5, 4, INK.stroke_width(1)))?;
        }
        names.push((chart.backend_coord(&(last, *value)).1, name.as_str(), INK));
    }
    for (series, colour) in series.iter().zip([PRIMARY].into_iter().chain(SECONDARY)) {
        let points = || series.points.iter().enumerate().map(|(index, spread)| (x_position(index), spread));
        chart.draw_series(LineSeries::new(
            points().map(|(x, spread)| (x, spread.median)),
            colour.stroke_width(3),
        ))?;
        let spreads = points().map(|(x, spread)| {
            PathElement::new([(x, spread.min), (x, spread.max)], colour.mix(0.5).stroke_width(1))
        });
        chart.draw_series(spreads)?;
        chart.draw_series(points().map(|(x, spread)| Circle::new((x, spread.median), 4, colour.filled())))?;
        if let Some(end) = series.points.last() {
            names.push((chart.backend_coord(&(last, end.median)).1, series.name.as_str(), colour));
        }
    }
    names.sort_unstable_by_key(|(y, ..)| *y);
    let right =
        chart.backend_coord(&(last + 0.1, plot.reference_lines.first().map_or(1.0, |(_, value)| *value))).0;
    let mut lowest = i32::MIN;
    for (y, name, colour) in names {
        lowest = y.max(lowest.saturating_add(LINE_HEIGHT));
        label(root, name, (right + 8, lowest), HPos::Left, colour)?;
    }
    Ok(())
}

fn x_position(step: usize) -> f64 {
    f64::from(u32::try_from(step).unwrap_or(u32::MAX))
}
