//! The two rules of the command line that clap cannot express.
//!
//! - The time of `--wait` is optional, and can be a separate argument as it is for `flock`. `-w 5` becomes `-w=5`,
//!   while `-w make` is left alone.
//! - `run` needs the lock's name before `--`. Otherwise `run $EMPTY -- nice make` would lock `nice`.

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::{Arg, Command};

use crate::duration;
use crate::text::clean;

/// Returns the arguments for clap to parse. The job's arguments are never changed.
pub(super) fn normalize(root: &Command, mut argv: Vec<OsString>) -> Result<Vec<OsString>, clap::Error> {
    let mut layout = Layout::of(root, &argv);
    if let Some(index) = layout.time_after_wait {
        let mut joined = argv.clone();
        let time = joined.remove(index);
        joined[index - 1].push("=");
        // To clap, an empty value is a bare `--wait`.
        joined[index - 1].push(if time.is_empty() { " ".into() } else { time });
        let joined_layout = Layout::of(root, &joined);
        // In `acquire -w 42`, the number is the only candidate for the name.
        if joined_layout.is_run || joined_layout.has_name {
            argv = joined;
            layout = joined_layout;
        }
    }
    if let Some((index, offset)) = layout.attached_time {
        let mut flags = argv[index].to_string_lossy().into_owned();
        flags.insert(offset, '=');
        argv[index] = flags.into();
    }
    if layout.lacks_name {
        let message = "the lock's name is missing before `--`; if it is a variable, it may be empty\n";
        return Err(clap::Error::raw(ErrorKind::MissingRequiredArgument, message));
    }
    Ok(argv)
}

/// Where the parts of a `run` or `acquire` command line are, as indices of arguments.
#[derive(Default)]
struct Layout {
    is_run: bool,
    has_name: bool,
    /// Whether a job follows `--`, and no name precedes it.
    lacks_name: bool,
    /// An argument that follows a bare `--wait` and looks like a time.
    time_after_wait: Option<usize>,
    /// An argument such as `-w5`, and the offset of the time in it.
    attached_time: Option<(usize, usize)>,
}

impl Layout {
    fn of(root: &Command, argv: &[OsString]) -> Self {
        let words: Vec<_> = argv.iter().map(|word| word.to_string_lossy()).collect();
        let word = |index: usize| words.get(index).map(|word| &**word);
        let mut layout = Self::default();
        let mut subcommand = None::<&Command>;
        let mut index = 1;
        let mut is_run = false;
        let mut has_name = false;
        let mut has_line = false;
        while let Some(current) = word(index) {
            if current == "--" {
                // A name that begins with a hyphen has to follow `--`, and with `-c` only a name can.
                let is_name = |next: &str| !is_run || has_line || next.starts_with('-');
                layout.lacks_name = !has_name && word(index + 1).is_some_and(|next| !is_name(next));
                has_name |= word(index + 1).is_some();
                break;
            } else if current.len() > 1 && current.starts_with('-') {
                let options = subcommand.into_iter().chain([root]).flat_map(Command::get_arguments);
                match option_with_value(&options.collect::<Vec<_>>(), current) {
                    Some((option, "")) if option.get_id() == "wait" => {
                        let is_last = has_name && word(index + 2) == Some("--");
                        if word(index + 1).is_some_and(|next| is_time(next, is_last)) {
                            layout.time_after_wait.get_or_insert(index + 1);
                        }
                    }
                    Some((option, rest)) if option.get_id() == "wait" => {
                        let attached = is_time(rest, true).then(|| (index, current.len() - rest.len()));
                        layout.attached_time = attached.or(layout.attached_time);
                    }
                    Some((option, rest)) => {
                        has_line |= option.get_short() == Some('c');
                        index += usize::from(rest.is_empty());
                    }
                    None => {}
                }
            } else if subcommand.is_none() {
                subcommand = root.find_subcommand(current).filter(|_| matches!(current, "run" | "acquire"));
                is_run = current == "run";
                if subcommand.is_none() {
                    break;
                }
            } else if has_name {
                break;
            } else {
                has_name = true;
            }
            index += 1;
        }
        Self { is_run, has_name, ..layout }
    }
}

/// Finds the option that takes a value in `--long`, `--long=value` or `-abc`. Returns it and the text after it.
fn option_with_value<'a>(options: &[&'a Arg], word: &'a str) -> Option<(&'a Arg, &'a str)> {
    let options = || options.iter().copied().filter(|option| option.get_action().takes_values());
    if let Some(long) = word.strip_prefix("--") {
        let (name, rest) = long.split_at(long.find('=').unwrap_or(long.len()));
        let is_named = |option: &&Arg| {
            option.get_long() == Some(name) || option.get_all_aliases().is_some_and(|all| all.contains(&name))
        };
        return options().find(is_named).map(|option| (option, rest));
    }
    word.char_indices().skip(1).find_map(|(offset, flag)| {
        let option = options().find(|option| option.get_short() == Some(flag))?;
        Some((option, &word[offset + flag.len_utf8()..]))
    })
}

/// Whether `word` was meant as a time, even a malformed one. `7z` is a program, unless a time is `expected`.
fn is_time(word: &str, expected: bool) -> bool {
    let word = clean(word);
    matches!(duration::parse(word), Ok(_) | Err(duration::AMBIGUOUS))
        || word.chars().all(|c| c.is_ascii_digit() || ",.:".contains(c))
        || (expected && word.trim_start_matches(['P', 'T']).starts_with(|c: char| c.is_ascii_digit()))
}
