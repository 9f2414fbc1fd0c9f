//! Colours, fonts and labels shared by the plots.
//!
//! Labels are placed next to the data instead of in a legend, so that plots work in greyscale.
//! The background is white so that plots are legible on a dark page.

use plotters::coord::Shift;
use plotters::coord::ranged1d::{AsRangedCoord, ValueFormatter};
use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};

use crate::measure::Failure;

pub(super) type Area<'a> = DrawingArea<SVGBackend<'a>, Shift>;

pub(super) const INK: RGBColor = RGBColor(0x33, 0x33, 0x33);
pub(super) const GRID: RGBColor = RGBColor(0xe4, 0xe4, 0xe4);
pub(super) const WIDTH: u32 = 760;

/// A value axis, either linear or logarithmic.
pub(super) trait Values: AsRangedCoord<Value = f64, CoordDescType: ValueFormatter<f64>> {}

impl<T: AsRangedCoord<Value = f64, CoordDescType: ValueFormatter<f64>>> Values for T {}

/// Returns a library's colour, which is the same in all plots. `name` may end in a variant, after a comma.
pub(super) fn colour_of(name: &str) -> RGBColor {
    match name.split(',').next() {
        Some("leasehold") => RGBColor(0x0b, 0x3c, 0x8c),
        Some("rslock") => RGBColor(0xb8, 0x54, 0x00),
        Some("redisson" | "redisson-fair") => RGBColor(0x1e, 0x6b, 0x4a),
        _ => RGBColor(0x70, 0x70, 0x70),
    }
}

pub(super) fn font(size: i32) -> TextStyle<'static> {
    ("sans-serif", size).into_text_style(&(WIDTH, WIDTH))
}

/// Draws text with the given side anchored at `at`.
pub(super) fn label(
    area: &Area<'_>,
    text: &str,
    at: (i32, i32),
    side: HPos,
    colour: RGBColor,
) -> Result<(), Failure> {
    Ok(area.draw(&Text::new(
        text.to_owned(),
        at,
        font(13).color(&colour).pos(Pos::new(side, VPos::Center)),
    ))?)
}
