//! Makes host names work in the statically linked binary on any system.
//!
//! glibc loads a shared library for each source in `/etc/nsswitch.conf`, even in a static binary. A library that
//! belongs to another version of glibc can crash the process. Only `files` and `dns` are built in.
#![expect(unsafe_code, reason = "no crate wraps this function of glibc")]

use std::ffi::{c_char, c_int};

unsafe extern "C" {
    /// Declared in `<nss.h>`.
    fn __nss_configure_lookup(database: *const c_char, sources: *const c_char) -> c_int;
}

/// Limits lookups to the built-in sources if the binary is static. Must be called before any thread starts.
pub(crate) fn use_built_in_sources() {
    if cfg!(target_feature = "crt-static") {
        // SAFETY: both strings end with a NUL, and no other thread is looking up a name. If the call fails, the
        // system's configuration still applies.
        unsafe { __nss_configure_lookup(c"hosts".as_ptr(), c"files dns".as_ptr()) };
    }
}
