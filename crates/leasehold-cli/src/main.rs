//! `leasehold`: jobs under distributed locks, and a look at who holds which.
//!
//! `args/` is what can be said, `settings/` where the server is, `exit.rs` how it ends. The heart is
//! `run/`, a job under a lock; `look/` looks in from outside.

mod args;
mod clock;
mod connect;
mod doctor;
mod exit;
mod fence;
mod hold;
mod log;
mod look;
mod obtain;
mod print;
mod redact;
mod run;
mod settings;
mod signals;
mod text;

use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _};
use tokio::runtime::{Builder, Runtime};
use tracing::{Level, error};

use crate::args::{Cli, Command};
use crate::exit::{Ended, Failure};
use crate::settings::Settings;
use crate::signals::Heard;

fn main() -> ExitCode {
    let matches = Cli::command().try_get_matches();
    let (cli, matches) = match matches.and_then(|matches| Ok((Cli::from_arg_matches(&matches)?, matches))) {
        Ok(parsed) => parsed,
        Err(error) => {
            let error = redact::usage_error(error);
            // Help and version are errors to the parser, and none to the user.
            let _ = error.print();
            return if error.use_stderr() { exit::USAGE } else { exit::OK }.into();
        }
    };
    let level = match cli.verbose {
        _ if cli.quiet => Level::ERROR,
        0 => Level::INFO,
        1 => Level::DEBUG,
        _ => Level::TRACE,
    };
    log::start(level, cli.log);
    match obey(&cli, &matches) {
        Ok(code) => code.into(),
        Err(failure) => {
            if !failure.text.is_empty() {
                error!("{}", failure.text);
            }
            failure.code.into()
        }
    }
}

fn obey(cli: &Cli, matches: &clap::ArgMatches) -> Ended {
    match &cli.command {
        Command::Check(check) => return run::check(check),
        Command::Completions { shell } => return print::completions(*shell),
        Command::Man { folder } => return print::man(folder),
        _ => {}
    }
    let settings = Settings::new(&cli.server, matches)?;
    match &cli.command {
        // It starts its own runtime, when it has split.
        Command::Run(run) => run::run(&settings, run),
        // Signals are caught before there are threads, so that it holds for all.
        Command::Wait(wait) => {
            let heard = heard()?;
            runtime()?.block_on(look::wait(&settings, wait, heard))
        }
        Command::Acquire(acquire) => {
            let heard = heard()?;
            runtime()?.block_on(hold::acquire(&settings, acquire, heard))
        }
        Command::Top(top) => {
            let heard = heard()?;
            runtime()?.block_on(look::top(&settings, top, heard))
        }
        command => runtime()?.block_on(ask(&settings, command)),
    }
}

fn heard() -> Result<Heard, Failure> {
    Heard::block().map_err(|error| Failure::system("signals cannot be caught", error))
}

async fn ask(settings: &Settings, command: &Command) -> Ended {
    match command {
        Command::List(list) => look::list(settings, list).await,
        Command::Show(show) => look::show(settings, show).await,
        Command::Watch(watch) => look::watch(settings, watch).await,
        Command::Renew(renew) => hold::renew(settings, renew).await,
        Command::Release(release) => hold::release(settings, release).await,
        Command::ForceRelease(force) => hold::force_release(settings, force).await,
        Command::Fence(fence) => fence::fence(settings, &fence.command).await,
        Command::Doctor(doctor) => doctor::doctor(settings, doctor).await,
        // `obey` has answered them.
        Command::Run(_)
        | Command::Check(_)
        | Command::Wait(_)
        | Command::Acquire(_)
        | Command::Top(_)
        | Command::Completions { .. }
        | Command::Man { .. } => Ok(exit::OK),
    }
}

/// One thread: the work is waiting.
fn runtime() -> Result<Runtime, Failure> {
    Builder::new_current_thread().enable_all().build().map_err(|error| Failure::system("no runtime", error))
}
