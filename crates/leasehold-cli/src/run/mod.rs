//! `run` and `cron`: run a job under a lock.
//!
//! It uses two processes, because a process that hangs cannot stop its own job:
//!
//! ```text
//!   caller ── supervisor ────────────── watchdog ── job ── …
//!             acquires, renews and      starts the job and kills it
//!             releases the lock;        before the lease expires
//!             forwards signals
//! ```
//!
//! | Failure                              | Result                                                           |
//! |--------------------------------------|------------------------------------------------------------------|
//! | the supervisor hangs or cannot renew | the watchdog kills the job before the lease expires              |
//! | the supervisor is killed             | the watchdog terminates the job and releases the lock            |
//! | the watchdog hangs                   | the supervisor kills the job before the lease expires            |
//! | the watchdog is killed               | the kernel kills the job's main process, the supervisor the rest |
//!
//! `single` implements `run`, and `cron` repeats a job on a schedule. Both start the two processes with `launch`.
//! `deadlines` computes when the job must end, and `watchdog` enforces that with `process_tree`. `supervisor`
//! holds the lock and talks to the watchdog through `ipc`. `summary` reports the result. `leftovers` tracks
//! the processes that outlive the main process, and `orphans` cleans up after processes that have died.
//! `slot` starts the attempts of a scheduled job, and `attempt` records their results. `program` checks beforehand
//! that the job can start, and `shell_line` that `sh` understands it. `witness` tells whether a signal has reached it.
//! `finish` ends the hold, and `shutdown` tells it when to stop waiting for the server.
//! `systemd` warns of a unit that expects the job to be its main process.

mod attempt;
mod command_tag;
mod cron;
mod deadlines;
mod finish;
mod ipc;
mod job;
mod launch;
mod lease_status;
mod leftovers;
mod orphans;
mod process_tree;
mod program;
mod shell_line;
mod shutdown;
mod single;
mod slot;
mod slow_clock;
mod summary;
mod supervisor;
mod sys;
mod systemd;
mod watchdog;
mod witness;

pub(crate) use self::cron::cron;
pub(crate) use self::job::check;
pub(crate) use self::single::run;
