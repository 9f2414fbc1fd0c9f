//! Simulates a long pause of an instance, such as a suspended virtual machine.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use leasehold_examples::replica::log;

static ENABLED: AtomicBool = AtomicBool::new(false);

/// Sets whether the next call of [`pause_point`] pauses this instance.
pub(crate) fn set_enabled(enabled: bool) {
    ENABLED.store(enabled, Ordering::Relaxed);
}

/// If enabled, requests a SIGSTOP from the parent and sleeps, so that the signal arrives before the caller continues.
pub(crate) fn pause_point() {
    if ENABLED.swap(false, Ordering::Relaxed) {
        log("checked that it holds the lock, and is paused just before it writes");
        println!("pause");
        std::thread::sleep(Duration::from_secs(2));
    }
}
