//! Guards: the values that represent a held lock.

pub(crate) mod attempt;
mod fencing;
pub(crate) mod held;
pub(crate) mod multi;
pub(crate) mod single;
