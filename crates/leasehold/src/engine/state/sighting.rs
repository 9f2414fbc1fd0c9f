//! What a reply has shown of a lock's holder.

use crate::base::Moment;
use crate::types::Busy;

#[derive(Clone)]
pub(crate) struct Sighting {
    pub(crate) busy: Busy,
    /// The earliest moment that `busy` can describe.
    pub(crate) at: Moment,
}
