//! Renders a plot as an SVG file.

use std::path::Path;

use plotters::prelude::*;

use super::style::{Area, INK, WIDTH, font};
use super::{bars, lines};
use crate::measure::{Curves, Failure, Plot, Scale};

/// Writes `plot` to `file`.
pub(super) fn render(plot: &Plot, file: &Path) -> Result<(), Failure> {
    let root = canvas(file, &plot.title, 84 + 22 * u32::try_from(plot.bars.len())?)?;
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

/// Writes `curves` to `file`.
pub(super) fn render_curves(curves: &Curves, file: &Path) -> Result<(), Failure> {
    let root = canvas(file, &curves.title, 380)?;
    let [first, .., last] = curves.x[..] else { return Err("a line needs two points".into()) };
    match curves.x_scale {
        Scale::Linear => lines::draw(&root, curves, last, 0.0..last)?,
        Scale::Log => {
            lines::draw(&root, curves, last, (first..last).log_scale().with_key_points(curves.x.clone()))?;
        }
    }
    Ok(root.present()?)
}

fn canvas<'a>(file: &'a Path, title: &str, height: u32) -> Result<Area<'a>, Failure> {
    let root = SVGBackend::new(file, (WIDTH, height)).into_drawing_area();
    root.fill(&WHITE)?;
    root.draw(&Text::new(title, (16, 12), font(17).color(&INK)))?;
    Ok(root)
}
