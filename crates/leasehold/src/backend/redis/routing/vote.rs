//! What a Sentinel or another primary says about whether a server is still the primary.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Vote {
    Yes,
    No,
    /// The voter is replacing the primary. In the first second of a failover, only the leading Sentinel knows of it.
    Veto,
}
