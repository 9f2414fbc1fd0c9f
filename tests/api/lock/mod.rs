//! One lock on a real server: who gets it, for how long, who may end it, and what others see of it.

mod anonymous;
mod conformance;
mod conformance_many;
mod exclusion;
mod gathered;
mod hand_off;
mod inspect;
mod large_values;
mod lease;
mod min_hold;
mod odd_values;
mod owners;
mod promises;
mod refused;
mod retention;
mod support;
mod tokens;
