//! The job's program, and the check that it can start. A scheduled job that fails the check uses no attempt.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use nix::errno::Errno;
use nix::unistd::{AccessFlags, access};

use super::shell_line;
use crate::args::JobOptions;
use crate::exit::{self, Failure};
use crate::redact;
use crate::text::shell_word;

const DEFAULT_PATH: &str = "/usr/local/bin:/bin:/usr/bin";

pub(super) struct Program {
    name: OsString,
    arguments: Vec<OsString>,
    dir: Option<PathBuf>,
    /// With `-c`, the command without which the line cannot succeed, if that is known.
    first_command: Option<String>,
}

impl Program {
    pub(super) fn new(job: &JobOptions) -> Result<Self, Failure> {
        if let Some(dir) = job.chdir.as_deref().filter(|dir| !dir.is_dir()) {
            return Err(Failure::usage(format!("--chdir {}: no such directory", dir.display())));
        }
        let (name, arguments): (OsString, _) = match (&job.shell, job.command.split_first()) {
            (Some(line), _) => ("sh".into(), vec!["-c".into(), line.clone()]),
            (None, Some((name, arguments))) => (name.clone(), arguments.to_vec()),
            (None, None) => return Err(Failure::usage("no command was given")),
        };
        if let [option, line, ..] = &arguments[..]
            && option == "-c"
            && matches!(name.to_str(), Some("sh" | "/bin/sh" | "/usr/bin/sh"))
        {
            shell_line::check(&name, &line.to_string_lossy())?;
        }
        let line = job.shell.as_deref().and_then(OsStr::to_str);
        let first_command = line.and_then(first_command).map(str::to_owned);
        Ok(Self { name, arguments, dir: job.chdir.clone(), first_command })
    }

    pub(super) fn command(&self) -> Command {
        let mut command = Command::new(&self.name);
        command.args(&self.arguments);
        if let Some(dir) = &self.dir {
            command.current_dir(dir);
        }
        command
    }

    /// Fails if the program, the first command of its shell line, or the interpreter of either cannot be executed.
    pub(super) fn check(&self) -> Result<(), Failure> {
        self.check_file(&self.name)?;
        let Some(word) = &self.first_command else { return Ok(()) };
        let is_no_file = !word.contains('/') && self.find(word.as_ref()).is_err();
        if is_no_file && self.is_known_to_shell(word) { Ok(()) } else { self.check_file(word.as_ref()) }
    }

    /// Fails if the program itself is not an executable file.
    pub(super) fn check_exists(&self) -> Result<(), Failure> {
        self.find_or_explain(&self.name).map(drop)
    }

    /// Returns the error for a program that has failed to start.
    pub(super) fn explain(&self, cause: Errno) -> Failure {
        self.check().err().unwrap_or_else(|| self.cannot_run(&self.name, cause, None))
    }

    fn check_file(&self, name: &OsStr) -> Result<(), Failure> {
        let path = self.find_or_explain(name)?;
        let Some(interpreter) = interpreter(&path) else { return Ok(()) };
        self.find(interpreter.as_ref()).map(drop).map_err(|cause| {
            let advice = format!("install its interpreter {interpreter:?}, or correct its first line");
            self.cannot_run(name, cause, Some(&advice))
        })
    }

    fn find_or_explain(&self, name: &OsStr) -> Result<PathBuf, Failure> {
        self.find(name).map_err(|cause| self.cannot_run(name, cause, Some(&self.advice(name, cause))))
    }

    /// Searches for an executable file as `execvp` does.
    fn find(&self, name: &OsStr) -> Result<PathBuf, Errno> {
        let search = if has_slash(name) { OsString::new() } else { search_path() };
        let mut cause = Errno::ENOENT;
        for dir in std::env::split_paths(&search) {
            let path = self.resolve(&dir.join(name));
            match access(&path, AccessFlags::X_OK) {
                Ok(()) if path.is_file() => return Ok(path),
                Ok(()) | Err(Errno::EACCES) => cause = Errno::EACCES,
                Err(_) => {}
            }
        }
        Err(cause)
    }

    fn resolve(&self, path: &Path) -> PathBuf {
        self.dir.clone().unwrap_or_default().join(path)
    }

