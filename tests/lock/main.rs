//! One lock on a real server: who gets it, for how long, who may end it, and what others see of it.

#[cfg(test)]
mod anonymous;
#[cfg(test)]
mod conformance;
#[cfg(test)]
mod conformance_many;
#[cfg(test)]
mod exclusion;
#[cfg(test)]
mod gathered;
#[cfg(test)]
mod hand_off;
#[cfg(test)]
mod inspect;
#[cfg(test)]
mod large_values;
#[cfg(test)]
mod lease;
#[cfg(test)]
mod min_hold;
#[cfg(test)]
mod odd_values;
#[cfg(test)]
mod owners;
#[cfg(test)]
mod promises;
#[cfg(test)]
mod refused;
#[cfg(test)]
mod retention;
#[cfg(test)]
mod support;
#[cfg(test)]
mod tokens;
