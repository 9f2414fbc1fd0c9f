//! Guards: the values that represent a held lock.

pub(crate) mod attempt;
pub(crate) mod fencing;
pub(crate) mod multi;
pub(crate) mod scope;
pub(crate) mod single;
