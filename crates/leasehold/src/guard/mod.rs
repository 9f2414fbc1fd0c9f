//! Guards: the values that represent a held lock.

pub(crate) mod fencing;
pub(crate) mod held;
pub(crate) mod leadership;
pub(crate) mod multi;
mod permit;
pub(crate) mod single;
mod spawn;
mod stop;
mod turn;
pub(crate) mod work;

mod run;
pub(crate) mod scope;

pub use held::Held;
pub use leadership::Leadership;
pub use multi::{AllGuard, AllHeld};
pub use permit::Permit;
pub use single::{Guard, Owner};
