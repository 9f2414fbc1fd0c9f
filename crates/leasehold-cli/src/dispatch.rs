//! Parses the command line, runs the subcommand and reports its failure.

use std::process::ExitCode;

use tracing::{Level, error};

use crate::args::{Cli, Command};
use crate::exit::{ExitResult, Failure};
use crate::runtime::runtime;
use crate::settings::Settings;
use crate::{
    args, doctor, evict, exit, fence, generate, hold, inspect, log, pause, platform, redact, retry, run,
    unexpanded,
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
    let with_settings = |subcommand: &dyn Fn(&Settings) -> ExitResult| {
        let settings = Settings::new(&cli.server, matches)?;
        unexpanded::check(cli, &settings.prefix)?;
        subcommand(&settings).map_err(|failure| settings.explain(failure))
    };
    match &cli.command {
        Command::Check(check) => run::check(check),
        Command::Completions { shell } => generate::completions(*shell),
        Command::Man { dir } => generate::man(dir),

        // These fork first, and create their runtimes afterwards.
        Command::Run(_) | Command::Cron(_) if !platform::CAN_RUN_JOBS => Err(Failure::needs_linux()),
        Command::Run(run) => with_settings(&|settings| run::run(settings, run)),
        Command::Cron(cron) => with_settings(&|settings| run::cron(settings, cron)),

        // These block signals before any thread starts, so that all threads inherit the mask.
        Command::Wait(wait) => with_settings(&|settings| {
            let blocked = platform::block_signals_for_waiting()?;
            block_on(inspect::wait(settings, wait, blocked))
        }),
        Command::Acquire(acquire) => with_settings(&|settings| {
            let blocked = platform::block_signals_for_waiting()?;
            block_on(hold::acquire(settings, acquire, blocked))
        }),
        Command::Top(top) => with_settings(&|settings| {
            let blocked = platform::block_signals_for_top()?;
            block_on(inspect::top(settings, top, blocked))
        }),

        Command::Jobs(jobs) => with_settings(&|settings| block_on(inspect::jobs(settings, jobs))),
        Command::Retry(retry) => with_settings(&|settings| block_on(retry::retry(settings, retry))),
        Command::Pause(pause) => with_settings(&|settings| block_on(pause::pause(settings, pause))),
        Command::Resume { name } => with_settings(&|settings| block_on(pause::resume(settings, name))),
        Command::List(list) => with_settings(&|settings| block_on(inspect::list(settings, list))),
        Command::Show(show) => with_settings(&|settings| block_on(inspect::show(settings, show))),
        Command::Watch(watch) => with_settings(&|settings| block_on(inspect::watch(settings, watch))),
        Command::Renew(renew) => with_settings(&|settings| block_on(hold::renew(settings, renew))),
        Command::Release(release) => with_settings(&|settings| block_on(hold::release(settings, release))),
        Command::Stop(stop) => with_settings(&|settings| block_on(evict::stop(settings, stop))),
        Command::ForceRelease(force) => {
            with_settings(&|settings| block_on(evict::force_release(settings, force)))
        }
        Command::Fence(fence) => with_settings(&|settings| block_on(fence::fence(settings, &fence.command))),
        Command::Doctor(doctor) => with_settings(&|settings| block_on(doctor::doctor(settings, doctor))),
    }
}

fn block_on(subcommand: impl Future<Output = ExitResult>) -> ExitResult {
    runtime()?.block_on(subcommand)
}
