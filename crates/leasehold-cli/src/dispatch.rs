//! Parses the command line, runs the subcommand and reports its failure.

use std::process::ExitCode;

use tracing::{Level, error};

use crate::args::{Cli, Command};
use crate::exit::{ExitResult, Failure};
use crate::runtime::runtime;
use crate::settings::Settings;
use crate::{
    args, doctor, evict, exit, fence, generate, hold, inspect, log, pause, platform, redact, retry, run,
};

pub(crate) fn main() -> ExitCode {
    platform::init();
    let (cli, matches) = match args::parse() {
        Ok(parsed) => parsed,
        Err(error) => {
            let error = redact::usage_error(error);
            // clap reports `--help` and `--version` as errors.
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
    match dispatch(&cli, &matches) {
        Ok(code) => {
            platform::reraise_interrupt(code);
            code.into()
        }
        Err(failure) => {
            if !failure.text.is_empty() {
                error!("{}", failure.text);
            }
            failure.code.into()
        }
    }
}

fn dispatch(cli: &Cli, matches: &clap::ArgMatches) -> ExitResult {
    match &cli.command {
        Command::Run(_) | Command::Cron(_) if !platform::CAN_RUN_JOBS => return Err(Failure::needs_linux()),
        Command::Check(check) => return run::check(check),
        Command::Completions { shell } => return generate::completions(*shell),
        Command::Man { dir } => return generate::man(dir),
        _ => {}
    }
    let settings = Settings::new(&cli.server, matches)?;
    dispatch_with(&settings, &cli.command).map_err(|failure| settings.explain(failure))
}

fn dispatch_with(settings: &Settings, command: &Command) -> ExitResult {
    match command {
        // These fork first, and create their runtimes afterwards.
        Command::Run(run) => run::run(settings, run),
        Command::Cron(cron) => run::cron(settings, cron),
        // Block signals before any thread starts, so that all threads inherit the mask.
        Command::Wait(wait) => {
            let blocked = platform::block_signals_for_waiting()?;
            runtime()?.block_on(inspect::wait(settings, wait, blocked))
        }
        Command::Acquire(acquire) => {
            let blocked = platform::block_signals_for_waiting()?;
            runtime()?.block_on(hold::acquire(settings, acquire, blocked))
        }
        Command::Top(top) => {
            let blocked = platform::block_signals_for_top()?;
            runtime()?.block_on(inspect::top(settings, top, blocked))
        }
        command => runtime()?.block_on(dispatch_async(settings, command)),
    }
}

async fn dispatch_async(settings: &Settings, command: &Command) -> ExitResult {
    match command {
        Command::Jobs(jobs) => inspect::jobs(settings, jobs).await,
        Command::Retry(retry) => retry::retry(settings, retry).await,
        Command::Pause(pause) => pause::pause(settings, pause).await,
        Command::Resume { name } => pause::resume(settings, name).await,
        Command::List(list) => inspect::list(settings, list).await,
        Command::Show(show) => inspect::show(settings, show).await,
        Command::Watch(watch) => inspect::watch(settings, watch).await,
        Command::Renew(renew) => hold::renew(settings, renew).await,
        Command::Release(release) => hold::release(settings, release).await,
        Command::Stop(stop) => evict::stop(settings, stop).await,
        Command::ForceRelease(force) => evict::force_release(settings, force).await,
        Command::Fence(fence) => fence::fence(settings, &fence.command).await,
        Command::Doctor(doctor) => doctor::doctor(settings, doctor).await,
        // Handled in `dispatch`.
        Command::Run(_)
        | Command::Cron(_)
        | Command::Check(_)
        | Command::Wait(_)
        | Command::Acquire(_)
        | Command::Top(_)
        | Command::Completions { .. }
        | Command::Man { .. } => Ok(exit::OK),
    }
}
