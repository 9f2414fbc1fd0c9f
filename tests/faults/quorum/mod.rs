//! Faults in the servers of a quorum lock.

mod chaos;
mod outages;
mod refusals;
mod servers;
