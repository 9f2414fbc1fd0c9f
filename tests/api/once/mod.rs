//! Work that runs once per slot.

mod attempts;
mod calendar;
mod failure_levels;
mod faults;
mod jobs;
mod nested;
mod periods;
mod run_limit;
mod scheduler;
mod slots;
mod storage;
mod support;
