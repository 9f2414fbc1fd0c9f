//! Counts the bytes that the test process has allocated.

use std::alloc::System;

use cap::Cap;

/// Resident memory also contains what the allocator keeps for reuse, and so could hide or feign a slow leak.
#[global_allocator]
pub(crate) static HEAP: Cap<System> = Cap::new(System, usize::MAX);
