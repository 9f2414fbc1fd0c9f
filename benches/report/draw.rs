//! Renders a plot as an SVG file.

use std::path::Path;

use plotters::prelude::*;

use super::style::{INK, WIDTH, font};
use super::{bars, lines};
use crate::measure::{Failure, Plot, Scale, Shape, Spread};

/// Writes `plot` to `file`.
pub(super) fn render(plot: &Plot, file: &Path) -> Result<(), Failure> {
    let height = match &plot.shape {
        Shape::Lines { .. } => 380,
        Shape::Bars(bars) => 96 + 26 * u32::try_from(bars.len())?,
    };
    let root = SVGBackend::new(file, (WIDTH, height)).into_drawing_area();
    root.fill(&WHITE)?;
    root.draw(&Text::new(plot.title.clone(), (16, 12), font(17).color(&INK)))?;
    let (min, max) = range(plot);
    match (&plot.shape, plot.scale) {
        (Shape::Lines { x_label, steps, series }, Scale::Linear) => {
            lines::draw(&root, plot, x_label, steps, series, 0.0..max * 1.08)?;
        }
        (Shape::Lines { x_label, steps, series }, Scale::Log) => {
            lines::draw(&root, plot, x_label, steps, series, decades(min, max).log_scale())?;
        }
        (Shape::Bars(bars), Scale::Linear) => bars::draw(&root, plot, bars, 0.0, 0.0..max * 1.15)?,
        (Shape::Bars(bars), Scale::Log) => {
            let range = decades(min, max * 1.5);
            bars::draw(&root, plot, bars, range.start, range.log_scale())?;
        }
    }
    Ok(root.present()?)
}

/// Returns the smallest and largest positive value in the plot.
fn range(plot: &Plot) -> (f64, f64) {
    let spreads: Vec<&Spread> = match &plot.shape {
        Shape::Lines { series, .. } => series.iter().flat_map(|series| &series.points).collect(),
        Shape::Bars(bars) => bars.iter().map(|(_, spread)| spread).collect(),
    };
    let reference_lines = plot.reference_lines.iter().map(|(_, value)| *value);
    let all = spreads.iter().flat_map(|spread| [spread.min, spread.max]).chain(reference_lines);
    let all = all.filter(|value| *value > 0.0);
    all.fold((f64::INFINITY, 0.0), |(min, max), value| (min.min(value), max.max(value)))
}

/// Widens a range to powers of ten.
fn decades(min: f64, max: f64) -> std::ops::Range<f64> {
    10_f64.powf(min.log10().floor())..10_f64.powf(max.log10().ceil())
}
