//! `completions` and `man`: files generated from the command-line definition.

use std::io;
use std::path::Path;

use clap::CommandFactory as _;
use clap_complete::Shell;

use crate::args::{Cli, help};
use crate::exit::{self, ExitResult, Failure};

pub(crate) fn completions(shell: Shell) -> ExitResult {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "leasehold", &mut script);
    match io::Write::write_all(&mut io::stdout(), &script) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(Failure::system("cannot write to standard output", error))
        }
        _ => Ok(exit::OK),
    }
}

/// Writes one manual page for the command and one for each subcommand. Creates `dir` if it is missing.
pub(crate) fn man(dir: &Path) -> ExitResult {
    std::fs::create_dir_all(dir)
        .and_then(|()| clap_mangen::generate_to(help::for_manual(Cli::command()), dir))
        .map_err(|error| Failure::usage(format!("cannot write to {}: {error}", dir.display())))?;
    Ok(exit::OK)
}
