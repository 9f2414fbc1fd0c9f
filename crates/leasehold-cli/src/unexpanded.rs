//! Refuses a name that still has the syntax of the file that it came from: a variable, a comment or a quote.
//!
//! Such a name selects other keys than it was meant to. Subcommands that inspect or end holds accept it, so that an operator
//! can reach those keys. Errors never quote the value, which may be a misplaced secret.

use crate::args::{Cli, Command, FenceCommand};
use crate::exit::Failure;

const VARIABLE: &str = "has a variable that was not expanded, such as ${NAME} or $(NAME)";

/// Checks the parts of the keys that the subcommand writes. `prefix` may come from the configuration file.
pub(crate) fn check(cli: &Cli, prefix: &str) -> Result<(), Failure> {
    let (name, slot) = match &cli.command {
        Command::Run(run) => (&run.name, run.slot.named.as_deref()),
        Command::Retry(retry) => (&retry.name, retry.slot.as_deref()),
        Command::Cron(cron) => (&cron.name, None),
        Command::Acquire(acquire) => (&acquire.name, None),
        Command::Pause(pause) => (&pause.name, None),
        Command::Fence(fence) => match &fence.command {
            FenceCommand::Raise { name, .. } => (name, None),
            FenceCommand::Show { .. } => return Ok(()),
        },
        _ => return Ok(()),
    };
    // TOML has its own quotes and comments, so any that are inside a string are meant.
    let unparsed_prefix = cli.server.prefix.as_deref().unwrap_or_default();
    let problem = if has_variable(name) {
        format!("the name {VARIABLE}; set the variable, and let a shell expand it")
    } else if slot.is_some_and(|slot| has_variable(slot) || has_bare_variable(slot)) {
        "--slot has a variable that was not expanded, so every run would have the same slot; Kubernetes expands only \
         $(NAME), and only if the container has that variable"
            .to_owned()
    } else if has_variable(prefix) {
        format!("the prefix {VARIABLE}; write its value instead")
    } else if has_comment(unparsed_prefix) {
        "the prefix has a comment, which would be part of the key; systemd and Docker keep a comment after a value, so \
         move it to a line of its own; if the `#` is meant, move the prefix to the configuration file"
            .to_owned()
    } else if unparsed_prefix.starts_with(['"', '\'']) {
        "the prefix begins with a quote, which would be part of the key; remove the quotes".to_owned()
    } else {
        return Ok(());
    };
    Err(Failure::usage(problem))
}

/// Finds `${NAME}` and `$(NAME)`, and longer forms such as `${NAME:-default}`, `${{ name }}` and `$(git describe)`.
fn has_variable(text: &str) -> bool {
    [("${", '}'), ("$(", ')')].into_iter().any(|(open, close)| {
        let mut rests = text.split(open).skip(1);
        rests.any(|rest| starts_with_name(rest.trim_start_matches(['{', ' '])) && rest.contains(close))
    })
}

/// Finds `$NAME`. Inside a word, the name must be in capitals, because `Outer$Inner` is the name of a Java class.
fn has_bare_variable(text: &str) -> bool {
    text.match_indices('$').any(|(index, _)| {
        let before = &text[..index];
        let rest = &text[index + 1..];
        let name = rest.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').next().unwrap_or_default();
        let is_class = before.ends_with(char::is_alphanumeric) && name.contains(char::is_lowercase);
        starts_with_name(name) && !is_class
    })
}

fn starts_with_name(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
}

/// As in a shell, a comment begins with a `#` at the start of a word.
///
/// After a quoted value, systemd drops the space before the `#`. Such a comment is recognized by the spaces within it.
fn has_comment(text: &str) -> bool {
    let Some((value, rest)) = text.split_once('#') else { return false };
    // In `C# jobs:`, the separator that ends a prefix comes after the `#`.
    let is_one_prefix = value.ends_with(char::is_alphanumeric) && rest.ends_with(':');
    let is_joined = rest.contains(char::is_whitespace) && !is_one_prefix;
    is_joined || text.split_whitespace().any(|word| word.starts_with('#'))
}
