//! The `leasehold` command: runs jobs under distributed locks and inspects locks.
//!
//! `args` defines the command line, `settings` resolves the server configuration, and `exit` defines the exit
//! codes. `run` runs a job under a lock, and `inspect` has the subcommands that display locks and jobs.
//! `platform` has the code that differs between systems.
#![cfg_attr(
    any(not(target_os = "linux"), leasehold_portable),
    allow(dead_code, unused_imports, reason = "the shared modules have items that only `run` uses")
)]

use std::process::ExitCode;

cfg_select! {
    all(target_os = "linux", not(leasehold_portable)) => {
        mod run;
        mod signals;
    }
    unix => {
        use platform::run;
    }
}

cfg_select! {
    unix => {
        mod acquire;
        mod args;
        mod clock;
        mod connect;
        mod dispatch;
        mod doctor;
        mod duration;
        mod evict;
        mod exit;
        mod fence;
        mod flock;
        mod generate;
        mod hold;
        mod inspect;
        mod log;
        mod name;
        mod pause;
        mod platform;
        mod redact;
        mod retry;
        mod rfc3339;
        mod runtime;
        mod settings;
        mod slot_name;
        mod text;
        mod unexpanded;

        fn main() -> ExitCode {
            dispatch::main()
        }
    }
    _ => {
        fn main() -> ExitCode {
            eprintln!("leasehold: the command needs Linux; on this system, run it in a container or use the library");
            ExitCode::FAILURE
        }
    }
}
