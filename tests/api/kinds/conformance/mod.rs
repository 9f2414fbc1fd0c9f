//! What Redisson's own tests check of these kinds, and what its users have met, in this library's words: an owner
//! where Redisson says thread, an outcome where it throws. What every kind has is in the suite.

mod all;
mod latch;
mod rw_lock;
mod semaphore;
mod together;
