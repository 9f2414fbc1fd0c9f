//! The code that differs between Linux and other Unix systems, such as macOS.
//!
//! `.ci/platforms` tests `portable` on Linux, by building with `--cfg leasehold_portable`.

cfg_select! {
    all(target_os = "linux", not(leasehold_portable)) => {
        mod linux;
        pub(crate) use linux::*;
    }
    _ => {
        mod portable;
        pub(crate) use portable::*;
    }
}
