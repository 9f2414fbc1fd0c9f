//! Renders a plot as an SVG file.

use std::path::Path;

use plotters::prelude::*;

use super::bars;
use super::style::{INK, WIDTH, font};
use crate::measure::{Failure, Plot, Scale};

/// Writes `plot` to `file`.
pub(super) fn render(plot: &Plot, file: &Path) -> Result<(), Failure> {
    let root = SVGBackend::new(file, (WIDTH, 84 + 22 * u32::try_from(plot.bars.len())?)).into_drawing_area();
    root.fill(&WHITE)?;
    root.draw(&Text::new(plot.title.clone(), (16, 12), font(17).color(&INK)))?;
    let values =
        plot.bars.iter().flat_map(|(_, spread)| [spread.min, spread.max]).filter(|value| *value > 0.0);
    let (min, max) =
        values.fold((f64::INFINITY, 0.0_f64), |(min, max), value| (min.min(value), max.max(value)));
    match plot.scale {
        Scale::Linear => bars::draw(&root, plot, 0.0, 0.0..max * 1.15)?,
        Scale::Log => {
            let from = 10_f64.powf(min.log10().floor());
            bars::draw(&root, plot, from, (from..max * 2.0).log_scale())?;
        }
    }
    Ok(root.present()?)
}
