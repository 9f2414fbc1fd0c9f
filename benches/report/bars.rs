//! Bar charts, with each value printed at the end of its bar.

use plotters::prelude::*;
use plotters::style::text_anchor::HPos;

use super::style::{Area, GRID, INK, PRIMARY, SECONDARY, Values, font, label};
use crate::measure::{Failure, Plot, format_number};

pub(super) fn draw<X: Values>(root: &Area<'_>, plot: &Plot, from: f64, values: X) -> Result<(), Failure> {
    let count = f64::from(u32::try_from(plot.bars.len())?);
    let mut chart = ChartBuilder::on(root)
        .margin_top(40)
        .margin_right(24)
        .margin_left(8)
        .x_label_area_size(40)
        .y_label_area_size(190)
        .build_cartesian_2d(values, count..0.0)?;
    chart
        .configure_mesh()
        .disable_y_mesh()
        .y_labels(0)
        .x_labels(8)
        .x_max_light_lines(0)
        .bold_line_style(GRID)
        .axis_style(INK)
        .label_style(font(13).color(&INK))
        .x_label_formatter(&|value| format_number(*value))
        .x_desc(&plot.values)
        .axis_desc_style(font(13).color(&INK))
        .draw()?;
    let (columns, _) = chart.plotting_area().get_pixel_range();
    for (index, (name, spread)) in plot.bars.iter().enumerate() {
        let top = f64::from(u32::try_from(index)?);
        let colour = if name.starts_with("leasehold") { PRIMARY } else { SECONDARY };
        // Clamp to the start of the axis, because a log scale cannot show zero.
        let clamp = |value: f64| value.max(from);
        let bar = [(from, top + 0.2), (clamp(spread.median), top + 0.8)];
        chart.draw_series([Rectangle::new(bar, colour.filled())])?;
        let whisker = [(clamp(spread.min), top + 0.5), (clamp(spread.max), top + 0.5)];
        chart.draw_series([PathElement::new(whisker, INK.stroke_width(1))])?;
        let (_, y) = chart.backend_coord(&(from, top + 0.5));
        label(
            root,
            name,
            (columns.start - 8, y),
            HPos::Right,
            if colour == PRIMARY { PRIMARY } else { INK },
        )?;
        let end = chart.backend_coord(&(clamp(spread.max), top + 0.5)).0;
        label(root, &format_number(spread.median), (end + 6, y), HPos::Left, INK)?;
    }
    Ok(())
}
