//! Tests against real primaries and their replicas.

mod acknowledgement;
mod refusals;
