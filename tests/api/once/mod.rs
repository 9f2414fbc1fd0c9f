//! Work that runs once per slot.

mod faults;
mod periods;
mod slots;
mod storage;
mod support;
