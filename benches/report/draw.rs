//! Renders a plot as an SVG file.

use std::path::Path;

use plotters::prelude::*;

use super::style::{Area, INK, WIDTH, font};
use super::{lines, ranking};
use crate::measure::{Curves, Failure, Plot, Scale, Spread};

/// Writes `plots` to `file`, side by side and with the same axis.
pub(super) fn render(plots: &[&Plot], file: &Path) -> Result<(), Failure> {
    let rows = plots.iter().copied().map(ranking::row_count).max().ok_or("an image needs a plot")?;
    let root = canvas(file, &plots[0].title, 104 + 22 * u32::try_from(rows)?)?;
    let spreads = plots.iter().flat_map(|plot| &plot.rows).map(|(_, spread)| spread);
    let values = spreads.flat_map(|spread| [spread.min, spread.max]);
    let Spread { min, max, .. } = Spread::of(values.filter(|value| *value > 0.0));
    for (plot, panel) in plots.iter().zip(root.split_evenly((1, plots.len()))) {
        match plot.scale {
            Scale::Linear => ranking::draw(&panel, plot, 0.0, 0.0..max)?,
            Scale::Log => {
                let from = 10_f64.powf(min.log10().floor());
                ranking::draw(&panel, plot, from, (from..max).log_scale())?;
            }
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