    /// Whether `word` is a keyword or a built-in command, or is in the shell's own default `PATH`.
    fn is_known_to_shell(&self, word: &str) -> bool {
        let mut shell = Command::new(&self.name);
        shell.args(["-c", r#"command -v "$0""#, word]);
        let status = shell.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).status();
        // If the shell cannot be asked, the job gets its attempt.
        status.ok().is_none_or(|status| status.success())
    }

    fn cannot_run(&self, name: &OsStr, cause: Errno, advice: Option<&str>) -> Failure {
        let code = if cause == Errno::ENOENT { exit::NOT_FOUND } else { exit::NOT_RUNNABLE };
        let advice = advice.map(|advice| format!("; {advice}")).unwrap_or_default();
        Failure::new(code, format!("cannot run {}: {}{advice}", self.redacted(name), io::Error::from(cause)))
    }

    /// Returns the part of `name` that may be printed and stored.
    fn redacted(&self, name: &OsStr) -> String {
        let is_file = self.resolve(name.as_ref()).is_file() || self.find(name).is_ok();
        redact::program_name(&name.to_string_lossy(), is_file)
    }

    /// Says what to type instead of a program that was not found.
    fn advice(&self, name: &OsStr, cause: Errno) -> String {
        let text = name.to_string_lossy();
        let word = shell_word(&self.redacted(name));
        let is_file = self.resolve(name.as_ref()).is_file();
        if is_file && !has_slash(name) {
            format!("to run the file in the working directory, write ./{word}")
        } else if is_file {
            format!("make it executable with `chmod +x {word}`")
        } else if cause == Errno::EACCES {
            "give the path of a file that this user may execute".to_owned()
        } else if text.contains([' ', '=', '|', ';', '&', '>']) {
            "to run a line for the shell, write -c 'LINE'".to_owned()
        } else if self.first_command.as_deref() == Some(&*text) {
            // The word may be a built-in command of another shell, such as `source`, which cannot be installed.
            if has_slash(name) {
                "sh could not find it".to_owned()
            } else {
                let path = search_path();
                format!("sh could not find it; for bash, write -- bash -c 'LINE'; PATH is {}", path.display())
            }
        } else if has_slash(name) {
            "install it on this machine, or give its full path".to_owned()
        } else {
            format!("install it on this machine, or give its full path; PATH is {}", search_path().display())
        }
    }
}

fn has_slash(name: &OsStr) -> bool {
    name.as_encoded_bytes().contains(&b'/')
}

fn search_path() -> OsString {
    std::env::var_os("PATH").unwrap_or_else(|| DEFAULT_PATH.into())
}

/// Returns the program that the `#!` line of a script names, directly or through `env`.
fn interpreter(script: &Path) -> Option<String> {
    // The kernel reads no more than this.
    let mut start = Vec::new();
    File::open(script).ok()?.take(256).read_to_end(&mut start).ok()?;
    let line = start.strip_prefix(b"#!")?.split(|byte| *byte == b'\n').next()?;
    // A carriage return is part of the word, as it is for the kernel.
    let mut words = str::from_utf8(line).ok()?.split([' ', '\t']).filter(|word| !word.is_empty());
    let name = match (words.next()?, words.next()) {
        ("/usr/bin/env", Some(name)) if !name.starts_with('-') && !name.contains('=') => name,
        // The kernel does not search `PATH`, and `execvp` gives a script that the kernel rejects to `sh`.
        (path, _) if path.starts_with('/') => path,
        _ => return None,
    };
    Some(name.to_owned())
}

/// Returns the first word of a shell line, if it is a literal and the line is one pipeline or a chain with `&&`.
///
/// Any other line may be meant to continue after its first command has failed.
fn first_command(line: &str) -> Option<&str> {
    let line = line.trim();
    let operators = line.replace("&&", "").replace(">&", "");
    if operators.contains([';', '\n', '&']) || operators.contains("||") {
        return None;
    }
    let (word, rest) = line.split_once([' ', '\t', '|', '&']).unwrap_or((line, ""));
    let is_literal = word.chars().all(|letter| letter.is_alphanumeric() || "-_./".contains(letter));
    let defines_function = rest.trim_start().starts_with('(');
    (is_literal && !word.is_empty() && !defines_function).then_some(word)
}
